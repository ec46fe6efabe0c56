import type { Events } from '../../../audit/events.js';
import type { Clock } from '../../../core/clock.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { deadlineIn } from '../../../core/deadline.js';
import { LIMITS } from '../../../core/limits.js';
import { inBatches } from '../../../core/tasks/batch.js';
import { SharedRead } from '../../../core/tasks/shared-read.js';
import type { Logger } from '../../../core/logs/log.js';
import { number, object, oneOf, text, type Infer } from '../../../protocol/schema.js';
import { tryCommit } from '../../../store/change.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Store } from '../../../store/store.js';
import { decodeValue, encodeValue } from '../../../store/value.js';
import type { RecordCache } from './record-cache.js';
import { simulatedSeconds, type StoredKey, type KeyUse } from '../records/records.js';

const VERSION = 1;
const sinceRecord = object({ v: oneOf(VERSION), at: number });
const useRecord = object({
  v: oneOf(VERSION),
  action: text({ max: 64 }),
  requestId: text({ max: LIMITS.request_id_max_chars }),
  /** the eventTime of its audit record: simulated time in whole seconds since 1970 */
  at: number,
  /** the eventID of its audit record */
  eventId: text({ max: 64 }),
});

/** The last cryptographic operation with a key. */
export type LastUse = Omit<Infer<typeof useRecord>, 'v'>;

export interface KeyUsageOptions {
  readonly store: Store;
  readonly records: RecordCache;
  readonly events: Events;
  readonly clock: Clock;
  readonly log: Logger;
  /** while this returns true, nothing is written, because the store may be an outdated copy */
  readonly isHeld?: (() => boolean) | undefined;
  /** has the other machines store the uses that they have only in memory */
  readonly collect?: (() => Promise<void>) | undefined;
}

const DAY_S = 86_400;

/**
 * Tracks the last use of each key. A request only writes to memory. New uses are stored
 * periodically and when the daemon stops, so a killed daemon loses the uses since its last write.
 */
export class KeyUsage implements AsyncDisposable {
  readonly #options: KeyUsageOptions;
  /** in seconds since 1970 */
  readonly #since: number;
  /** uses that are not stored yet, by the key's path */
  readonly #tracked = new Map<string, KeyUse>();
  #timer: NodeJS.Timeout | undefined;
  /** callers that arrive during a write share the next one */
  readonly #writes = new SharedRead<void>();
  #closed = false;

  /** @param since when tracking started: see `trackingStart` */
  constructor(options: KeyUsageOptions, since: number) {
    this.#options = options;
    this.#since = since;
  }

  /**
   * Records a use after its audit record was written. This runs for every cryptographic request, so
   * it usually just sets fields on an existing object.
   * @param record the number of the audit record
   */
  note(key: StoredKey, action: string, requestId: string, record: number): void {
    const use = key.use?.isTracked ? key.use : this.#begin(key);
    use.action = action;
    use.requestId = requestId;
    use.at = this.#options.events.recordedAt;
    use.record = record;
  }

  /** Starts tracking a key after its last use was stored. */
  #begin(key: StoredKey): KeyUse {
    // one object per key, even if a request still has an older version of the key
    const use = this.#tracked.get(key.path) ??
      key.use ?? { key, isTracked: true, action: '', requestId: '', at: 0, record: 0 };
    use.isTracked = true;
    key.use = use;
    this.#tracked.set(key.path, use);
    this.#schedule();
    return use;
  }

  /** @throws StoreCorrupt, StoreClosed, StoreFailed */
  async lastUse(key: StoredKey): Promise<LastUse | undefined> {
    const { collect } = this.#options;
    if (collect) await this.write().then(collect);
    return await this.#read(key);
  }

  async #read({ path, account, region, id }: StoredKey): Promise<LastUse | undefined> {
    const { store } = this.#options;
    const noted = this.#tracked.get(path);
    if (noted) return this.#toLastUse(noted);
    const entry = await store.get(KEYSPACE.kmsUsage(account, region, id));
    return entry && decodeValue(entry.value, useRecord);
  }

  #toLastUse({ action, requestId, at, record }: KeyUse): LastUse {
    return { action, requestId, at, eventId: this.#options.events.getEventId(record) };
  }

  /** When tracking of a key started, in seconds since 1970. */
  trackedSince({ createdAt }: StoredKey): number {
    return Math.max(createdAt, this.#since);
  }

  /**
   * Computes the condition key for disabling and deleting keys (KMS developer guide): whole days
   * since the last use, or since tracking started.
   * @throws the errors of `lastUse`
   */
  async idleTime(key: StoredKey): Promise<readonly [string, readonly string[]]> {
    const { clock, collect } = this.#options;
    const countDays = (use: LastUse | undefined): number =>
      Math.floor((simulatedSeconds(clock) - (use?.at ?? this.trackedSince(key))) / DAY_S);
    const known = countDays(await this.#read(key));
    // a revocation waits for the other machines only if they could change the answer
    const days = known > 0 && collect ? countDays(await this.lastUse(key)) : known;
    return ['kms:TrailingDaysWithoutKeyUsage', [String(Math.max(0, days))]];
  }

  /** Forgets a deleted key. A seed may create another one at its path. */
  forget(path: string): void {
    const use = this.#tracked.get(path);
    if (use) use.isTracked = false;
    this.#tracked.delete(path);
  }

  /** Forgets the uses that are not stored yet. Called when a snapshot is restored. */
  forgetAll(): void {
    for (const path of this.#tracked.keys()) this.forget(path);
  }

  #schedule(): void {
    if (this.#closed) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.write();
    }, LIMITS.kms_usage_write_ms).unref();
  }

  /** Stores new uses. Failed writes are retried later. */
  async write(): Promise<void> {
    await this.#writes.run(() => this.#writeAll());
  }

  async #writeAll(): Promise<void> {
    const { records, log, isHeld } = this.#options;
    try {
      if (this.#tracked.size > 0 && !isHeld?.()) {
        await records.catchUp(deadlineIn(LIMITS.request_timeout_ms));
        const commits = inBatches([...this.#tracked.values()], LIMITS.kms_usage_writes_max);
        for (const some of inBatches(commits, LIMITS.kms_usage_commits_max)) {
          await Promise.all(some.map((uses) => this.#commit(uses)));
        }
      }
    } catch (error) {
      log.warn({ err: error }, 'could not store the last use of keys');
    }
    if (this.#tracked.size > 0) this.#schedule();
  }

  async #commit(uses: readonly KeyUse[]): Promise<void> {
    const written = uses.map((use) => ({ use, record: use.record, part: this.#part(use) }));
    const { store } = this.#options;
    const parts = written.map(({ part }) => part);
    const commit = joinParts(...(store.isShared ? await keepNewer(store, parts) : parts));
    // if a key was changed or deleted meanwhile, the next write includes it
    if (!(await tryCommit(store.commit(commit)))) return;
    for (const { use, record } of written) {
      // keep a key that was used again meanwhile
      if (use.record === record) this.forget(use.key.path);
    }
  }

  /** Writes nothing for a deleted key, even if this daemon does not know of the deletion yet. */
  #part(use: KeyUse): CommitPart {
    const { account, region, id } = use.key;
    const key = this.#options.records.storedKey(account, region, id);
    if (!key) return { compares: [], writes: [] };
    const path = KEYSPACE.kmsUsage(account, region, id);
    const value = encodeValue(VERSION, this.#toLastUse(use));
    return {
      compares: [{ key: key.path, modRevision: key.modRevision }],
      writes: [{ op: 'put', key: path, value }],
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#timer);
    await this.write();
  }
}

/** Keeps a use from replacing a later one that another machine has stored. */
function keepNewer(store: Store, parts: readonly CommitPart[]): Promise<CommitPart[]> {
  const check = async ({ compares, writes }: CommitPart): Promise<CommitPart> => {
    const [write] = writes;
    if (write?.op !== 'put') return joinParts();
    const stored = await store.get(write.key);
    const timeOf = ({ value }: { value: Uint8Array }): number => decodeValue(value, useRecord).at;
    if (stored && timeOf(stored) > timeOf(write)) return joinParts();
    const unchanged = { key: write.key, modRevision: stored?.modRevision ?? null };
    return { compares: [...compares, unchanged], writes };
  };
  return Promise.all(parts.map(check));
}

/**
 * When the installation started to track uses, in seconds since 1970. The first call stores it.
 * @throws StoreCorrupt, StoreClosed, StoreFailed
 */
export async function trackingStart(store: Store, clock: Clock): Promise<number> {
  const key = KEYSPACE.kmsUsageSince;
  const entry = await store.get(key);
  if (entry) return decodeValue(entry.value, sinceRecord).at;
  const at = simulatedSeconds(clock);
  const value = encodeValue(VERSION, { at });
  const compares = [{ key, modRevision: null }];
  const isFirst = await tryCommit(store.commit({ compares, writes: [{ op: 'put', key, value }] }));
  return isFirst ? at : await trackingStart(store, clock);
}
