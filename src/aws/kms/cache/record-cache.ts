import { assert } from '../../../core/assert.js';
import type { Clock } from '../../../core/clock.js';
import type { Call } from '../../../core/call.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { completionPart, type CompletionResult } from '../../../core/completion.js';
import { within, type Deadline } from '../../../core/deadline.js';
import { isKeyspanError } from '../../../core/errors.js';
import {
  isKmsKeyId,
  isMultiRegionKeyId,
  type KeyStoreId,
  type KmsKeyId,
  type MaterialId,
} from '../../../core/ids.js';
import { ReadWriteLock } from '../../../core/tasks/read-write-lock.js';
import { Quotas } from '../../../store/quotas.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { currentRevision } from '../../../store/revision.js';
import { WatchCache } from '../../../store/watch-cache.js';
import type { Entry, Store } from '../../../store/store.js';
import type { ConsistencyDelay } from './consistency-delay.js';
import { GrantReader } from '../grants/grant-index.js';
import type { StoredKeyStore } from '../records/key-store-records.js';
import {
  decodeRecord,
  isPendingDeletion,
  keyAt,
  materialScope,
  type StoredAlias,
  type StoredRecord,
  type StoredKey,
  type StoredMaterial,
} from '../records/records.js';
import { inForce, recordChange } from './delayed-records.js';
import { RecordIndex, type Cached } from './record-index.js';

/** Aliases and grants depend on a key, but their commits do not rewrite its record. */
const ATTACHMENT = /^kms\/(?:alias|grant)\//;

/** One page of a sorted list. */
export interface PageRequest {
  /** the last name of the previous page */
  readonly after: string | undefined;
  readonly limit: number;
}

/**
 * KMS's records in the store. Reads are synchronous, from a cache that watches the store. Writes
 * are commits.
 */
export class RecordCache implements AsyncDisposable {
  readonly #store: Store;
  readonly #cache: WatchCache<StoredRecord>;
  readonly #index: RecordIndex;
  readonly #clock: Clock;
  readonly #delay: ConsistencyDelay<Entry> | undefined;
  readonly #attachments = new ReadWriteLock();
  readonly grants: GrantReader;
  /** called once the cache shows a change to a key store; it must not throw */
  onKeyStoreChange: (() => void) | undefined;
  /** limits the number of keys, aliases and grants */
  readonly quotas: Quotas;

  private constructor(
    store: Store,
    clock: Clock,
    cache: WatchCache<StoredRecord>,
    index: RecordIndex,
    delay: ConsistencyDelay<Entry> | undefined,
  ) {
    this.#store = store;
    this.#clock = clock;
    this.#delay = delay;
    this.#cache = cache;
    this.#index = index;
    this.quotas = new Quotas(store, KEYSPACE.kmsQuotas, (revision) => cache.waitFor(revision));
    this.grants = new GrantReader(
      index.grants,
      (path) => this.#getRecord(path, 'grant'),
      (prefix, page) =>
        this.#page(prefix, page).flatMap((record) => (record.kind === 'grant' ? [record] : [])),
    );
  }

  /**
   * @param delay delays changes to policies and aliases
   * @throws StoreClosed, StoreFailed
   */
  static async open(
    store: Store,
    clock: Clock,
    delay?: ConsistencyDelay<Entry>,
  ): Promise<RecordCache> {
    const index = new RecordIndex();
    const opened: { snapshot?: WatchCache<StoredRecord>; records?: RecordCache } = {};
    opened.snapshot = await WatchCache.open(store, KEYSPACE.kms, decodeRecord, {
      onEntry: (entry) => {
        index.put(entry);
        if (delay) recordChange(delay, entry, { isFirst: !opened.snapshot });
      },
      onChange: (paths) => {
        for (const path of paths) {
          if (!opened.snapshot || !isDeleted(opened.snapshot, path)) continue;
          index.remove(path);
          if (delay?.current(path)) delay.change(path, undefined);
        }
        const listener = opened.records?.onKeyStoreChange;
        if (listener && paths.some((path) => path.startsWith(KEYSPACE.allKmsKeyStores))) listener();
      },
    });
    return (opened.records = new RecordCache(store, clock, opened.snapshot, index, delay));
  }

  /** the store's revision that reads see */
  get revision(): number {
    return this.#cache.readRevision();
  }

  /** Finds a key that exists at the current simulated time. */
  key(account: string, region: string, id: KmsKeyId): StoredKey | undefined {
    return this.#present(this.storedKey(account, region, id));
  }

  /** Like `key`, but includes keys that are past their deletion date and not yet removed. */
  storedKey(account: string, region: string, id: KmsKeyId): StoredKey | undefined {
    const place = this.#index.place(id, region);
    const record =
      place?.account === account
        ? this.#cached(place.key, place.path, 'key')
        : this.#getRecord(KEYSPACE.kmsKey(account, region, id), 'key');
    return record && this.#delay ? inForce(record, this.#delay) : record;
  }

  alias(account: string, region: string, name: string): StoredAlias | undefined {
    return this.#getRecord(KEYSPACE.kmsAlias(account, region, name), 'alias');
  }

  /** The alias version that is in effect. */
  effectiveAlias(account: string, region: string, name: string): StoredAlias | undefined {
    const path = KEYSPACE.kmsAlias(account, region, name);
    if (!this.#delay?.isPending(path)) return this.#getRecord(path, 'alias');
    const entry = this.#delay.inForce(path);
    const record = entry && decodeRecord(entry);
    return record?.kind === 'alias' ? record : undefined;
  }

  findAliasTarget(alias: StoredAlias): StoredKey | undefined {
    const record = this.#getRecord(alias.targetPath, 'key');
    return this.#present(record && this.#delay ? inForce(record, this.#delay) : record);
  }

  /**
   * Returns the key as of the current simulated time. This runs for every request, so a key with no
   * deletion or expiry date costs only one comparison.
   */
  #present(key: StoredKey | undefined): StoredKey | undefined {
    if (key === undefined || key.trueUntilMs === Infinity) return key;
    const present = keyAt(key, this.#clock.simulated());
    return present?.keyStore === undefined ? present : this.#inKeyStore(present);
  }

  /** A key is unavailable while its key store is not connected, unless its deletion is pending. */
  #inKeyStore(key: StoredKey): StoredKey {
    const store = this.#getRecord(key.keyStorePath, 'key-store');
    if (store?.connection === 'CONNECTED' || isPendingDeletion(key)) return key;
    return { ...key, transition: 'Unavailable' };
  }

  /** A custom key store. */
  keyStore(account: string, region: string, id: KeyStoreId): StoredKeyStore | undefined {
    return this.#getRecord(KEYSPACE.kmsKeyStore(account, region, id), 'key-store');
  }

  /** The custom key stores of an account in a region, or all. */
  keyStores(place?: { readonly account: string; readonly region: string }): StoredKeyStore[] {
    const prefix = place
      ? KEYSPACE.kmsKeyStores(place.account, place.region)
      : KEYSPACE.allKmsKeyStores;
    return this.#cache
      .entries(prefix)
      .flatMap(({ value }) => (value.kind === 'key-store' ? [value] : []));
  }

  material(key: StoredKey, id: MaterialId): StoredMaterial | undefined {
    const place = id === key.currentMaterial ? this.#index.place(key.id, key.region) : undefined;
    if (place) return this.#cached(place.material, key.materialPath, 'material');
    const path = KEYSPACE.kmsMaterial(key.account, materialScope(key), key.id, id);
    return this.#getRecord(path, 'material');
  }

  /** All materials of a key, oldest first. */
  materials(key: StoredKey): StoredMaterial[] {
    const prefix = KEYSPACE.kmsMaterials(key.account, materialScope(key), key.id);
    return this.#cache
      .entries(prefix)
      .flatMap(({ value }) => (value.kind === 'material' ? [value] : []))
      .sort((a, b) => a.createdAt - b.createdAt || (a.id < b.id ? -1 : 1));
  }

  keys(account: string, region: string, page: PageRequest): StoredKey[] {
    const keys: StoredKey[] = [];
    // skips keys past their deletion date, and fills the page with later ones
    for (let { after } = page; keys.length < page.limit;) {
      const limit = page.limit - keys.length;
      const found = this.#page(KEYSPACE.kmsKeys(account, region), { after, limit });
      for (const record of found) {
        if (record.kind !== 'key') continue;
        after = record.id;
        if (this.#present(record)) keys.push(record);
      }
      if (found.length < limit) break;
    }
    return keys;
  }

  /** The keys of all accounts and regions as of the current simulated time, sorted by path. */
  allKeys(): StoredKey[] {
    return this.#cache
      .entries(`${KEYSPACE.kms}key/`)
      .flatMap(({ value }) => (value.kind === 'key' && this.#present(value)) || []);
  }

  /** The materials of all keys. */
  allMaterials(): StoredMaterial[] {
    return this.#cache
      .entries(`${KEYSPACE.kms}material/`)
      .map(({ value }) => value)
      .filter((record) => record.kind === 'material');
  }

  aliases(account: string, region: string, page: PageRequest): StoredAlias[] {
    return this.#page(KEYSPACE.kmsAliases(account, region), page).flatMap((record) =>
      record.kind === 'alias' ? [record] : [],
    );
  }

  /** The aliases of a key, sorted by name. */
  findAliases(key: StoredKey): StoredAlias[] {
    return this.#index.aliasPaths(key).flatMap((path) => {
      const record = this.#cache.get(path)?.value;
      return record?.kind === 'alias' && record.targetPath === key.path ? [record] : [];
    });
  }

  findFreeId(digest: string): KmsKeyId | undefined {
    return this.#index.freeIds.get(digest);
  }

  /** Whether a text is in the form of AWS's key ids, or is the free id of a seeded key. */
  isKeyId(text: string): text is KmsKeyId {
    return isKmsKeyId(text) || this.#index.hasKeyWithId(text as KmsKeyId);
  }

  /** The account of a key id, for ciphertexts, which do not name their account. */
  findKeyAccount(id: KmsKeyId): string | undefined {
    return this.#index.findAccount(id);
  }

  /** The regions in which an account has or had keys. It is too slow for successful requests. */
  listRegions(account: string): string[] {
    return this.#index.listRegions(account);
  }

  /**
   * Whether a key with this id exists or existed somewhere that rules out this one: in another
   * account or, unless it is a multi-Region key, in another region.
   */
  isElsewhere({ account, region, id }: Pick<StoredKey, 'account' | 'region' | 'id'>): boolean {
    const owner = this.#index.findAccount(id);
    if (owner === undefined) return false;
    return owner !== account || !(isMultiRegionKeyId(id) || this.#index.place(id, region));
  }

  /** Includes keys that are past their deletion date and not yet removed. */
  hasKeyInAnyRegion(id: KmsKeyId): boolean {
    return this.#index.hasKeyWithId(id);
  }

  keyCount(account: string, region: string): number {
    return this.#index.keyCount(account, region);
  }

  /** Whether a custom key store has keys. Reads the store directly, not the cache. */
  async hasKeysIn(store: KeyStoreId): Promise<boolean> {
    const { entries } = await this.#store.range(KEYSPACE.kmsKeyStoreKeys(store), { limit: 1 });
    return entries.length > 0;
  }

  /** Whether `keyCount` includes the key at `path`. */
  hasKey(path: string): boolean {
    return this.#index.hasKey(path);
  }

  /**
   * @returns the revision to pass to `waitFor`
   * @throws the errors of `Store.commit`
   */
  async commit(part: CommitPart): Promise<number> {
    return this.#store.commit(part);
  }

  /**
   * Commits a request's change, and waits until later requests can see it.
   * @param kept the result to store in case the request is retried
   * @throws the errors of `Store.commit`
   */
  async change(call: Call, part: CommitPart, kept?: CompletionResult): Promise<void> {
    const commit = (): Promise<number> =>
      this.#store.commit(joinParts(part, completionPart(call, kept)));
    const isAttachment = part.writes.some(({ key }) => ATTACHMENT.test(key));
    const revision = await (isAttachment ? this.#attachments.shared(commit) : commit());
    await this.waitFor(revision, call.deadline);
  }

  /** Lets changes of aliases and grants wait while `work` runs. */
  holdAttachments<T>(work: () => Promise<T>): Promise<T> {
    return this.#attachments.exclusive(work);
  }

  /** Makes delayed changes to policies and aliases take effect now. */
  settle(): void {
    this.#delay?.settle();
  }

  /** Does that only for one key and its aliases. */
  settleKey({ account, region, id }: Pick<StoredKey, 'account' | 'region' | 'id'>): void {
    const key = this.#delay && this.storedKey(account, region, id);
    if (key) this.#delay?.settle([key.path, ...this.#index.aliasPaths(key)]);
  }

  /** Waits until reads include a commit. */
  async waitFor(revision: number, deadline: Deadline): Promise<void> {
    await within(this.#cache.waitFor(revision), deadline, 'waiting until the change is visible');
  }

  /** Waits until reads include everything that is in the store now. */
  async catchUp(deadline: Deadline): Promise<void> {
    await this.waitFor(await currentRevision(this.#store), deadline);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cache[Symbol.asyncDispose]();
  }

  /**
   * Like `#getRecord`, but memoized for one revision, because a lookup among tens of thousands of
   * paths costs more than most other steps of a request.
   */
  #cached<K extends StoredRecord['kind']>(
    found: Cached<Extract<StoredRecord, { kind: K }>>,
    path: string,
    kind: K,
  ): Extract<StoredRecord, { kind: K }> | undefined {
    const revision = this.#cache.readRevision();
    if (found.revision !== revision) {
      found.record = this.#getRecord(path, kind);
      found.revision = revision;
    }
    return found.record;
  }

  #getRecord<K extends StoredRecord['kind']>(
    path: string,
    kind: K,
  ): Extract<StoredRecord, { kind: K }> | undefined {
    const record = this.#cache.get(path)?.value;
    if (!record) return undefined;
    assert(record.kind === kind, `the path belongs to a ${kind}`);
    return record as Extract<StoredRecord, { kind: K }>;
  }

  #page(prefix: string, { after, limit }: PageRequest): StoredRecord[] {
    const options = after === undefined ? { limit } : { limit, after: prefix + after };
    return this.#cache.entries(prefix, options).map(({ value }) => value);
  }
}

/** Whether a path was deleted. An unreadable entry still exists. */
function isDeleted(cache: WatchCache<StoredRecord>, path: string): boolean {
  try {
    return cache.get(path) === undefined;
  } catch (error) {
    if (isKeyspanError(error)) return false;
    throw error;
  }
}
