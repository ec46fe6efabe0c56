import { asBuffer } from '../core/bytes.js';
import type { CommitPart, Write } from '../core/commit.js';
import type { ClusterId } from '../core/ids.js';
import { KEYSPACE } from './keyspace.js';
import { currentRevision } from './revision.js';
import { waitForAllCaches, WatchCache, type WatchCacheOptions } from './watch-cache.js';
import type { Store } from './store.js';

/**
 * The entries that restoring a snapshot brings back: everything that users change through KMS and
 * IAM (src/store/DESIGN.md, "Snapshots of the installation"). Keys and users on the HSMs are
 * restored separately. The entries of clusters, HSMs and backups are left alone, and so are
 * Keyspan's own, whose counters and seals must never go backwards.
 */
export const RESTORED_PREFIXES = [
  KEYSPACE.clock,
  KEYSPACE.accessKeys,
  KEYSPACE.iam,
  KEYSPACE.completions,
  KEYSPACE.xksTenants,
  KEYSPACE.s3,
  KEYSPACE.seededTokens,
  KEYSPACE.seededEntries,
  KEYSPACE.allLogGroups,
  'kms/key/',
  'kms/material/',
  'kms/alias/',
  'kms/grant/',
  'kms-grant-name/',
  'kms-due/',
  KEYSPACE.allKmsUsage,
  'kms-key-store-key/',
  'kms-wrapping-key/',
  'kms-wrapping-turn/',
  'xks-key/',
  'xks-key-use/',
] as const;

/** EC2's entries, which are restored unless clusters use them (src/cluster/vpc/restore.ts). */
export const NETWORK_PREFIXES = [KEYSPACE.networks, KEYSPACE.networkGuard] as const;

export interface ImageEntry {
  readonly key: string;
  readonly value: Uint8Array;
  readonly modRevision: number;
}

/** Entries of the store at one revision, by key. */
export type StateImage = ReadonlyMap<string, ImageEntry>;

/** A copy of the whole store in memory, from which images are taken in one step. */
export class StateMirror implements AsyncDisposable {
  readonly #store: Store;
  readonly #entries: WatchCache<Uint8Array>;

  private constructor(store: Store, entries: WatchCache<Uint8Array>) {
    this.#store = store;
    this.#entries = entries;
  }

  /** @throws StoreClosed, StoreFailed */
  static async open(store: Store, options: WatchCacheOptions = {}): Promise<StateMirror> {
    return new StateMirror(store, await WatchCache.open(store, '', ({ value }) => value, options));
  }

  /** @throws the watch's error while it is broken */
  get(key: string): Uint8Array | undefined {
    return this.#entries.get(key)?.value;
  }

  /** Reads the current entries under these prefixes, once all caches have caught up with them. */
  async read(prefixes: readonly string[]): Promise<StateImage> {
    await waitForAllCaches(this.#store, await currentRevision(this.#store));
    // no await from here on, so that all entries come from one revision
    const found = prefixes.flatMap((prefix) => this.#entries.entries(prefix));
    return new Map(found.map((entry) => [entry.key, entry]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#entries[Symbol.asyncDispose]();
  }
}

/** The difference of one entry between two images. */
export interface EntryChange {
  readonly earlier: ImageEntry | undefined;
  readonly present: ImageEntry | undefined;
}

/** The entries that differ. Pure. */
export function differences(earlier: StateImage, present: StateImage): EntryChange[] {
  const changes: EntryChange[] = [];
  for (const [key, entry] of present) {
    const before = earlier.get(key);
    if (!before || !isSame(before, entry)) changes.push({ earlier: before, present: entry });
  }
  for (const [key, entry] of earlier) {
    if (!present.has(key)) changes.push({ earlier: entry, present: undefined });
  }
  return changes;
}

const isSame = (one: ImageEntry, other: ImageEntry): boolean =>
  one.modRevision === other.modRevision || asBuffer(one.value).equals(other.value);

/**
 * Whether a restore reverts this entry. Other entries are only read during a restore.
 * @param clusters the clusters whose users are restored, and with them their stored passwords
 */
export const isRestored = (
  { earlier, present }: EntryChange,
  clusters: readonly ClusterId[] = [],
): boolean => {
  const key = (earlier ?? present)?.key ?? '';
  const prefixes = [...RESTORED_PREFIXES, ...clusters.map(KEYSPACE.userSecrets)];
  return prefixes.some((prefix) => key.startsWith(prefix));
};

/**
 * The part of a commit that reverts an entry. It fails if the entry has changed in the meantime.
 */
export function revertPart({ earlier, present }: EntryChange): CommitPart {
  const key = (earlier ?? present)?.key ?? '';
  const write: Write = earlier ? { op: 'put', key, value: earlier.value } : { op: 'delete', key };
  return { compares: [{ key, modRevision: present?.modRevision ?? null }], writes: [write] };
}
