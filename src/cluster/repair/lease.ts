import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store, StoreSession } from '../../store/store.js';

/**
 * The daemon that holds this lease repairs the cluster and runs its jobs (src/cluster/DESIGN.md,
 * "Repair").
 */
export class Lease implements AsyncDisposable {
  readonly #store: Store;
  readonly #key: string;
  #session: StoreSession | undefined;
  #taking: Promise<boolean> | undefined;

  constructor(store: Store, cluster: ClusterId) {
    this.#store = store;
    this.#key = KEYSPACE.lease(cluster);
  }

  /** Acquires the lease if it is free. Returns whether this daemon holds it. */
  async hold(): Promise<boolean> {
    if (this.#session && !this.#session.lost.aborted) return true;
    // concurrent callers in this daemon share one attempt
    this.#taking ??= this.#take().finally(() => (this.#taking = undefined));
    return await this.#taking;
  }

  async #take(): Promise<boolean> {
    const session = await this.#store.session(LIMITS.store_session_ttl_ms);
    try {
      await this.#store.commit({
        compares: [{ key: this.#key, modRevision: null }],
        writes: [{ op: 'put', key: this.#key, value: Buffer.from(session.id), lease: session.id }],
      });
      this.#session = session;
      return true;
    } catch (error) {
      await session[Symbol.asyncDispose]();
      if (isKeyspanError(error, 'StoreConflict')) return false;
      throw error instanceof Error ? error : new KeyspanError('StoreFailed');
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#session?.[Symbol.asyncDispose]();
    this.#session = undefined;
  }
}
