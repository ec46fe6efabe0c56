import { joinParts, type CommitPart } from '../../core/commit.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { retryOnConflict } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { currentRevision } from '../../store/revision.js';
import type { Store } from '../../store/store.js';
import { encodeValue } from '../../store/value.js';
import { WatchCache } from '../../store/watch-cache.js';
import { Network, type Scope } from './network.js';
import { decodeResource, type Resource } from './records.js';

/** A change to a network that is in progress. No other change begins until it is disposed. */
export interface Transaction extends Disposable {
  readonly network: Network;
  /** the changes so far, for the caller's commit */
  toPart(): CommitPart;
}

/** Makes a commit fail if any network has changed since this revision of the guard was read. */
export const guardPart = (modRevision: number | null): CommitPart => ({
  compares: [{ key: KEYSPACE.networkGuard, modRevision }],
  writes: [{ op: 'put', key: KEYSPACE.networkGuard, value: encodeValue(1, {}) }],
});

/** The networks of all accounts and regions (src/cluster/vpc/DESIGN.md). */
export class Networks implements AsyncDisposable {
  readonly #store: Store;
  readonly #cache: WatchCache<Resource>;
  readonly #turns = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.changes_waiting_max,
    refusal: 'ThrottlingException',
  });

  private constructor(store: Store, cache: WatchCache<Resource>) {
    this.#store = store;
    this.#cache = cache;
  }

  static async open(store: Store): Promise<Networks> {
    return new Networks(store, await WatchCache.open(store, KEYSPACE.networks, decodeResource));
  }

  /** Returns a network with every change that was acknowledged before. Use it without awaiting. */
  async read(scope: Scope): Promise<Network> {
    const caughtUp = this.#cache.waitFor(await currentRevision(this.#store));
    await within(caughtUp, deadlineIn(LIMITS.request_timeout_ms), 'reading the network');
    return new Network(scope, this.#cache, this.#store.id);
  }

  /** Applies the changes that `work` makes in one commit. It may be called again. */
  change<T>(scope: Scope, work: (network: Network) => T): Promise<T> {
    return retryOnConflict(async () => {
      using transaction = await this.begin(scope);
      const result = work(transaction.network);
      await this.#store.commit(transaction.toPart());
      return result;
    });
  }

  /** Begins a change that the caller commits together with records of its own. */
  async begin(scope: Scope): Promise<Transaction> {
    const end = await this.#waitForTurn();
    try {
      const guard = await this.#store.get(KEYSPACE.networkGuard);
      const network = await this.read(scope);
      const toPart = (): CommitPart => {
        const part = network.toPart();
        return part.writes.length === 0
          ? part
          : joinParts(guardPart(guard?.modRevision ?? null), part);
      };
      return { network, toPart, [Symbol.dispose]: end };
    } catch (error) {
      end();
      throw error;
    }
  }

  /** @returns the function that ends the turn */
  #waitForTurn(): Promise<() => void> {
    return new Promise((begin, refuse) => {
      this.#turns.run(() => new Promise<void>((end) => begin(end))).catch(refuse);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cache[Symbol.asyncDispose]();
  }
}
