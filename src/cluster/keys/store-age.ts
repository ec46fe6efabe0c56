import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { isHomeLost } from '../../core/files/home-guard.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { OLD_STORE_ADVICE } from '../../core/recovery/recovery-advice.js';
import { Condition } from '../../core/tasks/condition.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { currentRevision } from '../../store/revision.js';
import type { Store } from '../../store/store.js';
import { encodeValue } from '../../store/value.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { HsmLogin, Member } from '../records/member.js';

/** Higher than any revision, so that watermarks are ordered by the number of adoptions first. */
const ADOPTION_WEIGHT = 2 ** 40;

/** Converts a store revision to a watermark, which is comparable across adoptions. */
export function toWatermark(store: Store, { adoption }: ClusterRecord, revision: number): number {
  const next = (store.lastCommit?.() ?? Infinity) + 1;
  return adoption * ADOPTION_WEIGHT + Math.min(revision, next);
}

/**
 * Detects that the store is an old copy, by comparing its watermark with the watermarks on the
 * tokens. An old copy would revive destroyed keys and abandon acknowledged ones, so nothing is
 * repaired or deleted until the operator adopts the store (src/cluster/DESIGN.md, "A store older
 * than its tokens").
 */
export class StoreAge {
  readonly #store: Store;
  readonly #record: () => ClusterRecord;
  readonly #log: Logger;
  /** starting HSMs whose watermark is not known yet */
  #awaited = new Set<HsmId>();
  readonly #allCompared = new Condition();
  /** HSMs that were already compared, and so may have watermarks written by this process */
  readonly #compared = new Set<HsmId>();
  #isBehind = false;
  /** the highest watermark on any token */
  #newest = 0;

  constructor(options: { store: Store; record: () => ClusterRecord; log: Logger }) {
    this.#store = options.store;
    this.#record = options.record;
    this.#log = options.log;
  }

  /** whether the store is older than a token's watermark */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** @throws KeyspanError KeyspanRefused if the store is an old copy */
  requireCurrent(): void {
    if (!this.#isBehind) return;
    throw new KeyspanError('KeyspanRefused', OLD_STORE_ADVICE);
  }

  watermarkAt(revision: number): number {
    return toWatermark(this.#store, this.#record(), revision);
  }

  /** The current watermark. */
  async now(): Promise<number> {
    const revision = await currentRevision(this.#store);
    return this.watermarkAt(this.#store.lastCommit?.() ?? revision);
  }

  /** Sets the HSMs that repairs must wait for after startup. */
  expect(members: readonly HsmId[]): void {
    this.#awaited = new Set(members);
  }

  /**
   * Compares the store with the token of an HSM that has just started.
   * @param login the appliance user's login, before the HSM receives any new keys
   */
  async compare(hsm: HsmId, { channel, session }: HsmLogin): Promise<void> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const seen = await channel.request({ operation: 'store-seen', fields: {}, deadline, session });
    this.#newest = Math.max(this.#newest, seen.stamp, seen.recordStamp);
    // first compare with the revision at which the store was opened, because writes during startup
    // could hide that it is an old copy
    const isFirst = !this.#compared.has(hsm);
    const known = isFirst ? this.watermarkAt(this.#store.openedAt) : await this.now();
    this.#compared.add(hsm);
    const isOtherStore = seen.store !== null && seen.store !== this.#store.id;
    // allow a record to be one ahead: a killed daemon may have left a record that it never
    // committed
    if (isOtherStore || seen.stamp > known || seen.recordStamp > known + 1) {
      this.#isBehind = true;
      const what = { hsm, ...seen };
      this.#log.error(
        what,
        'the store is behind this token: nothing is repaired until the store is adopted',
      );
    }
    await this.#storeFinding();
    this.#awaited.delete(hsm);
    if (this.#awaited.size === 0) this.#allCompared.notify();
  }

  /** Tells later daemons, from whom this one's commits may hide that the store is an old copy. */
  async #storeFinding(): Promise<void> {
    const { id, adoption } = this.#record();
    const key = KEYSPACE.machineOldStore(id, adoption);
    const isKnown = (await this.#store.get(key)) !== undefined;
    if (adoption !== this.#record().adoption) return;
    this.#isBehind ||= isKnown;
    if (isKnown || !this.#isBehind) return;
    const value = encodeValue(1, {});
    try {
      await this.#store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
    } catch (error) {
      if (this.#store.isShared) throw error;
      // an HSM must start even on a full disk
      this.#log.warn({ err: error }, 'the store could not be marked as an old copy');
    }
  }

  /** Waits briefly for the other starting HSMs, because one of them may have a higher watermark. */
  async settled(): Promise<void> {
    if (this.#awaited.size > 0) await this.#allCompared.wait(LIMITS.store_compare_wait_ms);
    this.#awaited.clear();
    this.#allCompared.notify();
  }

  /** Writes the current watermark to a token. */
  async note(member: Member): Promise<void> {
    // the token may have been restored, and the restored store would then look old
    if (this.#isBehind || isHomeLost()) return;
    const note = { store: this.#store.id, stamp: await this.now() };
    await member.ask('store-seen', { note }, deadlineIn(LIMITS.request_timeout_ms));
  }

  /**
   * Returns the next adoption count. It must exceed the count on every token, because the store may
   * have been replaced by an old copy several times.
   * @param inBackups the highest watermark of a backup
   */
  nextAdoption(inBackups = 0): number {
    const seen = StoreAge.adoptionsIn(Math.max(this.#newest, inBackups));
    return Math.max(this.#record().adoption, seen) + 1;
  }

  /** Extracts the number of adoptions from a watermark. */
  static adoptionsIn(stamp: number): number {
    return Math.floor(stamp / ADOPTION_WEIGHT);
  }

  /** Called when the operator has adopted the store. */
  adopted(): void {
    this.#isBehind = false;
  }
}
