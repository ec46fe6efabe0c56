import { isDeepStrictEqual } from 'node:util';
import { localizeArn } from '../../core/arn.js';
import { joinParts, type CommitPart, type Write } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { newGroupId, newPolicyId, newRoleId, newUserId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { SeedReport } from '../../protocol/seed-rule.js';
import { fillCommit } from '../../store/conditional-commit.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { awsManagedPolicy } from '../policies/aws-managed.js';
import type { Directory } from './directory.js';
import { parseSeededPolicy } from '../policies/policy-document.js';
import { bindPrincipals, listPrincipals } from '../policies/principal-ids.js';
import {
  nameRebinding,
  rebindPrincipals,
  type ListedPrincipals,
} from '../policies/seed-binding.js';
import { isSamePolicy, keepOmitted, listLostPolicies, listLostTags } from './layered-principals.js';
import {
  TRUSTS_NOBODY,
  type PrincipalSeed,
  type Seeded,
  type SeededGroup,
  type SeededManaged,
  type SeededMembership,
  type SeededPrincipal,
  type SeededRole,
  type SeededRoot,
  type SeededUser,
} from './principal-seed.js';
import {
  defaultVersion,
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
import {
  followAccessKeys,
  followRootKeys,
  listRootKeys,
  type FollowedKeys,
  type SeedPass,
} from './seeded-access-keys.js';

/** The part of a commit for one item of a seed; empty if nothing changes. */
interface Step extends CommitPart {
  /** absent for an item that is new */
  readonly report?: SeedReport | undefined;
  /** the ids of the access keys that it withdraws */
  readonly freedIds?: readonly string[];
}

const NONE: Step = { compares: [], writes: [] };
const SESSION_SECONDS = 3_600;

/**
 * Makes every check of `seedPrincipals`, and changes nothing.
 * @throws MalformedPolicyDocumentException, ValidationException, NoSuchEntity for an unknown
 * policy or group, EntityAlreadyExists for another principal's access key, KeyspanConfig
 */
export function checkPrincipalSeed(directory: Directory, seed: PrincipalSeed): void {
  const { policies = [], groups = [], users = [], roles = [] } = seed;
  const seededArns = new Set(policies.map((one) => iamArn('policy', nameAndPath(one))));
  for (const one of groups) requirePolicies(directory, seededArns, `group ${one.name}`, one);
  for (const one of users) requireGroups(directory, groups, one);
  for (const one of users) requirePolicies(directory, seededArns, `user ${one.name}`, one);
  for (const one of roles) requirePolicies(directory, seededArns, `role ${one.name}`, one);
  const pass = toPass(directory, seed, 0);
  const freedIds = new Set(listWithdrawals(pass, seed).flatMap((step) => step().freedIds ?? []));
  for (const step of listStages({ ...pass, freedIds }, seed).flat()) step();
}

/**
 * Creates managed policies, groups, users, roles and access keys, in as few commits as possible.
 * Existing ones are updated and keep their ids; anything not in the seed is left alone. Access keys
 * follow src/protocol/seed-rule.ts. Idempotent.
 * @param createdAt simulated time in seconds since 1970
 * @throws the errors of `checkPrincipalSeed`
 */
export async function seedPrincipals(
  directory: Directory,
  seed: PrincipalSeed,
  createdAt: number,
): Promise<SeedReport[]> {
  checkPrincipalSeed(directory, seed);
  const pass = toPass(directory, seed, createdAt);
  const withdrawals = listWithdrawals(pass, seed).filter((step) => step().writes.length > 0);
  const reports: SeedReport[][] = [];
  for (const steps of [withdrawals, ...listStages(pass, seed)]) {
    reports.push(await commitSteps(directory, steps));
  }
  return reports.flat();
}

function toPass(directory: Directory, seed: PrincipalSeed, createdAt: number): SeedPass {
  const { unrecorded, isLayer, isOverride } = seed;
  return { directory, createdAt, unrecorded, isLayer, isOverride };
}

export const listSeededArns = ({ users = [], roles = [] }: PrincipalSeed): ListedPrincipals =>
  new Set([
    ...users.map((one) => iamArn('user', nameAndPath(one))),
    ...roles.map((one) => iamArn('role', nameAndPath(one))),
  ]);

/** Access keys are withdrawn first, so that a seed can move one to another principal. */
function listWithdrawals(
  pass: SeedPass,
  { roots = [], users = [] }: PrincipalSeed,
): (() => Step)[] {
  const withdrawing = { ...pass, isWithdrawing: true };
  const steps = [
    ...roots.map((root) => () => rootStep(withdrawing, root)),
    ...users.map((user) => () => userStep(withdrawing, user)),
  ];
  return steps.map((evaluateStep) => () => {
    const step = evaluateStep();
    return step.freedIds?.length ? step : NONE;
  });
}

/** Each stage needs the ids that the stages before it have committed. */
function listStages(pass: SeedPass, seed: PrincipalSeed): (() => Step)[][] {
  const { directory } = pass;
  const { memberships = [], roots = [], policies = [], groups = [], users = [], roles = [] } = seed;
  const listed = listSeededArns(seed);
  const roleSteps = roles.map((one) => {
    const isNew = !directory.role(one.account, one.name);
    return () => ({ ...roleStep(pass, one, listed), ...(isNew && { report: undefined }) });
  });
  return [
    groups.map((one) => () => groupStep(pass, one)),
    [
      ...memberships.map((one) => () => membershipStep(directory, one)),
      ...roots.map((one) => () => rootStep(pass, one)),
      ...policies.map((one) => () => managedStep(pass, one)),
      ...users.map((one) => () => userStep(pass, one)),
      ...roleSteps,
    ],
    // binds the trust policies to the users and roles that are new
    roleSteps,
  ];
}

async function commitSteps(
  directory: Directory,
  steps: readonly (() => Step)[],
): Promise<SeedReport[]> {
  const reports: SeedReport[] = [];
  for (let at = 0; at < steps.length;) {
    let taken: Step[] = [];
    await directory.change(() => {
      const evaluated: Step[] = [];
      // leave space for the one compare that the directory adds
      const { part, count } = fillCommit(evaluate(steps.slice(at), evaluated), 1);
      taken = evaluated.slice(0, count);
      return part;
    });
    at += taken.length;
    reports.push(...taken.flatMap(({ report }) => report ?? []));
  }
  return reports;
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

/** Evaluates steps only as they are needed, and adds each to `evaluated`. */
function* evaluate(steps: readonly (() => Step)[], evaluated: Step[]): Iterable<CommitPart> {
  for (const evaluateStep of steps) {
    const step = evaluateStep();
    evaluated.push(step);
    yield step;
  }
}

/** The fields of a seed that a record has under the same name. */
const REPORTED_FIELDS = [
  'name',
  'path',
  'tags',
  'policies',
  'attached',
  'boundary',
  'groups',
  'trust',
  'description',
  'maxSessionSeconds',
] as const;
type Reported = { readonly [F in (typeof REPORTED_FIELDS)[number]]?: unknown };

const listChanged = (present: Reported, record: Reported): string[] =>
  REPORTED_FIELDS.filter((field) => !isDeepStrictEqual(present[field] ?? [], record[field] ?? []));

const nameAndPath = ({ account, name, path = '/' }: Seeded) => ({ account, name, path });

function membershipStep(directory: Directory, { account, organization }: SeededMembership): Step {
  if (directory.organization(account)?.path === organization?.path) return NONE;
  const key = KEYSPACE.iamOrganization(account);
  const write: Write = organization
    ? putOrganization(account, organization)
    : { op: 'delete', key };
  const isNew = directory.organization(account) === undefined;
  const report = isNew ? undefined : { entry: `account/${account}`, changed: ['organization'] };
  return { compares: [], writes: [write], report };
}

function managedStep({ directory, createdAt, isLayer }: SeedPass, entry: SeededManaged): Step {
  parseSeededPolicy(entry.text, 'identity');
  const present = directory.managedNamed(entry.account, entry.name);
  const given = isLayer ? keepOmitted(entry, present, ['tags']) : entry;
  const { text, tags = [] } = given;
  const isCurrent = present?.versions.some((one) => one.isDefault && one.text === text);
  const settings = [given.path ?? '/', tags];
  if (isCurrent && isDeepStrictEqual([present?.path, present?.tags], settings)) return NONE;
  const record: ManagedRecord = {
    ...nameAndPath(given),
    id: present?.id ?? newPolicyId(),
    createdAt: present?.createdAt ?? createdAt,
    updatedAt: createdAt,
    tags,
    versions: [{ id: 'v1', text, createdAt, isDefault: true }],
    nextVersion: 2,
  };
  const changed = present && [...listChanged(present, record), ...(isCurrent ? [] : ['policy'])];
  const name = `policy/${given.name}`;
  const isReplaced = present && !isSamePolicy(defaultVersion(present).text, text);
  const report = changed && { entry: name, changed, replacedPolicies: isReplaced ? [name] : [] };
  return { ...putStep(putManaged(record), present?.modRevision), report };
}

const GROUP_FIELDS = ['policies', 'attached'] as const;
const PRINCIPAL_FIELDS = [...GROUP_FIELDS, 'tags', 'boundary'] as const;
const ROLE_FIELDS = [...PRINCIPAL_FIELDS, 'trust', 'description', 'maxSessionSeconds'] as const;

function groupStep({ directory, createdAt, isLayer }: SeedPass, entry: SeededGroup): Step {
  const present = directory.group(entry.account, entry.name);
  const given = isLayer ? keepOmitted(entry, present, GROUP_FIELDS) : entry;
  const record: GroupRecord = {
    ...principalRecord(given),
    id: present?.id ?? newGroupId(),
    createdAt: present?.createdAt ?? createdAt,
  };
  return recordStep(directory, putGroup, present, record);
}

function userStep(pass: SeedPass, entry: SeededUser): Step {
  const { directory, createdAt, isLayer } = pass;
  const present = directory.user(entry.account, entry.name);
  const given = isLayer ? keepOmitted(entry, present, PRINCIPAL_FIELDS) : entry;
  const listedIds = given.groups?.flatMap((name) => directory.group(given.account, name)?.id ?? []);
  const groupIds = listedIds ?? (isLayer ? present?.groups : undefined) ?? [];
  const matching: UserRecord = {
    ...principalRecord(given),
    id: present?.id ?? newUserId(),
    createdAt: present?.createdAt ?? createdAt,
    accessKeys: [],
    ...(groupIds.length > 0 && { groups: [...new Set(groupIds)] }),
  };
  const user = pass.isWithdrawing ? (present ?? matching) : matching;
  const arn = iamArn('user', user);
  const holder = { arn, ids: present?.accessKeys ?? [], memory: present?.seeded };
  const keys = followAccessKeys(pass, holder, given.accessKeys);
  const record: UserRecord = { ...user, accessKeys: keys.ids, seeded: keys.memory };
  return withAccessKeys(recordStep(directory, putUser, present, record), keys);
}

function rootStep(pass: SeedPass, { account, accessKeys }: SeededRoot): Step {
  const entry = `the root of ${account}`;
  const present = listRootKeys(pass.directory, account);
  if (!accessKeys) return pass.isLayer ? NONE : { ...NONE, report: { entry, kept: present } };
  const report = present.length > 0 ? { entry } : undefined;
  return withAccessKeys({ ...NONE, report }, followRootKeys(pass, { account, accessKeys }));
}

function withAccessKeys(own: Step, { part, changes, undecided, spared = [] }: FollowedKeys): Step {
  const { report } = own;
  const changed = [...(report?.changed ?? []), ...changes.map(({ name }) => name)];
  return {
    ...joinParts(own, part),
    report: report && { ...report, changed, undecided, spared },
    freedIds: changes.flatMap(({ step, element }) => (step === 'withdraw' ? element : [])),
  };
}

function roleStep(pass: SeedPass, entry: SeededRole, listed: ListedPrincipals): Step {
  const { directory, createdAt, isLayer } = pass;
  const present = directory.role(entry.account, entry.name);
  const given = isLayer ? keepOmitted(entry, present, ROLE_FIELDS) : entry;
  const { trust = TRUSTS_NOBODY, description, maxSessionSeconds = SESSION_SECONDS } = given;
  // a trust policy that a layer omits keeps its bindings
  const names = listTrusted(entry);
  const isAsGiven = present && isDeepStrictEqual(JSON.parse(present.trust), JSON.parse(trust));
  const former = present?.principalIds;
  const rebound = isAsGiven && rebindPrincipals(directory, listed, { names, principalIds: former });
  const record: RoleRecord = {
    ...principalRecord(given),
    id: present?.id ?? newRoleId(),
    createdAt: present?.createdAt ?? createdAt,
    trust,
    principalIds: isAsGiven ? rebound || former : bindPrincipals(directory, names),
    maxSessionSeconds,
    ...(description !== undefined && { description }),
    ...(isLayer && { linkedService: present?.linkedService }),
  };
  const { report, ...part } = recordStep(directory, putRole, present, record);
  const changed = [...(report?.changed ?? []), ...(rebound ? [nameRebinding('trust')] : [])];
  return { ...part, report: report && { ...report, changed } };
}

function listTrusted({ name, trust = TRUSTS_NOBODY }: SeededRole): string[] {
  const arns = listPrincipals(parseSeededPolicy(trust, 'trust')).map(localizeArn);
  const max = LIMITS.policy_principal_ids_max;
  if (arns.length > max) {
    const message = `role ${name}: A trust policy can name at most ${max} principals.`;
    throw new KeyspanError('ValidationException', message);
  }
  return arns;
}

/** Writes a group, a user or a role, unless it is stored like that already. */
function recordStep<R extends GroupRecord>(
  directory: Directory,
  toPut: (record: R) => Write & { op: 'put' },
  present: (R & { readonly kind: string; readonly modRevision: number }) | undefined,
  record: R,
): Step {
  const put = toPut(record);
  if (!present) return putStep(put, undefined);
  const step = sameBytes(toPut(present), put) ? NONE : putStep(put, present.modRevision);
  const entry = `${present.kind}/${record.name}`;
  const replacedPolicies = listLostPolicies(directory, present, record).map(
    (policy) => `${policy} of ${entry}`,
  );
  const changed = listChanged(present, record);
  const replacedLabels = listLostTags(present, record);
  return { ...step, report: { entry, changed, replacedPolicies, replacedLabels } };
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
