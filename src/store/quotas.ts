import type { CommitPart } from '../core/commit.js';
import { isKeyspanError, type KeyspanError } from '../core/errors.js';
import { changeValue } from './change.js';
import { currentRevision } from './revision.js';
import type { Store } from './store.js';
import { encodeValue } from './value.js';

/** An item that a commit is about to add, of a kind whose number is limited. */
export interface QuotaItem {
  /** which items count together, for example the aliases of one key */
  readonly kind: string;
  /** the store key of the new item */
  readonly path: string;
  readonly max: number;
  /** the number of items that the cache shows */
  readonly count: () => number;
  /** whether `count` includes the item with this store key */
  readonly isCounted: (path: string) => boolean;
  /** the error when the quota is exceeded */
  readonly exceeded: () => KeyspanError;
}

const VERSION = 1;

/**
 * Enforces quotas on store entries under concurrent commits. Only the daemon that owns a designated
 * entry may add items: every commit that adds one compares that entry's revision. The owner has
 * read everything that was added before it took over, and knows what its own commits are about to
 * add, so its commits need not wait for one another.
 */
export class Quotas {
  readonly #store: Store;
  readonly #key: string;
  readonly #waitFor: (revision: number) => Promise<unknown>;
  /** items of pending commits, by kind */
  readonly #pending = new Map<string, Set<QuotaItem>>();
  /** the revision at which this daemon took ownership */
  #owned: Promise<number> | undefined;

  /**
   * @param key the entry whose owner may add items
   * @param waitFor waits until the cache has reached a revision
   */
  constructor(store: Store, key: string, waitFor: (revision: number) => Promise<unknown>) {
    this.#store = store;
    this.#key = key;
    this.#waitFor = waitFor;
  }

  /**
   * Returns the compare for a commit that adds an item. By the time it resolves, the cache includes
   * what other daemons added.
   */
  async guard(): Promise<CommitPart> {
    this.#owned ??= this.#takeOwnership();
    const modRevision = await this.#owned;
    return { compares: [{ key: this.#key, modRevision }], writes: [] };
  }

  /** Rechecks ownership after a conflict, because another daemon may have taken over. */
  async refresh(): Promise<void> {
    const owned = this.#owned;
    const [entry, own] = await Promise.all([this.#store.get(this.#key), owned]);
    if (entry?.modRevision !== own && this.#owned === owned) this.#owned = undefined;
  }

  /**
   * Runs a commit that adds one item.
   * @param commit resolves once the cache shows the item
   * @throws `item.exceeded()`, and whatever `commit` throws
   */
  async add<T>(item: QuotaItem, commit: (guard: CommitPart) => Promise<T>): Promise<T> {
    const guard = await this.guard();
    const pending = this.#pending.get(item.kind) ?? new Set();
    if (item.count() + pending.size >= item.max) requireQuota(item, pending);
    pending.add(item);
    this.#pending.set(item.kind, pending);
    const settled = (): void => {
      pending.delete(item);
      if (pending.size === 0 && this.#pending.get(item.kind) === pending)
        this.#pending.delete(item.kind);
    };
    try {
      const added = await commit(guard);
      settled();
      return added;
    } catch (error) {
      if (isKeyspanError(error, 'StoreConflict')) {
        settled();
        await this.refresh();
      } else {
        // the commit may have succeeded without being visible yet
        void this.#synchronize().then(settled, settled);
      }
      throw error;
    }
  }

  async #synchronize(): Promise<void> {
    await this.#waitFor(await currentRevision(this.#store));
  }

  async #takeOwnership(): Promise<number> {
    try {
      const value = encodeValue(VERSION, {});
      const revision = await changeValue(this.#store, this.#key, () => value);
      await this.#waitFor(revision);
      return revision;
    } catch (error) {
      this.#owned = undefined;
      throw error;
    }
  }
}

/**
 * Checks that the quota allows one more item. Pending items with the same store key count once.
 * @param pending the items of pending commits
 * @throws `item.exceeded()`
 */
export function requireQuota(item: QuotaItem, pending: Iterable<QuotaItem> = []): void {
  const paths = new Set([item, ...pending].map(({ path }) => path));
  const added = [...paths].filter((path) => !item.isCounted(path)).length;
  if (item.count() + added > item.max) throw item.exceeded();
}
