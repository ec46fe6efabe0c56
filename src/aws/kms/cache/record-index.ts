import { isKeyspanError } from '../../../core/errors.js';
import { isKmsKeyId, type KmsKeyId } from '../../../core/ids.js';
import type { Entry } from '../../../store/store.js';
import { digestFreeId } from '../formats/ciphertext.js';
import { GrantIndex } from '../grants/grant-index.js';
import { decodeRecord, type StoredKey, type StoredMaterial } from '../records/records.js';

/** A lookup result, valid for one revision of the cache. */
export interface Cached<T> {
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
export class RecordIndex {
  readonly #locations = new Map<KmsKeyId, KeyLocation>();
  readonly #keysByRegion = new Map<string, Set<string>>();
  readonly #aliasesByKey = new Map<string, Set<string>>();
  readonly #entries = new Map<string, Indexed>();
  /** the ids that are not in AWS's form, by the digest that ciphertexts have */
  readonly freeIds = new Map<string, KmsKeyId>();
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
      if (!isKmsKeyId(id)) this.freeIds.set(digestFreeId(id), id as KmsKeyId);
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
    if (record.kind === 'alias') return removeFrom(this.#aliasesByKey, record.targetPath, path);
    this.#keysByRegion.get(record.place)?.delete(path);
    // the location stays, but must not keep a destroyed key's records in memory
    const [, , , region = '', id = ''] = path.split('/');
    const { key, material } = this.place(id as KmsKeyId, region) ?? {};
    for (const cached of [key, material]) if (cached) Object.assign(cached, emptyCache());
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

  /** The regions in which an account has or had keys. */
  listRegions(account: string): string[] {
    const prefix = `${account}/`;
    const places = [...this.#keysByRegion.keys()].filter((place) => place.startsWith(prefix));
    return places.map((place) => place.slice(prefix.length)).sort();
  }

  hasKey(path: string): boolean {
    return this.#entries.has(path);
  }

  hasKeyWithId(id: KmsKeyId): boolean {
    let place = this.#locations.get(id);
    while (place && !this.hasKey(place.path)) place = place.next;
    return place !== undefined;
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
