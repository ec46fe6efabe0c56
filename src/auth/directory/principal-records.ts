import { formatArn, isAccount } from '../../core/arn.js';
import type { Compare, Put } from '../../core/commit.js';
import { LIMITS } from '../../core/limits.js';
import {
  flag,
  id,
  int,
  list,
  number,
  object,
  oneOf,
  optional,
  text,
  type Infer,
} from '../../protocol/schema.js';
import { seedMemorySchema, type SeedMemory } from '../../protocol/seed-rule.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Entry } from '../../store/store.js';
import { pickFields, decodeValue, encodeValue } from '../../store/value.js';
import type { Organization } from '../organization.js';
import { cachedPolicy, type PolicyDocument } from '../policies/policy-document.js';
import { principalIdsSchema } from '../policies/principal-ids.js';

/**
 * The stored records of users, groups, roles, managed policies and instance profiles, and their
 * parsed versions in the cache.
 */
const VERSION = 1;
/** Version 2 of a role added `principalIds`. */
const ROLE_VERSION = 2;
/** Version 2 of a user added `seeded`. */
const USER_VERSION = 2;

const account = id<string>((value): value is string => isAccount(value));
const word = text({ max: 1_024 });
const content = text({ min: 0, max: LIMITS.iam_document_max_chars });
const arn = text({ max: 2_048 });
const tags = list(object({ key: word, value: text({ min: 0, max: 1_024 }) }), {
  max: LIMITS.iam_tags_max,
});

const named = {
  v: oneOf(VERSION),
  /** such as `AIDA…` or `AROA…`; a resource recreated with the same name gets a new id */
  id: word,
  account,
  name: word,
  /** begins and ends with a slash */
  path: word,
  /** simulated time in seconds since 1970 */
  createdAt: number,
};
const common = { ...named, tags };
const policyLists = {
  /** inline policies, sorted by name */
  policies: list(object({ name: word, text: content }), { max: LIMITS.iam_inline_policies_max }),
  /** ARNs of managed policies, in the order of attachment */
  attached: list(arn, { max: LIMITS.iam_inline_policies_max }),
};
const withPolicies = {
  ...common,
  ...policyLists,
  /** the ARN of its permissions boundary */
  boundary: optional(arn),
};
const userSchema = object({
  ...withPolicies,
  v: oneOf(1, USER_VERSION),
  /** the access keys that a seed last gave; absent if that is not known */
  seeded: optional(seedMemorySchema),
  /** ids, oldest first; the keys are stored separately and encrypted */
  accessKeys: list(word, { max: 1_000 }),
  /** the ids of its groups */
  groups: optional(list(word, { max: LIMITS.iam_groups_per_user_max })),
});
const groupSchema = object({ ...named, ...policyLists });
const roleSchema = object({
  ...withPolicies,
  v: oneOf(1, ROLE_VERSION),
  /** its trust policy */
  trust: content,
  principalIds: principalIdsSchema,
  description: optional(content),
  maxSessionSeconds: int({ min: 1 }),
  /** for a service-linked role, the service that owns it */
  linkedService: optional(word),
});
const managedSchema = object({
  ...common,
  updatedAt: number,
  description: optional(content),
  /** oldest first */
  versions: list(object({ id: word, text: content, createdAt: number, isDefault: flag }), {
    min: 1,
    max: LIMITS.iam_policy_versions_max,
  }),
  nextVersion: int({ min: 1 }),
});
/** Instance profiles have no effect without EC2 instances, but tools create them. */
const profileSchema = object({
  ...common,
  /** the name of its role */
  role: optional(word),
});
/** The attempts to delete a service-linked role, oldest first. They outlive the role. */
const deletionsSchema = object({
  v: oneOf(VERSION),
  account,
  name: word,
  tasks: list(
    // the deletion succeeded if nothing used the role
    object({ id: word, usedBy: list(arn, { max: LIMITS.iam_role_usages_max }) }),
    { max: LIMITS.iam_deletion_tasks_max },
  ),
});
/** The last user or role that has given up a name. Client certificates depend on it. */
const formerHolderSchema = object({ v: oneOf(VERSION), id: word });
/** The access keys that a seed last gave an account's root. */
const rootSeedSchema = object({ v: oneOf(VERSION), seeded: seedMemorySchema });
/** The organization that an account belongs to. */
const organizationSchema = object({ v: oneOf(VERSION), id: word, path: word });

export type DeletionsRecord = Omit<Infer<typeof deletionsSchema>, 'v'>;
export type GroupRecord = Omit<Infer<typeof groupSchema>, 'v'>;
export type UserRecord = Omit<Infer<typeof userSchema>, 'v'>;
export type RoleRecord = Omit<Infer<typeof roleSchema>, 'v'>;
export type ManagedRecord = Omit<Infer<typeof managedSchema>, 'v'>;
export type ProfileRecord = Omit<Infer<typeof profileSchema>, 'v'>;

/** A record's store key and revision, and the values derived from the record. */
interface StoredRecord {
  readonly key: string;
  readonly modRevision: number;
  readonly arn: string;
  /** its own policies, parsed on first use */
  readonly documents: () => readonly PolicyDocument[];
}
export type StoredUser = UserRecord & StoredRecord & { readonly kind: 'user' };
export type StoredGroup = GroupRecord & StoredRecord & { readonly kind: 'group' };
export type StoredRole = RoleRecord & StoredRecord & { readonly kind: 'role' };
export type StoredPolicy = ManagedRecord & StoredRecord & { readonly kind: 'policy' };
export type StoredPrincipal = StoredUser | StoredRole;
/** Anything that has inline and attached policies. */
export type PolicyHolder = StoredPrincipal | StoredGroup;
export type StoredProfile = ProfileRecord & StoredRecord & { readonly kind: 'instance-profile' };
export type StoredIamRecord = PolicyHolder | StoredPolicy | StoredProfile;
export interface StoredRootSeed {
  readonly kind: 'root-seed';
  readonly seeded: SeedMemory;
  readonly modRevision: number;
}
/** Anything under IAM's prefix in the store. */
export type DirectoryEntry =
  | StoredIamRecord
  | StoredRootSeed
  | (Organization & { readonly kind: 'organization' })
  | { readonly kind: 'former-holder'; readonly id: string }
  | (DeletionsRecord & { readonly kind: 'role-deletions' });

export const iamArn = (
  kind: StoredIamRecord['kind'],
  { account: owner, path, name }: { account: string; path: string; name: string },
): string => formatArn('iam', '', owner, kind + path + name);

/** @throws StoreCorrupt */
export function decodeIamRecord(entry: Entry): DirectoryEntry {
  const [, kind] = entry.key.split('/');
  if (kind === 'user') {
    const record = decodeValue(entry.value, userSchema);
    return { ...record, kind, ...storedRecord(entry, iamArn(kind, record), inlineTexts(record)) };
  }
  if (kind === 'group') {
    const record = decodeValue(entry.value, groupSchema);
    return { ...record, kind, ...storedRecord(entry, iamArn(kind, record), inlineTexts(record)) };
  }
  if (kind === 'role-deletions') return { ...decodeValue(entry.value, deletionsSchema), kind };
  if (kind === 'former-holder') return { ...decodeValue(entry.value, formerHolderSchema), kind };
  if (kind === 'organization') return { ...decodeValue(entry.value, organizationSchema), kind };
  if (kind === 'root-seed') {
    return { ...decodeValue(entry.value, rootSeedSchema), kind, modRevision: entry.modRevision };
  }
  if (kind === 'role') {
    const record = decodeValue(entry.value, roleSchema);
    return { ...record, kind, ...storedRecord(entry, iamArn(kind, record), inlineTexts(record)) };
  }
  if (kind === 'instance-profile') {
    const record = decodeValue(entry.value, profileSchema);
    return { ...record, kind, ...storedRecord(entry, iamArn(kind, record), []) };
  }
  const record = decodeValue(entry.value, managedSchema);
  const current = [defaultVersion(record).text];
  return { ...record, kind: 'policy', ...storedRecord(entry, iamArn('policy', record), current) };
}

function storedRecord(entry: Entry, name: string, texts: readonly string[]): StoredRecord {
  let documents: readonly PolicyDocument[] | undefined;
  const compile = (): readonly PolicyDocument[] =>
    (documents ??= texts.map((one) => cachedPolicy(one, 'identity')));
  return { key: entry.key, modRevision: entry.modRevision, arn: name, documents: compile };
}

const inlineTexts = ({ policies }: Pick<GroupRecord, 'policies'>): string[] =>
  policies.map((policy) => policy.text);

export function defaultVersion({ versions }: ManagedRecord): ManagedRecord['versions'][number] {
  const found = versions.find(({ isDefault }) => isDefault) ?? versions[0];
  if (!found) throw new Error('a managed policy must have a version');
  return found;
}

/** Requires that a record is unchanged since it was read. */
export const unchanged = ({ key, modRevision }: StoredIamRecord): Compare => ({ key, modRevision });

/** Requires that no record with this name exists. */
export const absent = ({ key }: Put): Compare => ({ key, modRevision: null });

type AnyRecord = Pick<RoleRecord, 'account' | 'name'>;

/**
 * Creates the write function for one kind of record. Only `fields` are stored, because parsed
 * records have additional ones.
 */
const putter =
  <T extends AnyRecord>(
    toStoreKey: (account: string, name: string) => string,
    fields: readonly (keyof T & string)[],
    version = VERSION,
  ) =>
  (record: T): Put => ({
    op: 'put',
    key: toStoreKey(record.account, record.name),
    value: encodeValue(version, pickFields(record, fields)),
  });

const NAMED = ['id', 'account', 'name', 'path', 'createdAt'] as const;
const COMMON = [...NAMED, 'tags'] as const;
const WITH_POLICIES = [...COMMON, 'policies', 'attached', 'boundary'] as const;

export const putUser = putter<UserRecord>(
  KEYSPACE.iamUser,
  [...WITH_POLICIES, 'accessKeys', 'groups', 'seeded'],
  USER_VERSION,
);
export const putGroup = putter<GroupRecord>(KEYSPACE.iamGroup, [...NAMED, 'policies', 'attached']);
export const putRole = putter<RoleRecord>(
  KEYSPACE.iamRole,
  [...WITH_POLICIES, 'trust', 'principalIds', 'description', 'maxSessionSeconds', 'linkedService'],
  ROLE_VERSION,
);
export const putDeletions = putter<DeletionsRecord>(KEYSPACE.iamRoleDeletions, [
  'account',
  'name',
  'tasks',
]);
export const putManaged = putter<ManagedRecord>(KEYSPACE.iamPolicy, [
  ...COMMON,
  'updatedAt',
  'description',
  'versions',
  'nextVersion',
]);
export const putProfile = putter<ProfileRecord>(KEYSPACE.iamProfile, [...COMMON, 'role']);
export const putOrganization = (member: string, organization: Organization): Put => ({
  op: 'put',
  key: KEYSPACE.iamOrganization(member),
  value: encodeValue(VERSION, pickFields(organization, ['id', 'path'])),
});
export const putRootSeed = (owner: string, seeded: SeedMemory): Put => ({
  op: 'put',
  key: KEYSPACE.iamRootSeed(owner),
  value: encodeValue(VERSION, { seeded }),
});
export const putFormerHolder = (holder: StoredPrincipal): Put => ({
  op: 'put',
  key: KEYSPACE.iamFormerHolder(holder.kind, holder.account, holder.name),
  value: encodeValue(VERSION, { id: holder.id }),
});

/** The changed fields of a user, group or role. Groups have no boundary and no tags. */
export type HolderChange = Partial<Pick<UserRecord, 'policies' | 'attached' | 'boundary' | 'tags'>>;

export function putHolder(holder: PolicyHolder, change: HolderChange): Put {
  if (holder.kind === 'group') return putGroup({ ...holder, ...change });
  if (holder.kind === 'user') return putUser({ ...holder, ...change });
  return putRole({ ...holder, ...change });
}
