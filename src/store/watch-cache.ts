import { pause } from '../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../core/errors.js';
import { hasCode } from '../core/errors/retryable.js';
import { LIMITS } from '../core/limits.js';
import { retry } from '../core/tasks/retry.js';
import { SortedKeys } from './key-order.js';
import type { Entry, Range, StoreReader, Watch, WatchBatch, WatchEvent } from './store.js';

/** A decoded entry. */
export interface WatchCacheEntry<T> {
  readonly key: string;
  readonly value: T;
  readonly modRevision: number;
}

export interface WatchCacheOptions {
  /**
   * Called with the keys that were put or deleted, once the cache shows the change. Not called for
   * the entries that `open` reads. It must not throw.
   */
  readonly onChange?: (keys: readonly string[]) => void;
  /** Called with each entry before the cache shows it. It must not throw. */
  readonly onEntry?: ((entry: Entry) => void) | undefined;
}

/**
 * An entry whose value cannot be decoded is kept with its error, which is thrown when it is read.
 */
type Parsed<T> =
  | { readonly value: T; readonly modRevision: number; readonly error: undefined }
  | { readonly value: undefined; readonly modRevision: number; readonly error: KeyspanError };

/**
 * An entry in the cache. It is decoded on first read, since most entries under a large prefix are
 * rarely read.
 */
class CachedEntry<T> {
  readonly modRevision: number;
  /** undefined after decoding */
  #undecoded: Entry | undefined;
  #parsed: Parsed<T> | undefined;

  constructor(entry: Entry) {
    this.modRevision = entry.modRevision;
    this.#undecoded = entry;
  }

  read(decode: (entry: Entry) => T): Parsed<T> {
    this.#parsed ??= parse(this.#undecoded as Entry, decode);
    this.#undecoded = undefined;
    return this.#parsed;
  }
}

function parse<T>(entry: Entry, decode: (entry: Entry) => T): Parsed<T> {
  const { modRevision } = entry;
  try {
    return { value: decode(entry), modRevision, error: undefined };
  } catch (cause) {
    const error = isKeyspanError(cause)
      ? cause
      : new KeyspanError('StoreCorrupt', 'A stored value cannot be read.', { cause });
    return { value: undefined, modRevision, error };
  }
}

/** All open caches of each store. */
const opened = new WeakMap<StoreReader, Set<WatchCache<unknown>>>();

/**
 * Waits until every cache of a store has reached a revision.
 * @throws the errors of `WatchCache.waitFor`
 */
export async function waitForAllCaches(store: StoreReader, revision: number): Promise<void> {
  const all = opened.get(store) ?? new Set();
  const wait = async (cache: WatchCache<unknown>): Promise<void> => {
    try {
      await cache.waitFor(revision);
    } catch (error) {
      // ignore a cache that was disposed in the meantime, along with its owner
      if (all.has(cache)) throw error;
    }
  };
  await Promise.all([...all].map(wait));
}

interface Waiter {
  readonly revision: number;
  readonly resolve: () => void;
  readonly reject: (error: KeyspanError) => void;
}

function toError(error: unknown): KeyspanError {
  if (isKeyspanError(error)) return error;
  return new KeyspanError('StoreFailed', 'The watch on the store failed.', { cause: error });
}

/** The result of reading a prefix. Its pages may come from different revisions. */
class Image<T> {
  readonly keys = new SortedKeys();
  readonly entries = new Map<string, CachedEntry<T>>();
  /** the revision up to which all changes are included */
  revision = 0;
  /** the revision of the last page; the image is inconsistent until `revision` reaches it */
  consistentFrom = 0;
}

/**
 * A decoded copy of all entries under a prefix, kept current by a watch. Reading it costs no I/O.
 * When the watch fails, every read throws until the prefix has been read again, because a copy that
 * may be stale must not authorize anything.
 */
export class WatchCache<T> implements AsyncDisposable {
  readonly #store: StoreReader;
  readonly #prefix: string;
  readonly #decode: (entry: Entry) => T;
  readonly #onChange: ((keys: readonly string[]) => void) | undefined;
  readonly #onEntry: ((entry: Entry) => void) | undefined;
  readonly #lost = new AbortController();
  readonly #disposed = new AbortController();
  #image = new Image<T>();
  #changes = 0;
  #waiters: Waiter[] = [];
  /** why the cache cannot be read at the moment */
  #failure: KeyspanError | undefined = new KeyspanError(
    'StoreCompacted',
    'The cache has not been loaded yet.',
  );
  #following: Promise<void> = Promise.resolve();

  private constructor(
    store: StoreReader,
    prefix: string,
    decode: (entry: Entry) => T,
    options: WatchCacheOptions,
  ) {
    this.#store = store;
    this.#prefix = prefix;
    this.#decode = decode;
    this.#onChange = options.onChange;
    this.#onEntry = options.onEntry;
  }

  /**
   * Reads the prefix and follows its changes until disposed.
   * @throws StoreClosed, StoreFailed
   */
  static async open<T>(
    store: StoreReader,
    prefix: string,
    decode: (entry: Entry) => T,
    options: WatchCacheOptions = {},
  ): Promise<WatchCache<T>> {
    const cache = new WatchCache(store, prefix, decode, options);
    const watch = await cache.#loadFirst();
    cache.#following = cache.#follow(watch);
    await cache.waitFor(cache.#image.consistentFrom);
    const all = opened.get(store) ?? new Set();
    opened.set(store, all.add(cache));
    return cache;
  }

  /**
   * Aborted when the store is permanently closed or the cache is disposed. Reads and `waitFor` then
   * throw its error.
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** grows whenever entries change; unlike `revision`, it ignores commits outside the prefix */
  get changes(): number {
    return this.#changes;
  }

  /** the revision up to which the cache shows every change */
  get revision(): number {
    return this.#image.revision;
  }

  /**
   * The revision that reads currently see.
   * @throws the watch's error while it is broken, like `get`
   */
  readRevision(): number {
    if (this.#failure) throw this.#failure;
    return this.#image.revision;
  }

  /** @throws StoreCorrupt when the value cannot be decoded; the watch's error while it is broken */
  get(key: string): Omit<WatchCacheEntry<T>, 'key'> | undefined {
    if (this.#failure) throw this.#failure;
    const parsed = this.#image.entries.get(key)?.read(this.#decode);
    if (parsed?.error) throw parsed.error;
    return parsed;
  }

  /**
   * Entries in key order, optionally under a longer prefix; `after` and `limit` select a page.
   * @throws the errors of `get`
   */
  entries(
    prefix: string = this.#prefix,
    options: { after?: string; limit?: number } = {},
  ): WatchCacheEntry<T>[] {
    if (this.#failure) throw this.#failure;
    const { after, limit = Infinity } = options;
    const found: WatchCacheEntry<T>[] = [];
    for (const key of this.#image.keys.select(prefix, { after, limit })) {
      const parsed = this.get(key);
      if (parsed) found.push({ key, value: parsed.value, modRevision: parsed.modRevision });
    }
    return found;
  }

  /**
   * Resolves when the cache shows every change up to `revision`. A writer waits for this before it
   * acknowledges a change.
   * @throws the store's error if it is permanently closed
   */
  async waitFor(revision: number): Promise<void> {
    if (!this.#failure && this.#image.revision >= revision) return;
    if (this.#failure && this.#lost.signal.aborted) throw this.#failure;
    await new Promise<void>((resolve, reject) => {
      this.#waiters.push({ revision, resolve, reject });
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed.abort();
    opened.get(this.#store)?.delete(this);
    this.#lose(new KeyspanError('StoreClosed', 'The cache is closed.'));
    await this.#following;
  }

  /** Reads the whole prefix and opens a watch from there. */
  async #load(): Promise<Watch> {
    const image = new Image<T>();
    const first = await this.#store.range(this.#prefix);
    image.revision = first.revision;
    const watch = await this.#store.watch(this.#prefix, first.revision);
    try {
      await this.#collect(image, first);
    } catch (error) {
      await watch[Symbol.asyncDispose]();
      throw error;
    }
    this.#image = image;
    this.#changes += 1;
    this.#settle();
    return watch;
  }

  /** Adds `first` and all following pages to the image. */
  async #collect(image: Image<T>, first: Range): Promise<void> {
    for (let page = first; ;) {
      for (const entry of page.entries) {
        image.keys.add(entry.key);
        image.entries.set(entry.key, this.#cache(entry));
      }
      image.consistentFrom = page.revision;
      const last = page.entries.at(-1);
      if (!page.more || !last) return;
      page = await this.#store.range(this.#prefix, { after: last.key });
    }
  }

  /** Retries if a compaction happens between reading and watching. */
  #loadFirst(): Promise<Watch> {
    const attempts = LIMITS.commit_attempts_max;
    return retry(() => this.#load(), { when: hasCode('StoreCompacted'), attempts });
  }

  #cache(entry: Entry): CachedEntry<T> {
    this.#onEntry?.(entry);
    return new CachedEntry(entry);
  }

  async #follow(first: Watch): Promise<void> {
    let watch: Watch | undefined = first;
    for (;;) {
      try {
        watch ??= await this.#reload();
        await this.#consume(watch);
        return;
      } catch (error) {
        watch = undefined;
        if (this.#disposed.signal.aborted) return;
        this.#failure = toError(error);
        if (this.#failure.code === 'StoreClosed') {
          this.#lose(this.#failure);
          return;
        }
        const isCompacted = this.#failure.code === 'StoreCompacted';
        if (!isCompacted) await pause(LIMITS.store_retry_ms, this.#disposed.signal);
      }
    }
  }

  async #consume(watch: Watch): Promise<void> {
    const end = (): void => void watch[Symbol.asyncDispose]();
    if (this.#disposed.signal.aborted) end();
    this.#disposed.signal.addEventListener('abort', end, { once: true });
    try {
      for await (const batch of watch) this.#apply(batch);
    } finally {
      this.#disposed.signal.removeEventListener('abort', end);
    }
  }

  async #reload(): Promise<Watch> {
    const before = this.#image.entries;
    const watch = await this.#load();
    const after = this.#image.entries;
    const keys = [...new Set([...before.keys(), ...after.keys()])];
    this.#onChange?.(
      keys.filter((key) => before.get(key)?.modRevision !== after.get(key)?.modRevision),
    );
    return watch;
  }

  #apply(batch: WatchBatch): void {
    const { entries, keys } = this.#image;
    const changed: string[] = [];
    for (const event of batch.isComplete ? this.#findDifferences(batch) : batch.events) {
      // a later page of the initial read may already include a newer change of this key
      const cached = entries.get(event.key);
      if (cached && cached.modRevision >= batch.revision) continue;
      changed.push(event.key);
      this.#changes += 1;
      if (event.type === 'put') {
        if (!cached) keys.add(event.key);
        entries.set(event.key, this.#cache(event.entry));
      } else if (cached) {
        keys.delete(event.key);
        entries.delete(event.key);
      }
    }
    this.#image.revision = batch.revision;
    this.#settle();
    if (changed.length > 0) this.#onChange?.(changed);
  }

  #findDifferences({ events }: WatchBatch): WatchEvent[] {
    const { entries } = this.#image;
    const kept = new Set(events.map(({ key }) => key));
    const deleted = [...entries.keys()].filter((key) => !kept.has(key));
    const changed = events.filter(
      (one) => one.type === 'put' && one.entry.modRevision !== entries.get(one.key)?.modRevision,
    );
    return [...deleted.map((key) => ({ type: 'delete', key }) as const), ...changed];
  }

  /** Makes the reached revision visible to reads and waiters. */
  #settle(): void {
    const { revision, consistentFrom } = this.#image;
    if (this.#lost.signal.aborted || revision < consistentFrom) return;
    this.#failure = undefined;
    if (this.#waiters.length === 0) return;
    const ready = this.#waiters.filter((waiter) => waiter.revision <= revision);
    if (ready.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => waiter.revision > revision);
    for (const waiter of ready) waiter.resolve();
  }

  #lose(error: KeyspanError): void {
    this.#failure = error;
    this.#lost.abort(error);
    for (const waiter of this.#waiters) waiter.reject(error);
    this.#waiters = [];
  }
}
