import { parseArn, lastPart } from '../../core/arn.js';
import { joinParts, type CommitPart } from '../../core/commit.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { retryOnConflict } from '../../store/change.js';
import { Quotas } from '../../store/quotas.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { currentRevision } from '../../store/revision.js';
import { WatchCache } from '../../store/watch-cache.js';
import type { Store } from '../../store/store.js';
import type { EnforcementSettings } from '../enforcement.js';
import type { StoredAccessKeys } from '../callers/access-keys.js';
import type { NameHolders } from '../callers/certificate-owners.js';
import { awsManagedDocument } from '../policies/aws-managed.js';
import type { Identities, IamIdentity, LinkedService } from '../policies/identities.js';
import type { PermissionObserver } from '../policies/permission-observer.js';
import { cachedPolicy, type PolicyDocument } from '../policies/policy-document.js';
import {
  absent,
  decodeIamRecord,
  iamArn,
  putFormerHolder,
  putRole,
  type DeletionsRecord,
  type PolicyHolder,
  type StoredGroup,
  type DirectoryEntry,
  type StoredPolicy,
  type StoredPrincipal,
  type StoredProfile,
  type StoredRole,
  type StoredRootSeed,
  type StoredUser,
} from './principal-records.js';
import { newServiceRole, serviceRoleName } from './service-roles.js';
import type { Organization } from '../organization.js';
import type { Principal } from '../principal.js';

/** Cached information about a principal, valid until IAM data changes. */
interface CachedPrincipal {
  readonly generation: number;
  /** `AIDA…`, `AROA…`, or an account */
  readonly id: string | undefined;
  readonly identity: IamIdentity;
}

/** An identity policy that one role or user has for a while. It is never stored. */
interface AddedPolicy {
  readonly arn: string;
  readonly document: PolicyDocument;
}

type RecordOfKind<K extends DirectoryEntry['kind']> = Extract<DirectoryEntry, { readonly kind: K }>;
const isOfKind = <K extends DirectoryEntry['kind']>(
  record: DirectoryEntry,
  kind: K,
): record is RecordOfKind<K> => record.kind === kind;

const NOBODY: IamIdentity = { policies: [], tags: new Map() };
/** An account has about ten lists and indexes. */
const DERIVED_MAX = 256;

const DENY_ALL = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Deny', Action: '*', Resource: '*' }],
});

/**
 * The users, groups, roles and managed policies of all accounts. Reads are synchronous, from a
 * cache that watches the store. Results for each principal are cached until the next change.
 */
export class Directory implements Identities, AsyncDisposable {
  readonly keys: StoredAccessKeys;
  readonly enforcement: EnforcementSettings;
  observer: PermissionObserver | undefined;
  isUnderTest = false;
  /** told of each user or role that this daemon has deleted or renamed */
  onNameFreed: ((holder: StoredPrincipal) => void) | undefined;
  #lastingObserver: PermissionObserver | undefined;
  #added: AddedPolicy | undefined;
  readonly #store: Store;
  readonly #cache: WatchCache<DirectoryEntry>;
  /**
   * quota checks depend on the current counts, which other daemons must not change in the meantime
   */
  readonly #quotas: Quotas;
  /** counts changes, to invalidate cached results */
  readonly #changes: { count: number };
  readonly #known = new WeakMap<Principal, CachedPrincipal>();
  #derived = { generation: 0, values: new BoundedMap<unknown>(DERIVED_MAX) };
  readonly #turns = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.changes_waiting_max,
    refusal: 'ThrottlingException',
  });

  private constructor(parts: {
    keys: StoredAccessKeys;
    enforcement: EnforcementSettings;
    store: Store;
    snapshot: WatchCache<DirectoryEntry>;
    changes: { count: number };
  }) {
    this.keys = parts.keys;
    this.enforcement = parts.enforcement;
    this.#store = parts.store;
    this.#cache = parts.snapshot;
    this.#changes = parts.changes;
    const reached = (revision: number): Promise<void> => this.#reached(revision);
    this.#quotas = new Quotas(this.#store, KEYSPACE.iamQuotas, reached);
  }

  /** @throws StoreClosed, StoreFailed */
  static async open(
    store: Store,
    keys: StoredAccessKeys,
    enforcement: EnforcementSettings = {},
  ): Promise<Directory> {
    const changes = { count: 0 };
    const cache = await WatchCache.open(store, KEYSPACE.iam, decodeIamRecord, {
      onChange: () => {
        changes.count += 1;
      },
    });
    return new Directory({ keys, enforcement, store, snapshot: cache, changes });
  }

  /**
   * @throws KeyspanError while the cache may be stale, because nothing may be allowed on stale data
   */
  of(principal: Principal): IamIdentity {
    return this.#lookUp(principal).identity;
  }

  /**
   * Returns a user's id, the id of a session's role, or a root's account id.
   * @throws the same error as `of`
   */
  findId(principal: Principal): string | undefined {
    return this.#lookUp(principal).id;
  }

  findUserArn(account: string, id: string): string | undefined {
    const user = this.users(account).find((one) => one.id === id);
    return user && iamArn('user', user);
  }

  findArnById(id: string): string | undefined {
    const users = this.#records(KEYSPACE.iamAllUsers, 'user');
    const roles = this.#records(KEYSPACE.iamAllRoles, 'role');
    const found = [...users, ...roles].find((principal) => principal.id === id);
    return found && iamArn(found.kind, found);
  }

  findNamesake({ type, account, arn, names }: Principal): string | undefined {
    const name = lastPart(names.at(-1) ?? arn);
    const found = type === 'User' ? this.user(account, name) : this.role(account, name);
    return found && iamArn(found.kind, found);
  }

  /**
   * Goes by a principal's name, whatever its path.
   * @throws the same error as `of`
   */
  findNameHolders({ type, account, arn, names }: Principal): NameHolders {
    if (type === 'Account') return {};
    const kind = type === 'User' ? 'user' : 'role';
    const name = lastPart(names.at(-1) ?? arn);
    const former = this.#record(KEYSPACE.iamFormerHolder(kind, account, name), 'former-holder');
    return { current: this[kind](account, name)?.id, former: former?.id };
  }

  /**
   * Keeps a list or an index until the next change, so that each of its pages does not build it.
   * @throws the same error as `of`
   */
  derive<T extends object>(name: string, compute: () => T): T {
    this.#cache.readRevision();
    const generation = this.#cache.changes;
    if (this.#derived.generation !== generation) {
      this.#derived = { generation, values: new BoundedMap(DERIVED_MAX) };
    }
    return this.#derived.values.getOrInsertComputed(name, compute) as T;
  }

  hasPrincipals(account: string): boolean {
    const hasRoles = this.roles(account).some(({ linkedService }) => linkedService === undefined);
    return hasRoles || this.users(account).length > 0;
  }

  /** Sets the observer of the installation's own record. */
  observeAlways(observer: PermissionObserver): void {
    this.observer = this.#lastingObserver = observer;
  }

  /** Begins or ends a run of `keyspan permissions`. */
  observe(observer: PermissionObserver | undefined, added?: AddedPolicy): void {
    const all = [this.#lastingObserver, observer];
    this.observer = observer ? { note: (asked) => all.forEach((one) => one?.note(asked)) } : all[0];
    this.#added = added;
    this.#changes.count += 1;
  }

  organization(account: string): Organization | undefined {
    return this.#record(KEYSPACE.iamOrganization(account), 'organization');
  }

  rootSeed(account: string): StoredRootSeed | undefined {
    return this.#record(KEYSPACE.iamRootSeed(account), 'root-seed');
  }

  user(account: string, name: string): StoredUser | undefined {
    return this.#record(KEYSPACE.iamUser(account, name), 'user');
  }

  group(account: string, name: string): StoredGroup | undefined {
    return this.#record(KEYSPACE.iamGroup(account, name), 'group');
  }

  role(account: string, name: string): StoredRole | undefined {
    return this.#record(KEYSPACE.iamRole(account, name), 'role');
  }

  /** Finds a managed policy by its ARN, including the path. */
  managed(arn: string): StoredPolicy | undefined {
    const parsed = parseArn(arn);
    if (parsed?.service !== 'iam' || !parsed.resource.startsWith('policy/')) return undefined;
    const name = lastPart(parsed.resource);
    const record = this.managedNamed(parsed.account, name);
    return record?.arn === arn ? record : undefined;
  }

  managedNamed(account: string, name: string): StoredPolicy | undefined {
    return this.#record(KEYSPACE.iamPolicy(account, name), 'policy');
  }

  /** Sorted by lower-case name. */
  users(account: string): readonly StoredUser[] {
    return this.#records(KEYSPACE.iamUsers(account), 'user');
  }

  groups(account: string): readonly StoredGroup[] {
    return this.#records(KEYSPACE.iamGroups(account), 'group');
  }

  /** The groups that a user belongs to. */
  groupsWith({ account, groups: ids = [] }: StoredUser): StoredGroup[] {
    return ids.length === 0 ? [] : this.groups(account).filter(({ id }) => ids.includes(id));
  }

  roles(account: string): readonly StoredRole[] {
    return this.#records(KEYSPACE.iamRoles(account), 'role');
  }

  policies(account: string): readonly StoredPolicy[] {
    return this.#records(KEYSPACE.iamPolicies(account), 'policy');
  }

  profile(account: string, name: string): StoredProfile | undefined {
    return this.#record(KEYSPACE.iamProfile(account, name), 'instance-profile');
  }

  profiles(account: string): readonly StoredProfile[] {
    return this.#records(KEYSPACE.iamProfiles(account), 'instance-profile');
  }

  /** The latest attempts to delete a service-linked role. */
  deletionTasks(account: string, role: string): DeletionsRecord['tasks'] {
    return this.#record(KEYSPACE.iamRoleDeletions(account, role), 'role-deletions')?.tasks ?? [];
  }

  async linkService(account: string, service: LinkedService, nowMs: number): Promise<void> {
    const exists = (): boolean => this.role(account, serviceRoleName(service)) !== undefined;
    if (exists()) return;
    const put = putRole(newServiceRole(account, service, Math.floor(nowMs / 1_000)));
    await this.change(() =>
      exists() ? { compares: [], writes: [] } : { compares: [absent(put)], writes: [put] },
    );
  }

  /**
   * Commits a change, calling `decide` again after a conflict. When this returns, reads include the
   * change.
   * @throws StoreConflict after too many conflicts, and whatever `decide` throws
   */
  change(decide: () => CommitPart): Promise<void> {
    // this daemon's changes run one at a time, because tools often make many concurrent changes to
    // one role
    return this.#turns.run(() => this.#change(decide));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#turns.drain();
    await this.#cache[Symbol.asyncDispose]();
  }

  async #change(decide: () => CommitPart): Promise<void> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const waitFor = (revision: number): Promise<void> =>
      within(this.#reached(revision), deadline, 'waiting for the change to become visible');
    const commit = async (): Promise<void> => {
      const turn = await this.#quotas.guard();
      const part = decide();
      const freed = this.#listFreedNames(part);
      const notes = { compares: [], writes: freed.map(putFormerHolder) };
      await waitFor(await this.#store.commit(joinParts(part, notes, turn)));
      for (const holder of freed) this.onNameFreed?.(holder);
    };
    await retryOnConflict(commit, async () => {
      await this.#quotas.refresh();
      await waitFor(await currentRevision(this.#store));
    });
  }

  /** Lists each user or role that a commit deletes or renames, which ends its certificates. */
  #listFreedNames({ writes }: CommitPart): StoredPrincipal[] {
    return writes.flatMap(({ op, key }) =>
      op === 'delete' ? (this.#record(key, 'user') ?? this.#record(key, 'role') ?? []) : [],
    );
  }

  async #reached(revision: number): Promise<void> {
    await Promise.all([this.#cache.waitFor(revision), this.keys.reached(revision)]);
  }

  #record<K extends DirectoryEntry['kind']>(key: string, kind: K): RecordOfKind<K> | undefined {
    const record = this.#cache.get(key)?.value;
    return record && isOfKind(record, kind) ? record : undefined;
  }

  #records<K extends DirectoryEntry['kind']>(prefix: string, kind: K): readonly RecordOfKind<K>[] {
    return this.derive(prefix, () => {
      const records = this.#cache.entries(prefix).map(({ value }) => value);
      return records.filter((record) => isOfKind(record, kind));
    });
  }

  #lookUp(principal: Principal): CachedPrincipal {
    // throws if the cache may be stale, even when the result is already known
    this.#cache.readRevision();
    const known = this.#known.get(principal);
    if (known?.generation === this.#changes.count) return known;
    const computed = this.#compute(principal);
    this.#known.set(principal, computed);
    return computed;
  }

  #compute(principal: Principal): CachedPrincipal {
    const generation = this.#changes.count;
    if (principal.type === 'Account') {
      const { account: id } = principal;
      return { generation, id, identity: { ...NOBODY, userId: id } };
    }
    const record = this.#findPrincipal(principal);
    if (!record) return { generation, id: undefined, identity: NOBODY };
    const { session, type, arn } = principal;
    const userId = type === 'AssumedRole' ? `${record.id}:${lastPart(arn)}` : record.id;
    const added = this.#added?.arn === record.arn ? [this.#added.document] : [];
    const identity: IamIdentity = {
      arn: record.arn,
      names: type === 'AssumedRole' ? [arn, record.arn] : [arn],
      userId,
      policies: [...this.#ownPolicies(record), ...this.#groupPolicies(record), ...added],
      boundary:
        record.boundary === undefined ? undefined : this.#restrictingPolicy(record.boundary),
      session: session && this.#sessionPolicies(session),
      tags: mergeTags(record, session),
    };
    return { generation, id: record.id, identity };
  }

  /** Finds a user or role by its full ARN, or a session's role by name. */
  #findPrincipal({ type, arn, account, names }: Principal): StoredPrincipal | undefined {
    if (type === 'AssumedRole') return this.role(account, lastPart(names.at(-1) ?? ''));
    const name = lastPart(arn);
    const record = type === 'User' ? this.user(account, name) : this.role(account, name);
    return record?.arn === arn ? record : undefined;
  }

  #ownPolicies({ documents, attached }: PolicyHolder): PolicyDocument[] {
    return [...documents(), ...attached.flatMap((arn) => this.#attached(arn))];
  }

  #groupPolicies(record: StoredPrincipal): PolicyDocument[] {
    if (record.kind !== 'user') return [];
    return this.groupsWith(record).flatMap((group) =>
      this.#ownPolicies(group).map((document) => ({ ...document, group: group.name })),
    );
  }

  #attached(arn: string): readonly PolicyDocument[] {
    const aws = awsManagedDocument(arn);
    return aws ? [aws] : (this.managed(arn)?.documents() ?? []);
  }

  /** A deleted boundary or session policy allows nothing. */
  #restrictingPolicy(arn: string): PolicyDocument {
    return this.#attached(arn)[0] ?? cachedPolicy(DENY_ALL, 'identity');
  }

  #sessionPolicies(session: NonNullable<Principal['session']>): PolicyDocument[] | undefined {
    const texts = session.policies.map((text) => cachedPolicy(text, 'identity'));
    const all = [...texts, ...session.policyArns.map((arn) => this.#restrictingPolicy(arn))];
    return all.length === 0 ? undefined : all;
  }
}

/** Session tags override the role's tags of the same key (case-insensitively). */
function mergeTags({ tags }: StoredPrincipal, session: Principal['session']): IamIdentity['tags'] {
  const given = session?.tags ?? new Map<string, string>();
  const names = new Set([...given.keys()].map((key) => key.toLowerCase()));
  const own = tags.filter(({ key }) => !names.has(key.toLowerCase()));
  return new Map([...own.map(({ key, value }) => [key, value] as const), ...given]);
}
