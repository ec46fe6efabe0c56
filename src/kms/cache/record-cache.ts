import { assert } from '../../core/assert.js';
import type { Clock } from '../../core/clock.js';
import type { Call } from '../../core/call.js';
import { joinParts, type CommitPart } from '../../core/commit.js';
import { completionPart, type CompletionResult } from '../../core/completion.js';
import { within, type Deadline } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import {
  isMultiRegionKeyId,
  type KeyStoreId,
  type KmsKeyId,
  type MaterialId,
} from '../../core/ids.js';
import { Quotas } from '../../store/quotas.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { WatchCache } from '../../store/watch-cache.js';
import type { Entry, Store } from '../../store/store.js';
import type { ConsistencyDelay } from './consistency-delay.js';
import { GrantReader, GrantIndex } from '../grants/grant-index.js';
import type { StoredKeyStore } from '../records/key-store-records.js';
import {
  decodeRecord,
  isPendingDeletion,
  isReplica,
  keyAt,
  materialScope,
  type StoredAlias,
  type StoredRecord,
  type StoredKey,
  type StoredMaterial,
} from '../records/records.js';

/** One page of a sorted list. */
export interface PageRequest {
  /** the last name of the previous page */
  readonly after: string | undefined;
  readonly limit: number;
}

/** A lookup result, valid for one revision of the cache. */
interface Cached<T> {
  revision: number;
  record: T | undefined;
}

interface KeyLocation {
  readonly account: string;
  readonly region: string;
  /** the same multi-Region key in another region */
  readonly next: KeyLocation | undefined;
  readonly path: string;
  readonly key: Cached<StoredKey>;
  readonly material: Cached<StoredMaterial>;
}

const emptyCache = <T>(): Cached<T> => ({ revision: -1, record: undefined });

/** An indexed key or alias. */
type Indexed =
  | { readonly kind: 'key'; readonly place: string }
  | { readonly kind: 'alias'; readonly targetPath: string };

const GRANTS = 'kms/grant/';

/**
 * Indexes for lookups that the store's key order does not support. They may contain deleted values.
 */
class RecordIndex {
  readonly #locations = new Map<KmsKeyId, KeyLocation>();
  readonly #keysByRegion = new Map<string, Set<string>>();
  readonly #aliasesByKey = new Map<string, Set<string>>();
  readonly #entries = new Map<string, Indexed>();
  readonly grants = new GrantIndex();

  put(entry: Entry): void {
    const { key: path } = entry;
    const [, kind, account = '', region = '', id = ''] = path.split('/');
    // most values are materials, which are not indexed
    if (kind === 'material') return;
    if (kind === 'grant') return this.grants.put(entry);
    this.remove(path);
    if (kind === 'key') {
      const place = `${account}/${region}`;
      this.#entries.set(path, { kind, place });
      this.#putKey(id as KmsKeyId, account, region, path);
      addTo(this.#keysByRegion, place, path);
    } else if (kind === 'alias') {
      this.#putAlias(entry);
    }
  }

  #putKey(id: KmsKeyId, account: string, region: string, path: string): void {
    if (this.place(id, region)) return;
    const next = this.#locations.get(id);
    const [key, material] = [emptyCache<StoredKey>(), emptyCache<StoredMaterial>()];
    // no object spread: every request reads these objects
    this.#locations.set(id, { account, region, path, next, key, material });
  }

  /** Indexes an alias by its target. An unreadable alias is skipped. */
  #putAlias(entry: Entry): void {
    try {
      const record = decodeRecord(entry);
      if (record.kind !== 'alias') return;
      this.#entries.set(entry.key, { kind: 'alias', targetPath: record.targetPath });
      addTo(this.#aliasesByKey, record.targetPath, entry.key);
    } catch (error) {
      if (!isKeyspanError(error)) throw error;
    }
  }

  remove(path: string): void {
    if (path.startsWith(GRANTS)) return this.grants.remove(path);
    const record = this.#entries.get(path);
    if (!record) return;
    this.#entries.delete(path);
    if (record.kind === 'key') this.#keysByRegion.get(record.place)?.delete(path);
    else removeFrom(this.#aliasesByKey, record.targetPath, path);
  }

  /** The location of the existing or deleted key with this id in a region. */
  place(id: KmsKeyId, region: string): KeyLocation | undefined {
    let place = this.#locations.get(id);
    while (place && place.region !== region) place = place.next;
    return place;
  }

  /**
   * The account of the existing or deleted keys with this id. An id belongs to one account forever.
   */
  findAccount(id: KmsKeyId): string | undefined {
    return this.#locations.get(id)?.account;
  }

  keyCount(account: string, region: string): number {
    return this.#keysByRegion.get(`${account}/${region}`)?.size ?? 0;
  }

  hasKey(path: string): boolean {
    return this.#entries.has(path);
  }

  aliasPaths(key: StoredKey): string[] {
    return [...(this.#aliasesByKey.get(key.path) ?? [])].sort();
  }
}

function addTo(sets: Map<string, Set<string>>, name: string, member: string): void {
  const set = sets.get(name);
  if (set) set.add(member);
  else sets.set(name, new Set([member]));
}

function removeFrom(sets: Map<string, Set<string>>, name: string, member: string): void {
  const set = sets.get(name);
  set?.delete(member);
  if (set?.size === 0) sets.delete(name);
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
  readonly grants: GrantReader;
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
    const opened: { snapshot?: WatchCache<StoredRecord> } = {};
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
      },
    });
    return new RecordCache(store, clock, opened.snapshot, index, delay);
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

  /** The account of a key id, for ciphertexts, which do not name their account. */
  findKeyAccount(id: KmsKeyId): string | undefined {
    return this.#index.findAccount(id);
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
    const revision = await this.#store.commit(joinParts(part, completionPart(call, kept)));
    await this.waitFor(revision, call.deadline);
  }

  /** Makes delayed changes to policies and aliases take effect now. */
  settle(): void {
    this.#delay?.settle();
  }

  /** Waits until reads include a commit. */
  async waitFor(revision: number, deadline: Deadline): Promise<void> {
    await within(this.#cache.waitFor(revision), deadline, 'waiting until the change is visible');
  }

  /** Waits until reads include everything that is in the store now. */
  async catchUp(deadline: Deadline): Promise<void> {
    const { revision } = await this.#store.range(KEYSPACE.kms, { limit: 1 });
    await this.waitFor(revision, deadline);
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

const AWS_ALIAS = /^kms\/alias\/[^/]+\/[^/]+\/alias\/aws\//;

/** Delays changes to policies and aliases. Other kinds of records take effect immediately. */
function recordChange(
  delay: ConsistencyDelay<Entry>,
  entry: Entry,
  { isFirst }: { readonly isFirst: boolean },
): void {
  if (!/^kms\/(key|alias)\//.test(entry.key)) return;
  // aliases of AWS managed keys appear on their first use, without a delay
  if (isFirst || AWS_ALIAS.test(entry.key)) delay.setInitial(entry.key, entry);
  else if (delay.current(entry.key)?.modRevision !== entry.modRevision) {
    delay.change(entry.key, entry);
  }
}

/**
 * Returns the key with the policy that is currently in effect. A new key's policy takes effect
 * immediately. During the delay, a new replica shows as Creating, and a key that becomes or stops
 * being the primary shows as Updating.
 */
function inForce(key: StoredKey, delay: ConsistencyDelay<Entry>): StoredKey {
  if (!delay.isPending(key.path)) return key;
  const entry = delay.inForce(key.path);
  if (!entry) return isReplica(key) ? { ...key, transition: 'Creating' } : key;
  const former = decodeRecord(entry);
  if (former.kind !== 'key') return key;
  const transition = isReplica(former) === isReplica(key) ? undefined : 'Updating';
  if (!transition && former.policy === key.policy) return key;
  return { ...key, document: former.document, transition };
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
