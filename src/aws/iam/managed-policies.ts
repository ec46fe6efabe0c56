import { KeyspanError } from '../../core/errors.js';
import { newPolicyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { lastPart } from '../../core/arn.js';
import { awsManagedPolicy, listAwsManagedPolicies } from '../../auth/policies/aws-managed.js';
import { DeniedError } from '../../auth/policies/denials/denial-advice.js';
import {
  absent,
  defaultVersion,
  iamArn,
  putManaged,
  unchanged,
  type StoredPolicy,
  type ManagedRecord,
  type PolicyHolder,
} from '../../auth/directory/principal-records.js';
import { on, TAGS, UNTAGGED } from '../../auth/policies/service-authorization.js';
import type { RuledRequest } from '../../auth/enforcement.js';
import { BOOLEAN, oneOf, required, string } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import {
  simulatedSeconds,
  deleteConflict,
  encodePolicy,
  EXACT_CASE,
  limitExceeded,
  mergeTags,
  noSuchEntity,
  part,
  requirePolicyArn,
  requireTags,
  describeTags,
  toDate,
  indexPolicyUses,
  type PolicyUses,
  getPolicyPath,
  withoutTags,
  type IamActions,
  type IamParts,
} from './entities.js';
import { checkPolicy, policyLength } from '../../auth/rules/identity-policies.js';
import * as field from './fields.js';
import { getPage, sortedByName, tagPage } from './pagination.js';
import { action, type QueryResult } from './query-service.js';

type Version = ManagedRecord['versions'][number];
interface PolicyParams {
  readonly PolicyArn: string;
}

const USAGE_FILTER = { PolicyUsageFilter: oneOf('PermissionsPolicy', 'PermissionsBoundary') };

/**
 * The actions on managed policies and their versions. AWS managed policies can only be read and
 * attached.
 */
export const MANAGED_ACTIONS: IamActions = {
  CreatePolicy: action({
    request: {
      ...field.inline,
      Path: field.POLICY_PATH,
      ...field.document,
      Description: string({ max: 1_000 }),
      Tags: field.TAGS,
    },
    access: { ...on.policy(...TAGS), isNew: true, tagging: 'TagPolicy' },
    run: async (parts, params, caller, call) => {
      const { account } = caller.principal;
      const { directory } = parts;
      const {
        PolicyName: name,
        Path: path = '/',
        PolicyDocument: text,
        Description,
        Tags = [],
      } = params;
      checkManagedPolicy(parts, { caller, call }, text);
      const createdAt = simulatedSeconds(parts);
      const record: ManagedRecord = {
        id: newPolicyId(),
        account,
        name,
        path,
        createdAt,
        updatedAt: createdAt,
        tags: mergeTags([], Tags, EXACT_CASE),
        versions: [{ id: 'v1', text, createdAt, isDefault: true }],
        nextVersion: 2,
        ...(Description !== undefined && { description: Description }),
      };
      await directory.change(() => {
        if (directory.managedNamed(account, name)) {
          throw new KeyspanError(
            'EntityAlreadyExists',
            `A policy called ${name} already exists. Duplicate names are not allowed.`,
          );
        }
        if (directory.policies(account).length >= LIMITS.iam_policies_max) {
          throw limitExceeded(
            `Cannot exceed quota for PoliciesPerAccount: ${LIMITS.iam_policies_max}`,
          );
        }
        const put = putManaged(record);
        return part([absent(put)], put);
      });
      const tags = Tags.length > 0 ? { Tags: describeTags(record.tags) } : {};
      return { Policy: { ...describePolicy(record, { attachedTo: [], bounds: [] }), ...tags } };
    },
  }),
  GetPolicy: action({
    request: field.managed,
    access: on.policy(),
    run: (parts, { PolicyArn }, caller) => getPolicy(parts, PolicyArn, caller),
  }),
  DeletePolicy: action({
    request: field.managed,
    access: on.policy(),
    run: async (parts, params, caller) => {
      await parts.directory.change(() => {
        const policy = requireManagedPolicy(parts, params, caller);
        const { attachedTo, bounds } = indexPolicyUses(parts, policy.account)(policy.arn);
        if (attachedTo.length > 0 || bounds.length > 0) {
          throw deleteConflict('Cannot delete a policy attached to entities.');
        }
        if (policy.versions.length > 1) {
          const message =
            'This policy has more than one version. ' +
            "Before you delete a policy, you must delete the policy's versions. " +
            'The default version is deleted with the policy.';
          throw deleteConflict(message);
        }
        return part([unchanged(policy)], { op: 'delete', key: policy.key });
      });
      return {};
    },
  }),
  // includes the AWS managed policies that Keyspan knows, because tools look them up by name
  ListPolicies: action({
    request: {
      Scope: oneOf('All', 'AWS', 'Local'),
      OnlyAttached: BOOLEAN,
      PathPrefix: field.POLICY_PATH,
      ...USAGE_FILTER,
      ...field.page,
    },
    access: on.list('policy'),
    run: (parts, params, { principal: { account } }) => {
      const { PathPrefix = '/', Scope = 'All', OnlyAttached = false, PolicyUsageFilter } = params;
      // an account's policy may have the same name as an AWS managed one
      const getSortName = (arn: string): string => `${lastPart(arn)} ${arn}`;
      const all = parts.directory.derive(`${Scope} policies ${account}`, () => {
        const own = Scope === 'AWS' ? [] : parts.directory.policies(account).map(({ arn }) => arn);
        const aws = Scope === 'Local' ? [] : listAwsManagedPolicies();
        return sortedByName([...own, ...aws], getSortName);
      });
      const findUses = indexPolicyUses(parts, account);
      const isWanted = (arn: string): boolean =>
        getPolicyPath(arn).startsWith(PathPrefix) &&
        (!OnlyAttached || selectUsers(findUses(arn), PolicyUsageFilter).length > 0);
      const { items, fields } = getPage(all, params, getSortName, isWanted);
      const described = items.map((arn) => {
        const policy = parts.directory.managed(arn);
        return policy
          ? describePolicy(policy, findUses(arn))
          : describeAwsManaged(arn, findUses(arn));
      });
      return { Policies: described, ...fields };
    },
  }),
  GetPolicyVersion: action({
    request: field.version,
    access: on.policy(),
    run: (parts, params, caller) => {
      const version = requireVersion(readPolicy(parts, params, caller), params.VersionId);
      return {
        PolicyVersion: { ...describeVersion(version), Document: encodePolicy(version.text) },
      };
    },
  }),
  ListPolicyVersions: action({
    request: { ...field.managed, ...field.page },
    access: on.policy(),
    run: (parts, params, caller) => {
      const versions = readPolicy(parts, params, caller).versions.toReversed();
      const { items, fields } = getPage(versions, {}, ({ id }) => id);
      return { Versions: items.map(describeVersion), ...fields };
    },
  }),
  CreatePolicyVersion: action({
    request: { ...field.managed, ...field.document, SetAsDefault: BOOLEAN },
    access: on.policy(),
    run: async (parts, params, caller, call) => {
      const { PolicyDocument: text, SetAsDefault: isDefault = false } = params;
      checkManagedPolicy(parts, { caller, call }, text);
      const createdAt = simulatedSeconds(parts);
      let created: Version | undefined;
      await changeVersions(parts, params, caller, (policy) => {
        const max = LIMITS.iam_policy_versions_max;
        if (policy.versions.length >= max) {
          throw limitExceeded(
            `A managed policy can have up to ${max} versions. ` +
              'Before you create a new version, you must delete an existing version.',
          );
        }
        created = { id: `v${policy.nextVersion}`, text, createdAt, isDefault };
        const versions = [...policy.versions, created];
        return isDefault ? withDefaultVersion(versions, created.id) : versions;
      });
      return { PolicyVersion: created && describeVersion(created) };
    },
  }),
  DeletePolicyVersion: action({
    request: field.version,
    access: on.policy(),
    run: (parts, params, caller) =>
      changeVersions(parts, params, caller, (policy) => {
        const { id, isDefault } = requireVersion(policy, params.VersionId);
        if (isDefault) throw deleteConflict('Cannot delete the default version of a policy.');
        return policy.versions.filter((one) => one.id !== id);
      }),
  }),
  SetDefaultPolicyVersion: action({
    request: field.version,
    access: on.policy(),
    run: (parts, params, caller) =>
      changeVersions(parts, params, caller, (policy) => {
        const { id } = requireVersion(policy, params.VersionId);
        return withDefaultVersion(policy.versions, id);
      }),
  }),
  TagPolicy: action({
    request: { ...field.managed, Tags: required(field.TAGS) },
    access: on.policy(...TAGS),
    run: (parts, params, caller) =>
      changeTags(parts, params, caller, (tags) =>
        mergeTags(tags, requireTags(params.Tags), EXACT_CASE),
      ),
  }),
  UntagPolicy: action({
    request: { ...field.managed, TagKeys: required(field.TAG_KEYS) },
    access: on.policy(UNTAGGED),
    run: (parts, params, caller) =>
      changeTags(parts, params, caller, (tags) => withoutTags(tags, params.TagKeys, EXACT_CASE)),
  }),
  ListPolicyTags: action({
    request: { ...field.managed, ...field.page },
    access: on.policy(),
    run: (parts, params, caller) => tagPage(readPolicy(parts, params, caller).tags, params),
  }),
  /** Lists the users, groups and roles that have a policy attached or use it as their boundary. */
  ListEntitiesForPolicy: action({
    request: {
      ...field.managed,
      EntityFilter: oneOf('User', 'Role', 'Group', 'LocalManagedPolicy', 'AWSManagedPolicy'),
      PathPrefix: field.PATH,
      ...USAGE_FILTER,
      ...field.page,
    },
    access: on.policy(),
    run: (parts, params, caller) => {
      const { PolicyArn: arn, EntityFilter, PathPrefix = '/', PolicyUsageFilter } = params;
      const { account } = caller.principal;
      readPolicy(parts, params, caller);
      const getSortName = ({ kind, name }: PolicyHolder): string => `${kind}/${name}`;
      const all = parts.directory.derive(`${PolicyUsageFilter} ${account} ${arn}`, () => {
        const uses = indexPolicyUses(parts, account)(arn);
        return sortedByName(selectUsers(uses, PolicyUsageFilter), getSortName);
      });
      const isWanted = ({ path, kind }: PolicyHolder): boolean =>
        path.startsWith(PathPrefix) && (EntityFilter?.toLowerCase() ?? kind) === kind;
      const { items, fields } = getPage(all, params, getSortName, isWanted);
      const users = items.filter(({ kind }) => kind === 'user');
      const groups = items.filter(({ kind }) => kind === 'group');
      const roles = items.filter(({ kind }) => kind === 'role');
      return {
        PolicyGroups: groups.map(({ name, id }) => ({ GroupName: name, GroupId: id })),
        PolicyUsers: users.map(({ name, id }) => ({ UserName: name, UserId: id })),
        PolicyRoles: roles.map(({ name, id }) => ({ RoleName: name, RoleId: id })),
        ...fields,
      };
    },
  }),
};

/** Those who use a policy in the way that PolicyUsageFilter names, or else in either way. */
function selectUsers({ attachedTo, bounds }: PolicyUses, usage?: string): PolicyHolder[] {
  const holders = usage === 'PermissionsBoundary' ? [] : attachedTo;
  const bounded = usage === 'PermissionsPolicy' ? [] : bounds;
  return [...new Set([...holders, ...bounded])];
}

/**
 * Finds a managed policy in the caller's account.
 * @throws NoSuchEntity; AccessDeniedException for a policy of AWS
 */
function requireManagedPolicy(
  { directory }: IamParts,
  { PolicyArn }: PolicyParams,
  { principal }: AwsCaller,
): StoredPolicy {
  requirePolicyArn(PolicyArn);
  const policy = directory.managed(PolicyArn);
  if (policy?.account === principal.account) return policy;
  if (awsManagedPolicy(PolicyArn) !== undefined) {
    throw new DeniedError('AccessDeniedException', `Only AWS can change the policy ${PolicyArn}.`);
  }
  throw noSuchEntity(`Policy ${PolicyArn} was not found.`);
}

/**
 * Reads a policy of the caller's account or of AWS. Those of AWS have only their current version.
 * @throws NoSuchEntity
 */
function readPolicy(
  parts: IamParts,
  params: PolicyParams,
  caller: AwsCaller,
): Pick<ManagedRecord, 'versions' | 'tags'> {
  const text = awsManagedPolicy(params.PolicyArn);
  if (text === undefined) return requireManagedPolicy(parts, params, caller);
  return { versions: [{ id: 'v1', text, createdAt: 0, isDefault: true }], tags: [] };
}

function requireVersion({ versions }: Pick<ManagedRecord, 'versions'>, id: string): Version {
  const version = versions.find((one) => one.id === id);
  if (version) return version;
  throw noSuchEntity(`Policy version ${id} was not found.`);
}

/** Builds the API's Policy object (IAM API, Policy). */
function describePolicy(policy: ManagedRecord, uses: PolicyUses): QueryResult {
  const arn = iamArn('policy', policy);
  return {
    PolicyName: policy.name,
    PolicyId: policy.id,
    Arn: arn,
    Path: policy.path,
    DefaultVersionId: defaultVersion(policy).id,
    ...countUses(uses),
    IsAttachable: true,
    CreateDate: toDate(policy.createdAt),
    UpdateDate: toDate(policy.updatedAt),
  };
}

const countUses = ({ attachedTo, bounds }: PolicyUses): QueryResult => ({
  AttachmentCount: attachedTo.length,
  PermissionsBoundaryUsageCount: bounds.length,
});

const describeVersion = ({ id, isDefault, createdAt }: Version): QueryResult => ({
  VersionId: id,
  IsDefaultVersion: isDefault,
  CreateDate: toDate(createdAt),
});

/**
 * Describes an AWS managed policy. Only its ARN and document are real, and the attachment counts
 * are for the caller's account.
 */
const describeAwsManaged = (arn: string, uses: PolicyUses): QueryResult => ({
  PolicyName: lastPart(arn),
  PolicyId: 'ANPAAAAAAAAAAAAAAAAAA',
  Arn: arn,
  Path: getPolicyPath(arn),
  DefaultVersionId: 'v1',
  ...countUses(uses),
  IsAttachable: true,
  CreateDate: toDate(0),
  UpdateDate: toDate(0),
});

/** @throws MalformedPolicyDocumentException, LimitExceededException */
function checkManagedPolicy(parts: IamParts, request: RuledRequest, text: string): void {
  checkPolicy(parts, request, text);
  const max = LIMITS.iam_managed_policy_max_chars;
  if (policyLength(text) > max) throw limitExceeded(`Cannot exceed quota for PolicySize: ${max}`);
}

function getPolicy(parts: IamParts, arn: string, caller: AwsCaller): QueryResult {
  const uses = indexPolicyUses(parts, caller.principal.account)(arn);
  if (awsManagedPolicy(arn) !== undefined) return { Policy: describeAwsManaged(arn, uses) };
  const policy = requireManagedPolicy(parts, { PolicyArn: arn }, caller);
  const { description: Description, tags } = policy;
  return {
    Policy: {
      ...describePolicy(policy, uses),
      Description,
      ...(tags.length > 0 && { Tags: describeTags(tags) }),
    },
  };
}

const withDefaultVersion = (versions: readonly Version[], id: string): Version[] =>
  versions.map((one) => ({ ...one, isDefault: one.id === id }));

const changeVersions = (
  parts: IamParts,
  params: PolicyParams,
  caller: AwsCaller,
  to: (policy: StoredPolicy) => readonly Version[],
): Promise<QueryResult> =>
  changePolicy(parts, params, caller, (policy) => {
    const versions = to(policy);
    const isAdded = versions.length > policy.versions.length;
    const nextVersion = policy.nextVersion + (isAdded ? 1 : 0);
    return { versions, nextVersion, updatedAt: simulatedSeconds(parts) };
  });

/** @throws InvalidInput for a policy of AWS */
function changeTags(
  parts: IamParts,
  params: PolicyParams,
  caller: AwsCaller,
  to: (tags: ManagedRecord['tags']) => ManagedRecord['tags'],
): Promise<QueryResult> {
  if (awsManagedPolicy(params.PolicyArn) !== undefined) {
    throw new KeyspanError('InvalidInput', 'An AWS managed policy cannot have tags.');
  }
  return changePolicy(parts, params, caller, ({ tags }) => ({ tags: to(tags) }));
}

async function changePolicy(
  parts: IamParts,
  params: PolicyParams,
  caller: AwsCaller,
  to: (policy: StoredPolicy) => Partial<ManagedRecord>,
): Promise<QueryResult> {
  await parts.directory.change(() => {
    const policy = requireManagedPolicy(parts, params, caller);
    return part([unchanged(policy)], putManaged({ ...policy, ...to(policy) }));
  });
  return {};
}
