import { deadlineIn, hasPassed, pause } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Store, StoreSession } from '../../store/store.js';

const KEY = 'meta/sole-daemon';
const TTL_MS = 5_000;

/**
 * Makes this daemon the only one that uses a shared store. The result fences every commit, and
 * fails when the daemon loses that right.
 * @throws KeyspanError KeyspanRefused if another daemon is running
 */
export async function holdAlone(store: Store): Promise<Store> {
  const session = await store.session(TTL_MS);
  const fence = { key: KEY, modRevision: await claim(store, session) };
  return {
    id: store.id,
    openedAt: store.openedAt,
    isShared: true,
    failed: AbortSignal.any([store.failed ?? session.lost, session.lost]),
    get: (key) => store.get(key),
    range: (prefix, options) => store.range(prefix, options),
    watch: (prefix, after) => store.watch(prefix, after),
    commit: (part) => store.commit({ ...part, fence }),
    session: (ttlMs) => store.session(ttlMs),
    compact: (revision) => store.compact(revision),
    [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
  };
}

/** Waits for the session of a killed daemon to expire. */
async function claim(store: Store, { id }: StoreSession): Promise<number> {
  for (const deadline = deadlineIn(2 * TTL_MS); !hasPassed(deadline);) {
    try {
      return await store.commit({
        compares: [{ key: KEY, modRevision: null }],
        writes: [{ op: 'put', key: KEY, value: new Uint8Array(), lease: id }],
      });
    } catch (error) {
      if (!isKeyspanError(error, 'StoreConflict')) throw error;
      await pause(LIMITS.store_retry_ms);
    }
  }
  throw new KeyspanError('KeyspanRefused', 'Another daemon is using this installation in etcd.');
}
