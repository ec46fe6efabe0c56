import { localizeArn, rootArn } from '../../core/arn.js';
import type { CommitPart, Compare, Write } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { newGroupId, newPolicyId, newRoleId, newUserId } from '../../core/ids.js';
import { fillCommit } from '../../store/conditional-commit.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { awsManagedPolicy } from '../policies/aws-managed.js';
import { isAccessKeyId, isSecretAccessKey } from '../../core/ids.js';
import type { Directory } from './directory.js';
import { parseSeededPolicy } from '../policies/policy-document.js';
import type { Organization } from '../organization.js';
import { parsePrincipal } from '../principal.js';
import {
  iamArn,
  putGroup,
  putManaged,
  putOrganization,
  putRole,
  putUser,
  type GroupRecord,
  type ManagedRecord,
  type RoleRecord,
  type UserRecord,
} from './principal-records.js';

interface SeededPolicy {
  readonly name: string;
  readonly text: string;
}

interface Seeded {
  readonly account: string;
  readonly name: string;
  /** begins and ends with a slash; default `/` */
  readonly path?: string | undefined;
  readonly tags?: readonly { readonly key: string; readonly value: string }[] | undefined;
}

interface SeededPrincipal extends Seeded {
  /** inline policies */
  readonly policies?: readonly SeededPolicy[] | undefined;
  /** ARNs of managed policies */
  readonly attached?: readonly string[] | undefined;
  /** the ARN of a managed policy */
  readonly boundary?: string | undefined;
}

interface SeededKey {
  readonly id: string;
  readonly secret: string;
}

export type SeededGroup = Omit<SeededPrincipal, 'tags' | 'boundary'>;

export interface SeededUser extends SeededPrincipal {
  /** the names of its groups */
  readonly groups?: readonly string[] | undefined;
  readonly accessKeys?: readonly SeededKey[] | undefined;
}

/** Access keys of an account's root. */
export interface SeededRoot {
  readonly account: string;
  readonly accessKeys: readonly SeededKey[];
}

export interface SeededMembership {
  readonly account: string;
  /** null if the account leaves its organization */
  readonly organization: Organization | null;
}

export interface SeededRole extends SeededPrincipal {
  readonly trust: string;
  readonly description?: string | undefined;
  readonly maxSessionSeconds?: number | undefined;
}

export interface SeededManaged extends Seeded {
  readonly text: string;
}

/** The initial principals and policies of an installation. */
export interface PrincipalSeed {
  readonly memberships?: readonly SeededMembership[] | undefined;
  readonly roots?: readonly SeededRoot[] | undefined;
  readonly policies?: readonly SeededManaged[] | undefined;
  readonly groups?: readonly SeededGroup[] | undefined;
  readonly users?: readonly SeededUser[] | undefined;
  readonly roles?: readonly SeededRole[] | undefined;
}

/** The part of a commit for one item of a seed; empty if nothing changes. */
interface Step {
  readonly compares: readonly Compare[];
  readonly writes: readonly Write[];
}

/** `--as` ignores trust policies, so a role that is only used in that way needs none. */
export const TRUSTS_NOBODY = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    {
      Sid: 'SeededWithoutTrustPolicy',
      Effect: 'Deny',
      Principal: { AWS: '*' },
      Action: 'sts:AssumeRole',
    },
  ],
});

const NONE: Step = { compares: [], writes: [] };
const SESSION_SECONDS = 3_600;

/**
 * Creates managed policies, groups, users, roles and access keys, in as few commits as possible.
 * Existing ones are updated and keep their ids; anything not in the seed is left alone.
 * Idempotent.
 * @param createdAt simulated time in seconds since 1970
 * @throws MalformedPolicyDocumentException, ValidationException, NoSuchEntity for an unknown
 * policy or group, EntityAlreadyExists for another principal's access key
 */
export async function seedPrincipals(
  directory: Directory,
  seed: PrincipalSeed,
  createdAt: number,
): Promise<void> {
  const { roots = [], policies = [], groups = [], users = [], roles = [] } = seed;
  const seededArns = new Set(policies.map((one) => iamArn('policy', nameAndPath(one))));
  for (const one of groups) requirePolicies(directory, seededArns, `group ${one.name}`, one);
  for (const one of users) requireGroups(directory, groups, one);
  for (const one of users) requirePolicies(directory, seededArns, `user ${one.name}`, one);
  for (const one of roles) requirePolicies(directory, seededArns, `role ${one.name}`, one);
  // users refer to their groups by id, so the groups must exist first
  await commitSteps(
    directory,
    groups.map((one) => () => groupStep(directory, one, createdAt)),
  );
  await commitSteps(directory, [
    ...(seed.memberships ?? []).map((one) => () => membershipStep(directory, one)),
    ...roots.flatMap(({ account, accessKeys }) =>
      accessKeys.map((key) => () => keyStep(directory, rootArn(account), { ...key, createdAt })),
    ),
    ...policies.map((one) => () => managedStep(directory, one, createdAt)),
    ...users.map((one) => () => userStep(directory, one, createdAt)),
    ...roles.map((one) => () => roleStep(directory, one, createdAt)),
  ]);
}

async function commitSteps(directory: Directory, steps: readonly (() => Step)[]): Promise<void> {
  let at = 0;
  while (at < steps.length) {
    let taken = 0;
    await directory.change(() => {
      // leave space for the one compare that the directory adds
      const { part, count } = fillCommit(evaluate(steps.slice(at)), 1);
      taken = count;
      return part;
    });
    at += taken;
  }
}

/** Requires that all attached policies exist: a missing one would silently deny everything. */
function requirePolicies(
  directory: Directory,
  seededArns: ReadonlySet<string>,
  whose: string,
  { account, attached = [], boundary }: SeededPrincipal,
): void {
  const exists = (arn: string): boolean =>
    seededArns.has(arn) ||
    awsManagedPolicy(arn) !== undefined ||
    directory.managed(arn)?.account === account;
  const absent = [...attached, ...(boundary === undefined ? [] : [boundary])].find(
    (arn) => !exists(localizeArn(arn)),
  );
  if (absent === undefined) return;
  const message = `${whose}: Policy ${absent} does not exist or is not attachable.`;
  throw new KeyspanError('NoSuchEntity', message);
}

function requireGroups(
  directory: Directory,
  seeded: readonly SeededGroup[],
  { account, name: user, groups = [] }: SeededUser,
): void {
  const exists = (name: string): boolean =>
    directory.group(account, name) !== undefined ||
    seeded.some((one) => one.account === account && one.name.toLowerCase() === name.toLowerCase());
  const absent = groups.find((name) => !exists(name));
  if (absent === undefined) return;
  const message = `user ${user}: The group with name ${absent} cannot be found.`;
  throw new KeyspanError('NoSuchEntity', message);
}

/** Evaluates steps only as they are needed. */
function* evaluate(steps: readonly (() => Step)[]): Iterable<CommitPart> {
  for (const step of steps) yield step();
}

const sameAs = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);
const nameAndPath = ({ account, name, path = '/' }: Seeded) => ({ account, name, path });

function membershipStep(directory: Directory, { account, organization }: SeededMembership): Step {
  if (directory.organization(account)?.path === organization?.path) return NONE;
  const key = KEYSPACE.iamOrganization(account);
  const write: Write = organization
    ? putOrganization(account, organization)
    : { op: 'delete', key };
  return { compares: [], writes: [write] };
}

function managedStep(directory: Directory, given: SeededManaged, createdAt: number): Step {
  parseSeededPolicy(given.text, 'identity');
  const present = directory.managedNamed(given.account, given.name);
  const { text, tags = [] } = given;
  if (present) {
    const { versions, path } = present;
    const isCurrent = versions.some((one) => one.isDefault && one.text === text);
    if (isCurrent && sameAs([path, present.tags], [given.path ?? '/', tags])) return NONE;
  }
  const record: ManagedRecord = {
    ...nameAndPath(given),
    id: present?.id ?? newPolicyId(),
    createdAt: present?.createdAt ?? createdAt,
    updatedAt: createdAt,
    tags,
    versions: [{ id: 'v1', text, createdAt, isDefault: true }],
    nextVersion: 2,
  };
  return putStep(putManaged(record), present?.modRevision);
}

function groupStep(directory: Directory, given: SeededGroup, createdAt: number): Step {
  const present = directory.group(given.account, given.name);
  const record: GroupRecord = {
    ...principalRecord(given),
    id: present?.id ?? newGroupId(),
    createdAt: present?.createdAt ?? createdAt,
  };
  const put = putGroup(record);
  if (present && sameBytes(putGroup(present), put)) return NONE;
  return putStep(put, present?.modRevision);
}

function userStep(directory: Directory, given: SeededUser, createdAt: number): Step {
  const { accessKeys = [], groups = [] } = given;
  const groupIds = groups.flatMap((name) => directory.group(given.account, name)?.id ?? []);
  const present = directory.user(given.account, given.name);
  const record: UserRecord = {
    ...principalRecord(given),
    id: present?.id ?? newUserId(),
    createdAt: present?.createdAt ?? createdAt,
    accessKeys: [...new Set([...(present?.accessKeys ?? []), ...accessKeys.map(({ id }) => id)])],
    ...(groupIds.length > 0 && { groups: [...new Set(groupIds)] }),
  };
  const arn = iamArn('user', record);
  const keys = accessKeys.map((key) => keyStep(directory, arn, { ...key, createdAt }));
  const put = putUser(record);
  const exists = present !== undefined && sameBytes(putUser(present), put);
  const own = exists ? NONE : putStep(put, present?.modRevision);
  return {
    compares: [...own.compares, ...keys.flatMap((one) => one.compares)],
    writes: [...own.writes, ...keys.flatMap((one) => one.writes)],
  };
}

function keyStep(
  { keys }: Directory,
  arn: string,
  { id, secret, createdAt }: SeededKey & { readonly createdAt: number },
): Step {
  if (!isAccessKeyId(id) || !isSecretAccessKey(secret)) {
    const message = `The access key ${id} has an invalid id or secret.`;
    throw new KeyspanError('ValidationException', message);
  }
  const principal = parsePrincipal(arn);
  const present = keys.stored(id);
  if (present && present.value.principal.arn !== principal.arn) {
    throw new KeyspanError(
      'EntityAlreadyExists',
      `The access key ${id} belongs to another principal.`,
    );
  }
  const bytes = Buffer.from(secret, 'utf8');
  if (present && bytes.equals(present.value.secret)) return NONE;
  const put = keys.put({ id, secret: bytes, principal, active: true, createdAt });
  return putStep(put, present?.modRevision);
}

function roleStep(directory: Directory, given: SeededRole, createdAt: number): Step {
  const { trust, description, maxSessionSeconds = SESSION_SECONDS } = given;
  parseSeededPolicy(trust, 'trust');
  const present = directory.role(given.account, given.name);
  const record: RoleRecord = {
    ...principalRecord(given),
    id: present?.id ?? newRoleId(),
    createdAt: present?.createdAt ?? createdAt,
    trust,
    maxSessionSeconds,
    ...(description !== undefined && { description }),
  };
  const put = putRole(record);
  if (present && sameBytes(putRole(present), put)) return NONE;
  return putStep(put, present?.modRevision);
}

function principalRecord(given: SeededPrincipal) {
  const { policies = [], attached = [], boundary, tags = [] } = given;
  for (const { text } of policies) parseSeededPolicy(text, 'identity');
  return {
    ...nameAndPath(given),
    tags,
    policies: policies.map(({ name, text }) => ({ name, text })),
    attached: attached.map(localizeArn),
    ...(boundary !== undefined && { boundary: localizeArn(boundary) }),
  };
}

const putStep = (put: Write & { op: 'put' }, modRevision: number | undefined): Step => ({
  compares: [{ key: put.key, modRevision: modRevision ?? null }],
  writes: [put],
});

const sameBytes = (a: { value: Uint8Array }, b: { value: Uint8Array }): boolean =>
  Buffer.compare(a.value, b.value) === 0;
