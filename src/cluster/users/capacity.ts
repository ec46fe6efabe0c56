import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { findExceededQuota, listQuotas } from '../../protocol/rules/capacity.js';
import type { ObjectClass } from '../../protocol/hsm/objects.js';
import type { ServedState } from '../keys/cluster-state.js';
import { OBJECT_PURPOSE, USER_PURPOSE } from '../keys/key-ledger.js';
import type { Member } from '../records/member.js';

type Options = Pick<ServedState, 'ledger' | 'members' | 'record' | 'log'>;

/**
 * Applies CloudHSM's quotas to the token objects of all HSM users. The ledger says which objects
 * exist. Only the HSMs know their classes, and they are asked only when a quota is within reach.
 */
export class Capacity {
  readonly #options: Options;
  /** the objects that are live or admitted, with their class if it has been read */
  readonly #objects = new Map<HsmKeyId, ObjectClass | undefined>();

  constructor(options: Options) {
    this.#options = options;
    this.#follow(options.ledger.all().keys());
    options.ledger.onChange((ids) => this.#follow(ids));
  }

  #follow(ids: Iterable<HsmKeyId>): void {
    for (const id of ids) {
      const { state, purpose } = this.#options.ledger.get(id) ?? {};
      const isCounted =
        state === 'live' && (purpose === USER_PURPOSE || purpose === OBJECT_PURPOSE);
      if (isCounted) this.#objects.set(id, this.#objects.get(id));
      else if (state !== 'intent') this.#objects.delete(id);
    }
  }

  /**
   * Reserves room for objects that are on the HSMs. The caller must commit or abandon them.
   * @throws KeyspanError HsmFull
   */
  async admit(ids: readonly HsmKeyId[], purpose: string): Promise<void> {
    const { hsmType } = this.#options.record();
    const rule = purpose === OBJECT_PURPOSE ? 'certificate-count' : 'key-count';
    // reserve before the first await, so that concurrent requests count only those ahead of them
    for (const id of ids) this.#objects.set(id, undefined);
    const quotas = listQuotas(hsmType).filter(
      (one) => one.rule === rule && this.#objects.size > one.max,
    );
    if (quotas.length === 0) return;
    const counted = [...this.#objects.keys()];
    await this.#readClasses(counted);
    const added = ids.flatMap((id) => this.#objects.get(id) ?? []);
    const count = (of: ObjectClass): number =>
      counted.filter((id) => this.#objects.get(id) === of).length;
    const exceeded = findExceededQuota(quotas, added, count);
    if (!exceeded) return;
    for (const id of ids) this.#objects.delete(id);
    const amount = exceeded.max === 0 ? 'no' : `at most ${exceeded.max}`;
    throw new KeyspanError('HsmFull', `a cluster of ${hsmType} holds ${amount} ${exceeded.name}`);
  }

  /** Asks one HSM after another, because each may lack some objects. */
  async #readClasses(ids: readonly HsmKeyId[]): Promise<void> {
    const { members, log } = this.#options;
    for (const member of members().filter(({ channel }) => channel)) {
      const unknown = ids.filter((id) => this.#objects.get(id) === undefined);
      await this.#readFrom(member, unknown).catch((err: unknown) => {
        log.warn({ err, hsm: member.id }, 'an HSM did not list the classes of its objects');
      });
    }
  }

  async #readFrom(member: Member, unknown: readonly HsmKeyId[]): Promise<void> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    for (let from = 0; from < unknown.length; from += LIMITS.p11_object_page_max) {
      const ids = unknown.slice(from, from + LIMITS.p11_object_page_max);
      const { classes } = await member.ask('object-classes', { ids }, deadline);
      for (const [at, id] of ids.entries()) {
        if (classes[at] && this.#objects.has(id)) this.#objects.set(id, classes[at]);
      }
    }
  }
}
