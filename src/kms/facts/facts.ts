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
import { Snapshot } from '../../store/snapshot.js';
import type { Entry, Store } from '../../store/store.js';
import type { ConsistencyDelay } from './consistency.js';
import { GrantFacts, GrantIndex } from './grant-index.js';
import type { KeyStoreFact } from './key-store-records.js';
import {
  decodeFact,
  isPendingDeletion,
  isReplica,
  keyAt,
  materialPlace,
  type AliasFact,
  type Fact,
  type KeyFact,
  type MaterialFact,
} from './records.js';

/** One page of a sorted list. */
export interface PageRequest {
  /** the last name of the previous page */
  readonly after: string | undefined;
  readonly limit: number;
}

/** A lookup result, valid for one revision of the cache. */
interface Cached<T> {
  revision: number;
  fact: T | undefined;
}

interface KeyPlace {
  readonly account: string;
  readonly region: string;
  /** the same multi-Region key in another region */
  readonly next: KeyPlace | undefined;
  readonly path: string;
  readonly key: Cached<KeyFact>;
  readonly material: Cached<MaterialFact>;
}

const emptyCache = <T>(): Cached<T> => ({ revision: -1, fact: undefined });

/** An indexed key or alias. */
type Indexed =
  | { readonly kind: 'key'; readonly place: string }
  | { readonly kind: 'alias'; readonly targetPath: string };

const GRANTS = 'kms/grant/';

/**
 * Indexes for lookups that the store's key order does not support. They may contain deleted values.
 */
class FactIndex {
  readonly #places = new Map<KmsKeyId, KeyPlace>();
  readonly #keysByPlace = new Map<string, Set<string>>();
  readonly #aliasesByKey = new Map<string, Set<string>>();
  readonly #facts = new Map<string, Indexed>();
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
      this.#facts.set(path, { kind, place });
      this.#putKey(id as KmsKeyId, account, region, path);
      addTo(this.#keysByPlace, place, path);
    } else if (kind === 'alias') {
      this.#putAlias(entry);
    }
  }

  #putKey(id: KmsKeyId, account: string, region: string, path: string): void {
    if (this.place(id, region)) return;
    const next = this.#places.get(id);
    const [key, material] = [emptyCache<KeyFact>(), emptyCache<MaterialFact>()];
    // no object spread: every request reads these objects
    this.#places.set(id, { account, region, path, next, key, material });
  }

  /** Indexes an alias by its target. An unreadable alias is skipped. */
  #putAlias(entry: Entry): void {
    try {
      const fact = decodeFact(entry);
      if (fact.kind !== 'alias') return;
      this.#facts.set(entry.key, { kind: 'alias', targetPath: fact.targetPath });
      addTo(this.#aliasesByKey, fact.targetPath, entry.key);
    } catch (error) {
      if (!isKeyspanError(error)) throw error;
    }
  }

  remove(path: string): void {
    if (path.startsWith(GRANTS)) return this.grants.remove(path);
    const fact = this.#facts.get(path);
    if (!fact) return;
    this.#facts.delete(path);
    if (fact.kind === 'key') this.#keysByPlace.get(fact.place)?.delete(path);
    else removeFrom(this.#aliasesByKey, fact.targetPath, path);
  }

  /** The location of the existing or deleted key with this id in a region. */
  place(id: KmsKeyId, region: string): KeyPlace | undefined {
    let place = this.#places.get(id);
    while (place && place.region !== region) place = place.next;
    return place;
  }

  /**
   * The account of the existing or deleted keys with this id. An id belongs to one account forever.
   */
  accountOf(id: KmsKeyId): string | undefined {
    return this.#places.get(id)?.account;
  }

  keyCount(account: string, region: string): number {
    return this.#keysByPlace.get(`${account}/${region}`)?.size ?? 0;
  }

  hasKey(path: string): boolean {
    return this.#facts.has(path);
  }

  aliasPaths(key: KeyFact): string[] {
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
export class Facts implements AsyncDisposable {
  readonly #store: Store;
  readonly #snapshot: Snapshot<Fact>;
  readonly #index: FactIndex;
  readonly #clock: Clock;
  readonly #delay: ConsistencyDelay<Entry> | undefined;
  readonly grants: GrantFacts;
  /** limits the number of keys, aliases and grants */
  readonly quotas: Quotas;

  private constructor(
    store: Store,
    clock: Clock,
    snapshot: Snapshot<Fact>,
    index: FactIndex,
    delay: ConsistencyDelay<Entry> | undefined,
  ) {
    this.#store = store;
    this.#clock = clock;
    this.#delay = delay;
    this.#snapshot = snapshot;
    this.#index = index;
    this.quotas = new Quotas(store, KEYSPACE.kmsQuotas, (revision) => snapshot.waitFor(revision));
    this.grants = new GrantFacts(
      index.grants,
      (path) => this.#fact(path, 'grant'),
      (prefix, page) =>
        this.#page(prefix, page).flatMap((fact) => (fact.kind === 'grant' ? [fact] : [])),
    );
  }

  /**
   * @param delay delays changes to policies and aliases
   * @throws StoreClosed, StoreFailed
   */
  static async open(store: Store, clock: Clock, delay?: ConsistencyDelay<Entry>): Promise<Facts> {
    const index = new FactIndex();
    const opened: { snapshot?: Snapshot<Fact> } = {};
    opened.snapshot = await Snapshot.open(store, KEYSPACE.kms, decodeFact, {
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
    return new Facts(store, clock, opened.snapshot, index, delay);
  }

  /** Finds a key that exists at the current simulated time. */
  key(account: string, region: string, id: KmsKeyId): KeyFact | undefined {
    return this.#present(this.storedKey(account, region, id));
  }

  /** Like `key`, but includes keys that are past their deletion date and not yet removed. */
  storedKey(account: string, region: string, id: KmsKeyId): KeyFact | undefined {
    const place = this.#index.place(id, region);
    const fact =
      place?.account === account
        ? this.#cached(place.key, place.path, 'key')
        : this.#fact(KEYSPACE.kmsKey(account, region, id), 'key');
    return fact && this.#delay ? inForce(fact, this.#delay) : fact;
  }

  alias(account: string, region: string, name: string): AliasFact | undefined {
    return this.#fact(KEYSPACE.kmsAlias(account, region, name), 'alias');
  }

  /** The alias version that is in effect. */
  effectiveAlias(account: string, region: string, name: string): AliasFact | undefined {
    const path = KEYSPACE.kmsAlias(account, region, name);
    if (!this.#delay?.isPending(path)) return this.#fact(path, 'alias');
    const entry = this.#delay.inForce(path);
    const fact = entry && decodeFact(entry);
    return fact?.kind === 'alias' ? fact : undefined;
  }

  targetOf(alias: AliasFact): KeyFact | undefined {
    const fact = this.#fact(alias.targetPath, 'key');
    return this.#present(fact && this.#delay ? inForce(fact, this.#delay) : fact);
  }

  /**
   * Returns the key as of the current simulated time. This runs for every request, so a key with no
   * deletion or expiry date costs only one comparison.
   */
  #present(key: KeyFact | undefined): KeyFact | undefined {
    if (key === undefined || key.trueUntilMs === Infinity) return key;
    const present = keyAt(key, this.#clock.civil());
    return present?.keyStore === undefined ? present : this.#inKeyStore(present);
  }

  /** A key is unavailable while its key store is not connected, unless its deletion is pending. */
  #inKeyStore(key: KeyFact): KeyFact {
    const store = this.#fact(key.keyStorePath, 'key-store');
    if (store?.connection === 'CONNECTED' || isPendingDeletion(key)) return key;
    return { ...key, transition: 'Unavailable' };
  }

  /** A custom key store. */
  keyStore(account: string, region: string, id: KeyStoreId): KeyStoreFact | undefined {
    return this.#fact(KEYSPACE.kmsKeyStore(account, region, id), 'key-store');
  }

  /** The custom key stores of an account in a region, or all. */
  keyStores(place?: { readonly account: string; readonly region: string }): KeyStoreFact[] {
    const prefix = place
      ? KEYSPACE.kmsKeyStores(place.account, place.region)
      : KEYSPACE.allKmsKeyStores;
    return this.#snapshot
      .entries(prefix)
      .flatMap(({ value }) => (value.kind === 'key-store' ? [value] : []));
  }

  material(key: KeyFact, id: MaterialId): MaterialFact | undefined {
    const place = id === key.currentMaterial ? this.#index.place(key.id, key.region) : undefined;
    if (place) return this.#cached(place.material, key.materialPath, 'material');
    const path = KEYSPACE.kmsMaterial(key.account, materialPlace(key), key.id, id);
    return this.#fact(path, 'material');
  }

  /** All materials of a key, oldest first. */
  materials(key: KeyFact): MaterialFact[] {
    const prefix = KEYSPACE.kmsMaterials(key.account, materialPlace(key), key.id);
    return this.#snapshot
      .entries(prefix)
      .flatMap(({ value }) => (value.kind === 'material' ? [value] : []))
      .sort((a, b) => a.createdAt - b.createdAt || (a.id < b.id ? -1 : 1));
  }

  keys(account: string, region: string, page: PageRequest): KeyFact[] {
    const keys: KeyFact[] = [];
    // skips keys past their deletion date, and fills the page with later ones
    for (let { after } = page; keys.length < page.limit;) {
      const limit = page.limit - keys.length;
      const found = this.#page(KEYSPACE.kmsKeys(account, region), { after, limit });
      for (const fact of found) {
        if (fact.kind !== 'key') continue;
        after = fact.id;
        if (this.#present(fact)) keys.push(fact);
      }
      if (found.length < limit) break;
    }
    return keys;
  }

  aliases(account: string, region: string, page: PageRequest): AliasFact[] {
    return this.#page(KEYSPACE.kmsAliases(account, region), page).flatMap((fact) =>
      fact.kind === 'alias' ? [fact] : [],
    );
  }

  /** The aliases of a key, sorted by name. */
  aliasesOf(key: KeyFact): AliasFact[] {
    return this.#index.aliasPaths(key).flatMap((path) => {
      const fact = this.#snapshot.get(path)?.value;
      return fact?.kind === 'alias' && fact.targetPath === key.path ? [fact] : [];
    });
  }

  /** The account of a key id, for ciphertexts, which do not name their account. */
  accountOfKey(id: KmsKeyId): string | undefined {
    return this.#index.accountOf(id);
  }

  /**
   * Whether a key with this id exists or existed somewhere that rules out this one: in another
   * account or, unless it is a multi-Region key, in another region.
   */
  isElsewhere({ account, region, id }: Pick<KeyFact, 'account' | 'region' | 'id'>): boolean {
    const owner = this.#index.accountOf(id);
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
    await within(this.#snapshot.waitFor(revision), deadline, 'waiting until the change is visible');
  }

  /** Waits until reads include everything that is in the store now. */
  async catchUp(deadline: Deadline): Promise<void> {
    const { revision } = await this.#store.range(KEYSPACE.kms, { limit: 1 });
    await this.waitFor(revision, deadline);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#snapshot[Symbol.asyncDispose]();
  }

  /**
   * Like `#getRecord`, but memoized for one revision, because a lookup among tens of thousands of
   * paths costs more than most other steps of a request.
   */
  #cached<K extends Fact['kind']>(
    found: Cached<Extract<Fact, { kind: K }>>,
    path: string,
    kind: K,
  ): Extract<Fact, { kind: K }> | undefined {
    const revision = this.#snapshot.readRevision();
    if (found.revision !== revision) {
      found.fact = this.#fact(path, kind);
      found.revision = revision;
    }
    return found.fact;
  }

  #fact<K extends Fact['kind']>(path: string, kind: K): Extract<Fact, { kind: K }> | undefined {
    const fact = this.#snapshot.get(path)?.value;
    if (!fact) return undefined;
    assert(fact.kind === kind, `the path belongs to a ${kind}`);
    return fact as Extract<Fact, { kind: K }>;
  }

  #page(prefix: string, { after, limit }: PageRequest): Fact[] {
    const options = after === undefined ? { limit } : { limit, after: prefix + after };
    return this.#snapshot.entries(prefix, options).map(({ value }) => value);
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
function inForce(key: KeyFact, delay: ConsistencyDelay<Entry>): KeyFact {
  if (!delay.isPending(key.path)) return key;
  const entry = delay.inForce(key.path);
  if (!entry) return isReplica(key) ? { ...key, transition: 'Creating' } : key;
  const former = decodeFact(entry);
  if (former.kind !== 'key') return key;
  const transition = isReplica(former) === isReplica(key) ? undefined : 'Updating';
  if (!transition && former.policy === key.policy) return key;
  return { ...key, document: former.document, transition };
}

/** Whether a path was deleted. An unreadable entry still exists. */
function isDeleted(snapshot: Snapshot<Fact>, path: string): boolean {
  try {
    return snapshot.get(path) === undefined;
  } catch (error) {
    if (isKeyspanError(error)) return false;
    throw error;
  }
}
