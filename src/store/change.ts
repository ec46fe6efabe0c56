import { KeyspanError, isKeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { KeyedQueue } from '../core/tasks/keyed-queue.js';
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
  return queue.run(key, () => change(store, key, to));
}

async function change(
  store: Store,
  key: string,
  to: (entry: Entry | undefined) => Uint8Array,
): Promise<number> {
  for (let attempt = 0; attempt < LIMITS.commit_attempts_max; attempt += 1) {
    const entry = await store.get(key);
    const value = to(entry);
    const compare = { key, modRevision: entry?.modRevision ?? null };
    try {
      return await store.commit({ compares: [compare], writes: [{ op: 'put', key, value }] });
    } catch (error) {
      if (!isKeyspanError(error, 'StoreConflict')) throw error;
    }
  }
  throw new KeyspanError('StoreConflict');
}

/**
 * Runs `work` again after each StoreConflict, up to `commit_attempts_max` times in all.
 * @param beforeRetry catches up with the change that caused the conflict
 */
export async function retryOnConflict<T>(
  work: () => Promise<T>,
  beforeRetry?: () => Promise<void>,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      const isConflict = isKeyspanError(error, 'StoreConflict');
      if (!isConflict || attempt >= LIMITS.commit_attempts_max) throw error;
      await beforeRetry?.();
    }
  }
}
