import { createHash, randomBytes } from 'node:crypto';
import { noteChosenId } from '../../core/ids.js';
import type { CommitPart, Compare, Write } from '../../core/commit.js';
import { KeyspanError, type ErrorCode } from '../../core/errors.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { WatchCache } from '../../store/watch-cache.js';
import { findKind, KINDS, type Kind } from './kinds.js';
import { encodeResource, type Resource } from './records.js';

const CHECKSUM_DIGITS = 8;

/** The owner of a network. */
export interface Scope {
  readonly account: string;
  readonly region: string;
}

/**
 * The EC2 resources of one account in one region, as one request sees them. Changes are collected
 * here, and take effect only when `Networks` commits them.
 */
export class Network implements Scope {
  readonly account: string;
  readonly region: string;
  readonly #stored: Pick<WatchCache<Resource>, 'get' | 'entries'>;
  readonly #prefix: string;
  readonly #storeId: string;
  /** null for a deleted resource */
  readonly #changes = new Map<string, Resource | null>();
  /** resources by the value of a field, so that describing many resources takes linear time */
  readonly #indexes = new Map<string, Map<unknown, Resource[]>>();

  constructor(
    { account, region }: Scope,
    stored: Pick<WatchCache<Resource>, 'get' | 'entries'>,
    storeId: string,
  ) {
    this.#storeId = storeId;
    this.account = account;
    this.region = region;
    this.#stored = stored;
    this.#prefix = KEYSPACE.network(account, region);
  }

  find<K extends Kind>(kind: K, id: string): Resource<K> | undefined {
    if (findKind(id) !== kind) return undefined;
    const changed = this.#changes.get(id);
    const found = changed === undefined ? this.#stored.get(this.#prefix + id)?.value : changed;
    // the id determines the schema
    return (found ?? undefined) as Resource<K> | undefined;
  }

  /** @throws KeyspanError EC2's error for an unknown or malformed id of this kind */
  require<K extends Kind>(kind: K, id: string): Resource<K> {
    const found = this.find(kind, id);
    if (found) return found;
    const { prefix, noun, notFound, malformed } = KINDS[kind];
    if (findKind(id) === kind)
      throw new KeyspanError(notFound, `The ${noun} '${id}' does not exist`);
    throw new KeyspanError(malformed, `Invalid id: "${id}" (expecting "${prefix}-...")`);
  }

  /** The network of any account in this region. Changes to another account's are not committed. */
  ofAccount(account: string): Network {
    if (account === this.account) return this;
    return new Network({ account, region: this.region }, this.#stored, this.#storeId);
  }

  /** The networks of all accounts in this region, which endpoint services connect. */
  ofAllAccounts(): Network[] {
    const accounts = this.#stored
      .entries(KEYSPACE.networks)
      .flatMap(({ key }) => key.split('/')[1] ?? []);
    return Array.from(new Set([this.account, ...accounts]), (account) => this.ofAccount(account));
  }

  /** A subnet's id ends in a checksum, so that it is recognized even after its record is gone. */
  newSubnetId(): string {
    return noteChosenId(this.#addChecksum(`subnet-0${randomBytes(4).toString('hex')}`));
  }

  /** Whether this installation's EC2 has ever issued a subnet id, in any account or region. */
  hasIssuedSubnet(id: string): boolean {
    if (id === this.#addChecksum(id.slice(0, -CHECKSUM_DIGITS))) return true;
    // ids from 0.3.0 have no checksum
    const all = this.#stored.entries(KEYSPACE.networks);
    return findKind(id) === 'subnet' && all.some(({ value }) => value.id === id);
  }

  #addChecksum(start: string): string {
    const digest = createHash('sha256').update(`${this.#storeId} ${start}`).digest('hex');
    return start + digest.slice(0, CHECKSUM_DIGITS);
  }

  /** The stored resources by id, followed by those that this request changed. */
  list<K extends Kind>(kind: K): Resource<K>[] {
    const stored = this.#stored.entries(`${this.#prefix}${KINDS[kind].prefix}-`);
    // `vpce-` is also the start of `vpce-svc-`
    const unchanged = stored
      .map(({ value }) => value)
      .filter(({ id }) => !this.#changes.has(id) && findKind(id) === kind);
    const changed = [...this.#changes].flatMap(([id, one]) => (findKind(id) === kind && one) || []);
    return [...unchanged, ...changed] as Resource<K>[];
  }

  /** Lists the resources of a kind that have this value in a field. */
  where<K extends Kind>(
    kind: K,
    field: keyof Resource<K> & string,
    value: string,
  ): readonly Resource<K>[] {
    const name = `${kind} ${field}`;
    const index =
      this.#indexes.get(name) ?? Map.groupBy(this.list(kind), (one): unknown => one[field]);
    this.#indexes.set(name, index);
    return (index.get(value) ?? []) as Resource<K>[];
  }

  put<R extends Resource>(resource: R): R {
    this.#indexes.clear();
    this.#changes.set(resource.id, resource);
    return resource;
  }

  delete({ id }: Pick<Resource, 'id'>): void {
    this.#indexes.clear();
    this.#changes.set(id, null);
  }

  /**
   * The changes as part of a commit. It fails if a resource to be written is gone, because the
   * removal of an HSM deletes its interface without waiting for its turn.
   */
  toPart(): CommitPart {
    const [compares, writes]: [Compare[], Write[]] = [[], []];
    for (const [id, resource] of this.#changes) {
      const key = this.#prefix + id;
      if (resource) compares.push({ key, modRevision: this.#stored.get(key)?.modRevision ?? null });
      writes.push(
        resource ? { op: 'put', key, value: encodeResource(resource) } : { op: 'delete', key },
      );
    }
    return { compares, writes };
  }
}

/**
 * Checks a quota before something is added.
 * @param what the plural of what is counted
 * @throws KeyspanError with this code
 */
export function requireRoom(
  existing: { readonly length: number },
  max: number,
  { code, what }: { readonly code: ErrorCode; readonly what: string },
): void {
  if (existing.length < max) return;
  throw new KeyspanError(code, `The maximum number of ${what} (${max}) has been reached.`);
}

/** @throws KeyspanError DependencyViolation if there are dependents, of which it names the first */
export function requireUnused(
  { id }: Pick<Resource, 'id'>,
  [dependent]: readonly Pick<Resource, 'id'>[],
): void {
  if (!dependent) return;
  const message = `The resource '${id}' has dependencies and cannot be deleted: ${dependent.id}.`;
  throw new KeyspanError('DependencyViolation', message);
}
