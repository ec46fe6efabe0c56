import { isKeyspanError } from '../core/errors.js';
import { hasCode } from '../core/errors/retryable.js';
import { LIMITS } from '../core/limits.js';
import { KeyedQueue } from '../core/tasks/keyed-queue.js';
import { retry } from '../core/tasks/retry.js';
import type { Entry, Store } from './store.js';

/** Serializes this daemon's changes of a value, so that they do not conflict with each other. */
const queues = new WeakMap<Store, KeyedQueue>();

/**
 * Changes one value in a conditional commit, and retries if another daemon changed it in the
 * meantime.
 * @param to computes the new value; it gets undefined if the key is absent
 * @returns the revision of the change
 * @throws KeyspanError StoreConflict if every attempt conflicts, or whatever `to` throws
 */
export function changeValue(
  store: Store,
  key: string,
  to: (entry: Entry | undefined) => Uint8Array,
): Promise<number> {
  const queue = queues.get(store) ?? new KeyedQueue();
  queues.set(store, queue);
  const change = async (): Promise<number> => {
    const entry = await store.get(key);
    const compares = [{ key, modRevision: entry?.modRevision ?? null }];
    return await store.commit({ compares, writes: [{ op: 'put', key, value: to(entry) }] });
  };
  return queue.run(key, () => retryOnConflict(change));
}

/** Waits for a commit. Returns false if it met a conflict, and so wrote nothing. */
export async function tryCommit(commit: Promise<unknown>): Promise<boolean> {
  try {
    await commit;
    return true;
  } catch (error) {
    if (isKeyspanError(error, 'StoreConflict')) return false;
    throw error;
  }
}

/**
 * Runs `work` again after each StoreConflict, up to `attempts` times in all.
 * @param beforeRetry catches up with the change that caused the conflict
 */
export const retryOnConflict = <T>(
  work: () => Promise<T>,
  beforeRetry?: () => Promise<void>,
  attempts: number = LIMITS.commit_attempts_max,
): Promise<T> =>
  retry(work, { when: hasCode('StoreConflict'), attempts, beforeRetry: () => beforeRetry?.() });
