import { recoverFrom } from '../../../core/fallback.js';
import type { KmsKeyId } from '../../../core/ids.js';
import { compareKeys, SortedKeys } from '../../../store/key-order.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Entry } from '../../../store/store.js';
import {
  constraintIndexKeys,
  requestIndexKeys,
  type ComparableRequest,
} from './grant-constraints.js';
import { decodeGrant, digestGrantTerms, type StoredGrant } from '../records/grant-records.js';
import { comparablePrincipal } from './grant-terms.js';

/** The location of a key. */
interface KeyLocation {
  readonly account: string;
  readonly region: string;
  readonly id: KmsKeyId;
}

/**
 * Reads the grant at a path.
 * @throws StoreCorrupt, or a store error
 */
type Read = (path: string) => StoredGrant | undefined;

/** Reads a page of grants under a prefix. */
type ReadPage = (
  prefix: string,
  page: { readonly after: string | undefined; readonly limit: number },
) => StoredGrant[];

/** At most `limit` paths that sort after the path `after`. */
export interface PathRange {
  readonly after?: string | undefined;
  readonly limit: number;
}

const ALL_PATHS: PathRange = { limit: Infinity };

/** Sets of paths by index key. Most have one path, which is stored without a set. */
class PathIndex {
  readonly #index = new Map<string, string | Set<string>>();
  /** the sets that have been listed, which are kept in order from then on */
  readonly #sorted = new Map<string, SortedKeys>();

  add(name: string, path: string): void {
    this.#sorted.get(name)?.add(path);
    const file = this.#index.get(name);
    if (file === undefined) this.#index.set(name, path);
    else if (typeof file !== 'string') file.add(path);
    else if (file !== path) this.#index.set(name, new Set([file, path]));
  }

  remove(name: string, path: string): void {
    const file = this.#index.get(name);
    if (typeof file === 'string' || file === undefined) {
      if (file === path) this.#index.delete(name);
      return;
    }
    file.delete(path);
    this.#sorted.get(name)?.delete(path);
    if (file.size > 0) return;
    this.#index.delete(name);
    this.#sorted.delete(name);
  }

  list(name: string, range: PathRange): string[] {
    let sorted = this.#sorted.get(name);
    if (!sorted) {
      sorted = new SortedKeys();
      for (const path of [...this.of(name)].sort(compareKeys)) sorted.add(path);
      if (this.size(name) > 1) this.#sorted.set(name, sorted);
    }
    return sorted.select('', range);
  }

  of(name: string): Iterable<string> {
    const file = this.#index.get(name);
    if (file === undefined) return [];
    return typeof file === 'string' ? [file] : file;
  }

  size(name: string): number {
    const file = this.#index.get(name);
    if (file === undefined) return 0;
    return typeof file === 'string' ? 1 : file.size;
  }
}

/** Keeps a GranteeServicePrincipal apart from a GranteePrincipal of the same name. */
export const markAsService = (name: string): string => `service ${name}`;

const ENDED = 'ended';
const byGrantee = (grantee: string): string => `grantee\n${grantee}`;
const byDigest = (digest: string): string => `digest\n${digest}`;
const byUse = (grantee: string, operation: string, under: string): string =>
  `use\n${grantee}\n${operation}\n${under}`;

/**
 * The grants of one key, indexed by grantee, operation and constraints, so that a decision reads
 * only a few out of thousands. The index is built on first use, which keeps startup fast.
 */
class KeyGrants {
  readonly paths = new Set<string>();
  readonly #index = new PathIndex();
  /** the index keys of each path; undefined until the index is built */
  #indexed: Map<string, readonly string[]> | undefined;

  put(entry: Entry): void {
    const { key: path } = entry;
    this.paths.add(path);
    if (!this.#indexed) return;
    this.#removeFromIndex(path);
    const grant = readable(() => decodeGrant(entry));
    if (grant) this.#add(grant);
  }

  remove(path: string): void {
    this.paths.delete(path);
    this.#removeFromIndex(path);
  }

  files(read: Read): PathIndex {
    if (!this.#indexed) {
      // read all grants before indexing any, so that an error cannot leave the index incomplete
      const grants = readAll(this.paths, read);
      this.#indexed = new Map();
      for (const grant of grants) this.#add(grant);
    }
    return this.#index;
  }

  #add(grant: StoredGrant): void {
    const names = this.#indexKeysFor(grant);
    for (const name of names) this.#index.add(name, grant.path);
    this.#indexed?.set(grant.path, names);
  }

  #indexKeysFor(grant: StoredGrant): string[] {
    const { grantee: given, granteeService, endedAt } = grant;
    const names: string[] = endedAt === undefined ? [] : [ENDED];
    const digest = endedAt === undefined ? digestGrantTerms(grant) : undefined;
    if (digest !== undefined) names.push(byDigest(digest));
    const grantee = granteeService ?? comparablePrincipal(given ?? '');
    names.push(byGrantee(granteeService ? markAsService(grantee) : grantee));
    for (const operation of grant.operations) {
      const under = constraintIndexKeys(grant.constraints, operation);
      names.push(this.#leastUsed(under.map((one) => byUse(grantee, operation, one))));
    }
    return names;
  }

  /** The most selective of several index keys: the one with the fewest paths. */
  #leastUsed(names: readonly string[]): string {
    const [first = '', ...others] = names;
    const size = (name: string): number => this.#index.size(name);
    return others.reduce((least, name) => (size(name) < size(least) ? name : least), first);
  }

  #removeFromIndex(path: string): void {
    for (const name of this.#indexed?.get(path) ?? []) this.#index.remove(name, path);
    this.#indexed?.delete(path);
  }
}

/** Skips unreadable grants, which allow nothing. */
function readable(read: () => StoredGrant | undefined): StoredGrant | undefined {
  return recoverFrom('StoreCorrupt', read, undefined);
}

function readAll(paths: Iterable<string>, read: Read): StoredGrant[] {
  return [...paths].flatMap((path) => readable(() => read(path)) ?? []);
}

const keyPrefix = (path: string): string => path.slice(0, path.lastIndexOf('/') + 1);

/** Indexes of grants by key and by principal. They may contain deleted grants. */
export class GrantIndex {
  /** by the path prefix of a key's grants */
  readonly #keys = new Map<string, KeyGrants>();
  /** by retiring principal; undefined until first used */
  #retirable: { files: PathIndex; indexed: Map<string, string> } | undefined;

  put(entry: Entry): void {
    const prefix = keyPrefix(entry.key);
    let grants = this.#keys.get(prefix);
    if (!grants) this.#keys.set(prefix, (grants = new KeyGrants()));
    grants.put(entry);
    if (!this.#retirable) return;
    this.#removeFromIndex(entry.key);
    const grant = readable(() => decodeGrant(entry));
    if (grant) this.#indexRetirable(grant);
  }

  remove(path: string): void {
    const prefix = keyPrefix(path);
    const grants = this.#keys.get(prefix);
    grants?.remove(path);
    if (grants?.paths.size === 0) this.#keys.delete(prefix);
    this.#removeFromIndex(path);
  }

  of({ account, region, id }: KeyLocation): KeyGrants | undefined {
    // fast path: most installations have no grants
    if (this.#keys.size === 0) return undefined;
    return this.#keys.get(KEYSPACE.kmsGrants(account, region, id));
  }

  /** The sorted paths of the grants that a principal may retire. */
  retirable(principal: string, read: Read, range: PathRange): string[] {
    if (!this.#retirable) {
      const grants = [...this.#keys.values()].flatMap(({ paths }) => readAll(paths, read));
      this.#retirable = { files: new PathIndex(), indexed: new Map() };
      for (const grant of grants) this.#indexRetirable(grant);
    }
    return this.#retirable.files.list(comparablePrincipal(principal), range);
  }

  #indexRetirable({ retiring, path }: StoredGrant): void {
    if (retiring === undefined) return;
    const principal = comparablePrincipal(retiring);
    this.#retirable?.files.add(principal, path);
    this.#retirable?.indexed.set(path, principal);
  }

  #removeFromIndex(path: string): void {
    const principal = this.#retirable?.indexed.get(path);
    if (principal === undefined) return;
    this.#retirable?.files.remove(principal, path);
    this.#retirable?.indexed.delete(path);
  }
}

/** Reads grants through the index. */
export class GrantReader {
  readonly #index: GrantIndex;
  readonly #read: Read;
  readonly #readPage: ReadPage;

  constructor(index: GrantIndex, read: Read, readPage: ReadPage) {
    this.#index = index;
    this.#read = read;
    this.#readPage = readPage;
  }

  /** Whether a key has grants. Called for each request that the key's policy does not allow. */
  hasGrants(key: KeyLocation): boolean {
    return this.#index.of(key) !== undefined;
  }

  /** Finds the grant at a path, even if it was revoked or retired but not yet deleted. */
  at(path: string): StoredGrant | undefined {
    return path.startsWith('kms/grant/') ? this.#read(path) : undefined;
  }

  /** The number of grants that have not been revoked or retired. */
  count(key: KeyLocation): number {
    const grants = this.#index.of(key);
    return grants ? grants.paths.size - grants.files(this.#read).size(ENDED) : 0;
  }

  /** Grants that may allow a request. The caller checks constraints and times. */
  *forUse(key: KeyLocation, grantee: string, request: ComparableRequest): Iterable<StoredGrant> {
    const files = this.#index.of(key)?.files(this.#read);
    if (!files) return;
    for (const under of requestIndexKeys(request)) {
      yield* this.#readGrants(files.of(byUse(grantee, request.operation, under)));
    }
  }

  /** The grants with the same name and terms. All but one are bound to a deleted principal. */
  listByDigest(key: KeyLocation, digest: string): StoredGrant[] {
    const files = this.#index.of(key)?.files(this.#read);
    const grants = [...this.#readGrants(files?.of(byDigest(digest)) ?? [])];
    return grants.filter(({ endedAt }) => endedAt === undefined);
  }

  /** Grants that were revoked or retired but are not deleted yet. */
  *ended(key: KeyLocation): Iterable<StoredGrant> {
    const files = this.#index.of(key)?.files(this.#read);
    for (const grant of this.#readGrants(files?.of(ENDED) ?? [])) {
      if (grant.endedAt !== undefined) yield grant;
    }
  }

  /** One page of a key's grants, sorted by id. */
  page(key: KeyLocation, page: Parameters<ReadPage>[1]): StoredGrant[] {
    if (!this.hasGrants(key)) return [];
    return this.#readPage(KEYSPACE.kmsGrants(key.account, key.region, key.id), page);
  }

  /** Sorted by grant id. */
  pathsOfGrantee(key: KeyLocation, grantee: string, range = ALL_PATHS): string[] {
    const files = this.#index.of(key)?.files(this.#read);
    return files?.list(byGrantee(comparablePrincipal(grantee)), range) ?? [];
  }

  /** At most `limit` of a grantee's grants, which may have ended. */
  ofGrantee(key: KeyLocation, grantee: string, limit: number): StoredGrant[] {
    const files = this.#index.of(key)?.files(this.#read);
    const paths = files?.of(byGrantee(comparablePrincipal(grantee))) ?? [];
    const grants: StoredGrant[] = [];
    for (const grant of this.#readGrants(paths)) {
      if (grants.push(grant) >= limit) break;
    }
    return grants;
  }

  /** Includes all accounts and regions. */
  pathsOfRetiring(principal: string, range = ALL_PATHS): string[] {
    return this.#index.retirable(principal, this.#read, range);
  }

  *#readGrants(paths: Iterable<string>): Iterable<StoredGrant> {
    for (const path of paths) {
      const grant = this.#read(path);
      if (grant) yield grant;
    }
  }
}
