import type { Compare, CommitPart, Write } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { lastPart } from '../../core/arn.js';
import type { Tag } from '../../auth/policies/action-conditions.js';
import { awsManagedDocument } from '../../auth/policies/aws-managed.js';
import type { Directory } from '../../auth/directory/directory.js';
import { servicePolicyPrefix } from '../../auth/directory/service-roles.js';
import {
  putManaged,
  unchanged,
  type PolicyHolder,
  type StoredGroup,
  type StoredPrincipal,
  type StoredProfile,
  type StoredRole,
  type StoredUser,
} from '../../auth/directory/principal-records.js';
import type { QueryActions } from './query-service.js';
import type { RequestTags } from './fields.js';
import type { AwsCaller } from '../endpoint/service.js';

/** The dependencies of IAM's actions. */
export interface IamParts {
  readonly directory: Directory;
  /** simulated time in milliseconds since 1970 */
  readonly simulated: () => number;
  /** lists the ARNs of the resources that keep a service-linked role from being deleted */
  readonly findServiceResources?: (account: string, service: string) => readonly string[];
}
export type IamActions = QueryActions<IamParts>;

export const simulatedSeconds = ({ simulated }: IamParts): number =>
  Math.floor(simulated() / 1_000);
export const toDate = (seconds: number): Date => new Date(seconds * 1_000);

/** URL-encodes a policy (RFC 3986), as IAM does in responses. */
export const encodePolicy = (text: string): string =>
  encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
  );

export const noSuchEntity = (message: string): KeyspanError =>
  new KeyspanError('NoSuchEntity', message);
export const deleteConflict = (message: string): KeyspanError =>
  new KeyspanError('DeleteConflict', message);
export const limitExceeded = (message: string): KeyspanError =>
  new KeyspanError('LimitExceededException', message);

/** @throws NoSuchEntity */
export function requireUser({ directory }: IamParts, account: string, name: string): StoredUser {
  const user = directory.user(account, name);
  if (user) return user;
  throw noSuchEntity(`The user with name ${name} cannot be found.`);
}

/**
 * Finds the named user, or else the caller.
 * @throws NoSuchEntity; ValidationException if no user is named and the caller is not a user
 */
export function requireUserOrCaller(
  parts: IamParts,
  { UserName }: { UserName?: string },
  { principal }: AwsCaller,
): StoredUser {
  if (UserName !== undefined) return requireUser(parts, principal.account, UserName);
  if (principal.type === 'User') {
    return requireUser(parts, principal.account, lastPart(principal.arn));
  }
  const message = 'Must specify userName when calling with non-User credentials';
  throw new KeyspanError('ValidationException', message);
}

/** @throws NoSuchEntity */
export function requireRole({ directory }: IamParts, account: string, name: string): StoredRole {
  const role = directory.role(account, name);
  if (role) return role;
  throw noSuchEntity(`The role with name ${name} cannot be found.`);
}

/**
 * Finds a role whose policies, trust or existence is about to change.
 * @throws NoSuchEntity; UnmodifiableEntity for a service-linked role
 */
export function requireModifiableRole(parts: IamParts, account: string, name: string): StoredRole {
  const role = requireRole(parts, account, name);
  if (role.linkedService === undefined) return role;
  const message =
    `Cannot perform the operation on the protected role '${role.name}' - ` +
    'this role is only modifiable by AWS';
  throw new KeyspanError('UnmodifiableEntity', message);
}

/** @throws NoSuchEntity */
export function requireGroup({ directory }: IamParts, account: string, name: string): StoredGroup {
  const group = directory.group(account, name);
  if (group) return group;
  throw noSuchEntity(`The group with name ${name} cannot be found.`);
}

/** @throws DeleteConflict */
export function requireNoPolicies({ policies, attached }: PolicyHolder): void {
  const must = 'Cannot delete entity, must';
  if (policies.length > 0) throw deleteConflict(`${must} delete policies first.`);
  if (attached.length > 0) throw deleteConflict(`${must} detach all policies first.`);
}

/**
 * Returns a commit part that rewrites a managed policy unchanged, which keeps it from being deleted
 * while it is being attached.
 * @throws NoSuchEntity if the account has no such policy; InvalidInput if it is not a policy ARN;
 * PolicyNotAttachable
 */
export function requirePolicy({ directory }: IamParts, account: string, arn: string): CommitPart {
  if (awsManagedDocument(arn) && arn.startsWith(servicePolicyPrefix())) {
    const message = 'Cannot attach a Service Role Policy to a Customer Role.';
    throw new KeyspanError('PolicyNotAttachable', message);
  }
  if (awsManagedDocument(arn) && getPolicyPath(arn) === '/root-task/') {
    const message = `Policy ${arn} is only for the sessions of sts:AssumeRoot.`;
    throw new KeyspanError('PolicyNotAttachable', message);
  }
  if (awsManagedDocument(arn)) return { compares: [], writes: [] };
  requirePolicyArn(arn);
  const policy = directory.managed(arn);
  if (policy?.account !== account) {
    throw noSuchEntity(`Policy ${arn} does not exist or is not attachable.`);
  }
  return { compares: [unchanged(policy)], writes: [putManaged(policy)] };
}

export interface PolicyUses {
  readonly attachedTo: PolicyHolder[];
  /** the users and roles that have the policy as their boundary */
  readonly bounds: StoredPrincipal[];
}

/** Returns a lookup by a policy's ARN. */
export function indexPolicyUses(
  { directory }: IamParts,
  account: string,
): (arn: string) => PolicyUses {
  const index = directory.derive(`policy uses ${account}`, () => listUses(directory, account));
  return (arn) => index.get(arn) ?? { attachedTo: [], bounds: [] };
}

function listUses(directory: Directory, account: string): Map<string, PolicyUses> {
  const index = new Map<string, PolicyUses>();
  const findUses = (arn: string): PolicyUses => {
    const uses = index.get(arn) ?? { attachedTo: [], bounds: [] };
    index.set(arn, uses);
    return uses;
  };
  const principals = [...directory.users(account), ...directory.roles(account)];
  for (const holder of [...principals, ...directory.groups(account)]) {
    for (const arn of holder.attached) findUses(arn).attachedTo.push(holder);
  }
  for (const one of principals) if (one.boundary) findUses(one.boundary).bounds.push(one);
  return index;
}

/** The instance profiles that contain a given role. */
export const profilesWith = (
  { directory }: IamParts,
  { account, name }: StoredRole,
): StoredProfile[] => directory.profiles(account).filter(({ role }) => role === name);

export const part = (compares: Compare[], ...writes: Write[]): CommitPart => ({ compares, writes });

const POLICY_ARN = /^arn:aws[a-z-]*:iam::(?:\d{12}|aws):policy\/[!-~]*$/;

export const isPolicyArn = (arn: string): boolean => POLICY_ARN.test(arn);

/** The path in the ARN of a managed policy. */
export const getPolicyPath = (arn: string): string =>
  arn.slice(arn.indexOf('/'), arn.lastIndexOf('/') + 1);

/** @throws InvalidInput if it is not a managed policy ARN */
export function requirePolicyArn(arn: string): void {
  if (!isPolicyArn(arn)) throw new KeyspanError('InvalidInput', `ARN ${arn} is not valid.`);
}

/** Maps the keys that name the same tag to the same text. */
type TagIdentity = (key: string) => string;
/** for users, roles and sessions */
const ANY_CASE: TagIdentity = (key) => key.toLowerCase();
/** for policies and instance profiles (IAM user guide, "Tags for IAM resources") */
export const EXACT_CASE: TagIdentity = (key) => key;

/** Returns an error message if tag keys are duplicated or reserved. */
export function tagProblem(keys: readonly string[], identify = ANY_CASE): string | undefined {
  if (new Set(keys.map(identify)).size !== keys.length) {
    const rule = identify === ANY_CASE ? ' Please note that Tag keys are case insensitive.' : '';
    return `Duplicate tag keys found.${rule}`;
  }
  const isReserved = keys.some((key) => key.toLowerCase().startsWith('aws:'));
  return isReserved ? 'aws: prefixed tag key names are not allowed for external use.' : undefined;
}

/** @throws InvalidInput if an action that only adds tags has none */
export function requireTags(given: NonNullable<RequestTags>): NonNullable<RequestTags> {
  if (given.length > 0) return given;
  throw new KeyspanError('InvalidInput', 'The list of tags must not be empty.');
}

/**
 * Adds tags, replacing those with the same key.
 * @throws InvalidInput, LimitExceededException
 */
export function mergeTags(
  present: readonly Tag[],
  given: NonNullable<RequestTags>,
  identify = ANY_CASE,
): Tag[] {
  const keys = given.map(({ Key }) => Key);
  const problem = tagProblem(keys, identify);
  if (problem !== undefined) throw new KeyspanError('InvalidInput', problem);
  const kept = withoutTags(present, keys, identify);
  const merged = [...kept, ...given.map(({ Key, Value }) => ({ key: Key, value: Value }))];
  if (merged.length > LIMITS.iam_tags_max) {
    throw limitExceeded(`Cannot exceed quota for TagsPerResource: ${LIMITS.iam_tags_max}`);
  }
  return merged;
}

export const describeTags = (tags: readonly Tag[]): { Key: string; Value: string }[] =>
  tags.map(({ key, value }) => ({ Key: key, Value: value }));

export function withoutTags(
  present: readonly Tag[],
  keys: readonly string[],
  identify = ANY_CASE,
): Tag[] {
  const gone = new Set(keys.map(identify));
  return present.filter(({ key }) => !gone.has(identify(key)));
}
