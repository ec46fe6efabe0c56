import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { DiscardedCopies } from '../../protocol/keyspan/repair-actions.js';
import type { ClusterState } from '../keys/cluster-state.js';
import type { Member } from '../records/member.js';
import type { KeyCopier } from './key-copier.js';

export interface UnknownCopiesOptions extends ClusterState {
  readonly copier: KeyCopier;
}

/**
 * Handles copies of keys that have no ledger entry, for example because their token was restored
 * from an old copy. Repairs never destroy them; only the operator can discard them.
 */
export class UnknownCopies {
  readonly #options: UnknownCopiesOptions;

  constructor(options: UnknownCopiesOptions) {
    this.#options = options;
  }

  /**
   * @param keys by default all unknown copies
   * @throws KeyspanRefused if a key is in the ledger or the store is an old copy; KeyspanUsage if a
   * key has no unknown copy
   */
  async discard(keys?: readonly HsmKeyId[]): Promise<DiscardedCopies> {
    const { age, members } = this.#options;
    await age.settled();
    this.#refuseBehind();
    await this.#refuseKnown(keys ?? []);
    const serving = members().filter((member) => member.channel);
    const found = await Promise.all(serving.map((member) => this.#unknownOn(member, keys)));
    const copies = found.flat();
    const missed = keys?.find((key) => !copies.some((copy) => copy.key === key));
    if (missed !== undefined) {
      throw new KeyspanError('KeyspanUsage', `no active HSM has an unknown copy of ${missed}`);
    }
    for (const { member, key } of copies) await this.#discardOne(member, key);
    return {
      discarded: copies.map(({ member, key }) => ({ hsm: member.id, key })),
      unasked: members()
        .filter((member) => !serving.includes(member))
        .map(({ id }) => id),
    };
  }

  #refuseBehind(): void {
    if (!this.#options.age.isBehind) return;
    const message = 'The store is an old copy: it cannot tell which copies are unknown.';
    throw new KeyspanError('KeyspanRefused', message);
  }

  async #refuseKnown(keys: readonly HsmKeyId[]): Promise<void> {
    const { ledger } = this.#options;
    await ledger.refresh();
    const known = keys.find((key) => ledger.get(key) !== undefined);
    if (known === undefined) return;
    throw new KeyspanError(
      'KeyspanRefused',
      `${known} is in the ledger, so it is not an unknown copy.`,
    );
  }

  async #unknownOn(
    member: Member,
    keys: readonly HsmKeyId[] | undefined,
  ): Promise<{ member: Member; key: HsmKeyId }[]> {
    const { differences } = await this.#options.copier.examine(member);
    const meant = keys ? differences.unknown.filter((key) => keys.includes(key)) : undefined;
    return (meant ?? differences.unknown).map((key) => ({ member, key }));
  }

  async #discardOne(member: Member, key: HsmKeyId): Promise<void> {
    this.#refuseBehind();
    await member.ask('discard', { keyId: key }, deadlineIn(LIMITS.request_timeout_ms));
    this.#options.missingCopies.markPresent(member.id, [key]);
  }
}
