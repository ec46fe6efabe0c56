import { deadlineIn } from '../../core/deadline.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/system/log.js';
import { Condition } from '../../core/tasks/condition.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { HsmLogin, Member } from '../records/member.js';

/** Higher than any revision, so that the number of adoptions dominates a stamp. */
const ADOPTION_WEIGHT = 2 ** 40;

/**
 * Compares the store's stamp with the stamps on the tokens. A store with a lower stamp is an old
 * copy. It would revive destroyed keys and abandon acknowledged ones, so nothing is repaired or
 * deleted until the operator adopts the store (src/cluster/DESIGN.md, "A store older than its
 * tokens").
 */
export class StoreAge {
  readonly #store: Store;
  readonly #record: () => ClusterRecord;
  readonly #log: Logger;
  /** starting HSMs whose stamp is not known yet */
  #awaited = new Set<HsmId>();
  readonly #allCompared = new Condition();
  /** HSMs that may have stamps of this process */
  readonly #compared = new Set<HsmId>();
  #isBehind = false;
  /** the highest stamp of all tokens */
  #newest = 0;

  constructor(options: { store: Store; record: () => ClusterRecord; log: Logger }) {
    this.#store = options.store;
    this.#record = options.record;
    this.#log = options.log;
  }

  /** the store is older than a token's stamp */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** The stamp of a revision, comparable across adoptions. */
  stampAt(revision: number): number {
    return this.#record().adoption * ADOPTION_WEIGHT + revision;
  }

  /** The current stamp. */
  async now(): Promise<number> {
    const { revision } = await this.#store.range(KEYSPACE.schema, { limit: 1 });
    return this.stampAt(revision);
  }

  /** Sets the HSMs for which repairs wait after a start. */
  expect(members: readonly HsmId[]): void {
    this.#awaited = new Set(members);
  }

  /**
   * Compares the store with the token of an HSM that started.
   * @param login of the appliance user, before the HSM gets new keys
   */
  async compare(hsm: HsmId, { channel, session }: HsmLogin): Promise<void> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const seen = await channel.request({ operation: 'store-seen', fields: {}, deadline, session });
    this.#newest = Math.max(this.#newest, seen.stamp, seen.recordStamp);
    // a start writes, too, which must not hide what an old copy lacks
    const isFirst = !this.#compared.has(hsm);
    const known = isFirst ? this.stampAt(this.#store.openedAt) : await this.now();
    this.#compared.add(hsm);
    const foreign = seen.store !== null && seen.store !== this.#store.id;
    // a daemon that was killed may have left a record without its commit
    if (foreign || seen.stamp > known || seen.recordStamp > known + 1) {
      this.#isBehind = true;
      const what = { hsm, ...seen };
      this.#log.error(
        what,
        'the store is behind this token: nothing is repaired until it is adopted',
      );
    }
    this.#awaited.delete(hsm);
    if (this.#awaited.size === 0) this.#allCompared.notify();
  }

  /** Waits briefly for other starting HSMs, because one may have a higher stamp. */
  async settled(): Promise<void> {
    if (this.#awaited.size > 0) await this.#allCompared.wait(LIMITS.store_compare_wait_ms);
    this.#awaited.clear();
    this.#allCompared.notify();
  }

  /** Writes the current stamp to a token. */
  async note(member: Member): Promise<void> {
    if (this.#isBehind) return;
    const note = { store: this.#store.id, stamp: await this.now() };
    await member.ask('store-seen', { note }, deadlineIn(LIMITS.request_timeout_ms));
  }

  /**
   * The next number of adoptions, higher than on all tokens, because the store may have been
   * replaced by an old copy several times.
   */
  nextAdoption(): number {
    const seen = StoreAge.adoptionsIn(this.#newest);
    return Math.max(this.#record().adoption, seen) + 1;
  }

  /** The number of adoptions in a stamp. */
  static adoptionsIn(stamp: number): number {
    return Math.floor(stamp / ADOPTION_WEIGHT);
  }

  /** Called when the operator has adopted the store. */
  adopted(): void {
    this.#isBehind = false;
  }
}
