import { isAccount } from '../../../core/arn.js';
import type { CommitPart, Write } from '../../../core/commit.js';
import { isHsmKeyId, isStoredKeyId, type HsmKeyId, type KmsKeyId } from '../../../core/ids.js';
import type { RsaSpec } from '../../../core/vault.js';
import { object, oneOf } from '../../../protocol/schema.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { WatchCache } from '../../../store/watch-cache.js';
import type { Store } from '../../../store/store.js';
import { decodeValue, encodeValue } from '../../../store/value.js';
import { simulatedMs, encodeKey, isReplica, type StoredKey, type KeyRecord } from './records.js';
import type { WrappingKey, WrappingKeyLocation } from './wrapping-key-records.js';

/**
 * The index of keys that are due for deletion, expiry or rotation, sorted by date. Every commit
 * that changes a key updates it, so no daemon has to scan all keys, not even at startup.
 */
const VERSION = 1;
const dueRecord = object({ v: oneOf(VERSION) });

/** A key with a scheduled deletion, expiry or rotation. */
export interface DueKey {
  /** its path in the index */
  readonly path: string;
  /** simulated time, in milliseconds */
  readonly atMs: number;
  readonly account: string;
  readonly region: string;
  readonly id: KmsKeyId;
}

/** A wrapping key that must be destroyed. */
export interface DueWrappingKey extends WrappingKeyLocation {
  readonly path: string;
  readonly atMs: number;
  readonly hsmKey: HsmKeyId;
}

export type Due = DueKey | DueWrappingKey;

type ScheduledKey = Pick<
  KeyRecord,
  'id' | 'account' | 'region' | 'state' | 'deletionDate' | 'rotation' | 'imported' | 'primaryRegion'
>;

/**
 * When a key is next due for deletion or rotation, or its imported material for destruction, in
 * milliseconds. Disabled keys are not rotated, and replicas are rotated only with their primary
 * key.
 */
export function dueAtMs(key: ScheduledKey): number | undefined {
  const dates = [scheduledAt(key), key.imported?.nextExpiry].filter((at) => at !== undefined);
  return dates.length > 0 ? simulatedMs(Math.min(...dates)) : undefined;
}

function scheduledAt(key: ScheduledKey): number | undefined {
  const { state, deletionDate, rotation } = key;
  if (state === 'PendingDeletion') return deletionDate ?? 0;
  return state === 'Enabled' && !isReplica(key) ? rotation?.next : undefined;
}

/** The key's path in the index, if it is due at all. */
export function duePath(key: ScheduledKey): string | undefined {
  const atMs = dueAtMs(key);
  if (atMs === undefined) return undefined;
  return KEYSPACE.kmsDueKey(atMs, key.account, key.region, key.id);
}

/**
 * An on-demand rotation ends by steady time, by which the index is not sorted. It therefore has an
 * entry of its own with this date, which every pass of the jobs visits.
 */
const IN_PROGRESS_MS = 0;

export const isRotationInProgress = ({ atMs }: DueKey): boolean => atMs === IN_PROGRESS_MS;

function rotationPath(key: KeyRecord): string | undefined {
  if (!key.pendingRotation || isReplica(key)) return undefined;
  return KEYSPACE.kmsDueKey(IN_PROGRESS_MS, key.account, key.region, key.id);
}

const put = (path: string): Write => ({ op: 'put', key: path, value: encodeValue(VERSION, {}) });

/** The part of a commit that creates a key. */
export function createKeyPart(key: KeyRecord): CommitPart {
  const path = KEYSPACE.kmsKey(key.account, key.region, key.id);
  return {
    compares: [{ key: path, modRevision: null }],
    writes: [{ op: 'put', key: path, value: encodeKey(key) }, ...indexPaths(key).map(put)],
  };
}

/** The paths of the key's index entries, other than the entry for its last use. */
const indexPaths = (key: KeyRecord): string[] =>
  [duePath(key), rotationPath(key), pathInKeyStore(key)].filter((path) => path !== undefined);

/** The key's path in the list of its custom key store's keys. */
const pathInKeyStore = ({ keyStore, id }: KeyRecord): string | undefined =>
  keyStore && KEYSPACE.kmsKeyStoreKey(keyStore, id);

/** The part of a commit that changes a key, if it is unchanged since it was read. */
export function changeKeyPart(from: StoredKey, to: KeyRecord): CommitPart {
  const writes: Write[] = [{ op: 'put', key: from.path, value: encodeKey(to) }];
  for (const findPath of [duePath, rotationPath]) {
    const [before, after] = [findPath(from), findPath(to)];
    if (before === after) continue;
    if (before) writes.push({ op: 'delete', key: before });
    if (after) writes.push(put(after));
  }
  return { compares: [{ key: from.path, modRevision: from.modRevision }], writes };
}

/** The part of a commit that deletes a key, if it is unchanged since it was read. */
export function deleteKeyPart(key: StoredKey): CommitPart {
  const usage = KEYSPACE.kmsUsage(key.account, key.region, key.id);
  const paths = [key.path, usage, ...indexPaths(key)];
  if (key.origin === 'EXTERNAL') paths.push(KEYSPACE.kmsKeyTurn(key.account, key.region, key.id));
  return {
    compares: [{ key: key.path, modRevision: key.modRevision }],
    writes: paths.map((path) => ({ op: 'delete', key: path })),
  };
}

const wrappingKeyPath = (place: WrappingKeyLocation, key: WrappingKey): string =>
  KEYSPACE.kmsDueWrappingKey(simulatedMs(key.endsAt), place.vault, place.spec, key.hsmKey);

/** The part of a commit that schedules the destruction of a wrapping key. */
export const putWrappingKeyPart = (place: WrappingKeyLocation, key: WrappingKey): CommitPart => ({
  compares: [],
  writes: [put(wrappingKeyPath(place, key))],
});

/** The part of a commit that removes an entry of the index. */
export const removeDuePart = ({ path }: Due): CommitPart => ({
  compares: [],
  writes: [{ op: 'delete', key: path }],
});

/** A cache of the index that watches the store. */
export class DueKeys implements AsyncDisposable {
  readonly #entries: WatchCache<unknown>;

  private constructor(entries: WatchCache<unknown>) {
    this.#entries = entries;
  }

  /**
   * @param changed called after each change.
   * @throws StoreClosed, StoreFailed
   */
  static async open(store: Store, changed: () => void): Promise<DueKeys> {
    const decode = ({ value }: { value: Uint8Array }): unknown => decodeValue(value, dueRecord);
    return new DueKeys(
      await WatchCache.open(store, KEYSPACE.kmsDue, decode, { onChange: changed }),
    );
  }

  /**
   * Returns the entry that is due first, or the next one after `after`.
   * @throws StoreCorrupt
   */
  next(after?: Due): Due | undefined {
    const page = after ? { limit: 1, after: after.path } : { limit: 1 };
    const [entry] = this.#entries.entries(KEYSPACE.kmsDue, page);
    return entry && parse(entry.key);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#entries[Symbol.asyncDispose]();
  }
}

function parse(path: string): Due | undefined {
  const [, at, owner = '', place = '', id = ''] = path.split('/');
  const atMs = Number(at);
  if (isAccount(owner) && isStoredKeyId(id))
    return { path, atMs, account: owner, region: place, id };
  if (!isHsmKeyId(id)) return undefined;
  return { path, atMs, vault: owner, spec: place as RsaSpec, hsmKey: id };
}
