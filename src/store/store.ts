import type { CommitPart } from '../core/commit.js';
import type { Deadline } from '../core/deadline.js';
import type { DiskHealth } from '../core/files/disk-health.js';

/**
 * A stored entry. Revisions come from a single counter per store: each commit that writes takes a
 * higher number. In etcd the numbers have gaps.
 */
export interface Entry {
  readonly key: string;
  /** shared with the store and its watches: do not modify */
  readonly value: Uint8Array;
  /** the revision that created the key; putting a deleted key again gives it a new one */
  readonly createRevision: number;
  /** the revision that last changed the key */
  readonly modRevision: number;
  /** the store session that owns the entry; the entry is deleted when it ends */
  readonly lease?: string;
}

export interface RangeOptions {
  /** maximum number of entries; never more than LIMITS.store_range_max, the default */
  readonly limit?: number;
  /** only keys greater than this one, in the byte order of UTF-8 */
  readonly after?: string;
}

export interface Range {
  /** in the byte order of the keys */
  readonly entries: readonly Entry[];
  /** the store's revision when it was read */
  readonly revision: number;
  /** whether more entries follow */
  readonly more: boolean;
}

/** The changes of one commit under a watch's prefix. */
export interface WatchBatch {
  readonly revision: number;
  /**
   * Empty when the commits up to `revision` changed nothing under the prefix. It then only reports
   * progress, so that a reader can wait for a revision.
   */
  readonly events: readonly WatchEvent[];
  /**
   * Set when a shared store could not deliver some commits. The events are then puts of all entries
   * under the prefix, and any other entry has been deleted.
   */
  readonly isComplete?: true;
}

export type WatchEvent =
  | { readonly type: 'put'; readonly key: string; readonly entry: Entry }
  | { readonly type: 'delete'; readonly key: string };

/**
 * Delivers batches to one reader, in revision order and each exactly once. It ends when disposed.
 * It fails with StoreClosed when the store closes, and with StoreCompacted when more than
 * LIMITS.store_history_max batches are waiting for a slow reader.
 */
export interface Watch extends AsyncIterable<WatchBatch>, AsyncDisposable {}

/**
 * A lease: entries put under it are deleted when it ends. It is renewed until it is disposed or the
 * store is lost.
 */
export interface StoreSession extends AsyncDisposable {
  readonly id: string;
  /** aborted when the session was lost; the store may learn that only after `validUntil` */
  readonly lost: AbortSignal;
  /**
   * The monotonic time until which the session certainly exists; -Infinity once it has ended. Each
   * renewal moves it. Check this before acting on the session, because `lost` comes late in a
   * process that was suspended. This process's watches have also delivered every change that was
   * committed more than the session's TTL before this time.
   */
  readonly validUntil: Deadline;
}

export interface StoreReader {
  get(key: string): Promise<Entry | undefined>;
  range(prefix: string, options?: RangeOptions): Promise<Range>;
  /**
   * Watches all revisions after `afterRevision`.
   * @throws StoreCompacted when their history was deleted
   */
  watch(prefix: string, afterRevision: number): Promise<Watch>;
}

/**
 * The store of all metadata. Its interface follows etcd's. A shared store gives up on a call after
 * `store_call_timeout_ms` and throws StoreUnavailable; the call then had no effect. Its watches do
 * not fail while it is unreachable, so only a session shows that they are current.
 */
export interface Store extends StoreReader, AsyncDisposable {
  /** random, created with the store; tokens record it */
  readonly id: string;
  /** the store's revision when this process opened it */
  readonly openedAt: number;
  /** The revision of its writer's last commit, if other things use up revisions too. */
  readonly lastCommit?: () => number;
  /** whether other processes can open the store at the same time */
  readonly isShared: boolean;
  /**
   * Aborted, with the error as its reason, when the store cannot go on: etcd was restored, moved or
   * erased, or SQLite's file cannot be trusted. What this process has read may then be wrong, and a
   * commit that has failed with this error may have been applied.
   */
  readonly failed?: AbortSignal;
  /** present if this process writes the store's files itself */
  readonly disk?: DiskHealth;
  /**
   * Applies all writes or none; they are durable when it resolves. No two writes may have the same
   * key. A commit without writes does not use up a revision.
   * @returns the revision of the commit, or the current one if nothing changed
   * @throws StoreConflict if a compare fails, StoreFenced, StoreTooLarge, StoreSessionLost,
   * StoreClosed, StoreFailed, StoreFull, StoreUnavailable. After StoreOutcomeUnknown the commit may
   * have been applied, and all sessions of this store are lost.
   */
  commit(part: CommitPart): Promise<number>;
  /** Deletes the history up to `revision`. Watches from before it fail with StoreCompacted. */
  compact(revision: number): Promise<void>;
}

/** A store whose users can tell each other that they are alive. Only etcd's is one. */
export interface SessionStore extends Store {
  /** @param ttlMs how long the session survives without being renewed; etcd may round it up */
  session(ttlMs: number): Promise<StoreSession>;
}

export const hasSessions = (store: Store): store is SessionStore => 'session' in store;
