import type { CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { newRoleId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import {
  absent,
  iamArn,
  putRole,
  unchanged,
  type RoleRecord,
} from '../../auth/directory/principal-records.js';
import { malformed, parsePolicy } from '../../auth/policies/policy-document.js';
import { BOUNDARY, on, TAGS } from '../../auth/policies/service-authorization.js';
import { required } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import {
  simulatedSeconds,
  deleteConflict,
  encodePolicy,
  limitExceeded,
  requireModifiableRole,
  requireNoPolicies,
  requirePolicy,
  mergeTags,
  part,
  policyLength,
  profilesWith,
  requireRole,
  describeTags,
  toDate,
  type IamActions,
  type IamParts,
} from './entities.js';
import * as field from './fields.js';
import { pageUnderPath } from './pagination.js';
import { describeBoundary } from './users.js';
import { action, type QueryResult } from '../endpoint/query-service.js';

const SESSION_SECONDS = 3_600;

/** Builds the API's Role object (IAM API, Role). */
export const describeRole = (role: RoleRecord): QueryResult => ({
  Path: role.path,
  RoleName: role.name,
  RoleId: role.id,
  Arn: iamArn('role', role),
  CreateDate: toDate(role.createdAt),
  AssumeRolePolicyDocument: encodePolicy(role.trust),
  Description: role.description,
  MaxSessionDuration: role.maxSessionSeconds,
  PermissionsBoundary: describeBoundary(role.boundary),
});

/** Like `describeRole`, plus the fields that only GetRole returns. */
const describeRoleFully = (role: RoleRecord): QueryResult => ({
  ...describeRole(role),
  RoleLastUsed: {},
  ...(role.tags.length > 0 && { Tags: describeTags(role.tags) }),
});

interface RoleParams {
  readonly RoleName: string;
}

export const ROLE_ACTIONS: IamActions = {
  CreateRole: action(
    {
      Path: field.PATH,
      ...field.role,
      AssumeRolePolicyDocument: required(field.DOCUMENT),
      Description: field.ROLE_DESCRIPTION,
      MaxSessionDuration: field.SESSION_SECONDS,
      PermissionsBoundary: field.ARN,
      Tags: field.TAGS,
    },
    { ...on.role(...TAGS, BOUNDARY), isNew: true, tagging: 'TagRole' },
    async (parts, params, { principal: { account } }) => {
      const { directory } = parts;
      const { RoleName: name, Description, PermissionsBoundary: boundary } = params;
      checkTrust(params.AssumeRolePolicyDocument);
      const record: RoleRecord = {
        id: newRoleId(),
        account,
        name,
        path: params.Path ?? '/',
        createdAt: simulatedSeconds(parts),
        tags: mergeTags([], params.Tags ?? []),
        policies: [],
        attached: [],
        trust: params.AssumeRolePolicyDocument,
        maxSessionSeconds: params.MaxSessionDuration ?? SESSION_SECONDS,
        ...(Description !== undefined && { description: Description }),
        ...(boundary !== undefined && { boundary }),
      };
      await directory.change((): CommitPart => {
        if (directory.role(account, name)) {
          throw new KeyspanError('EntityAlreadyExists', `Role with name ${name} already exists.`);
        }
        if (directory.roles(account).length >= LIMITS.iam_roles_max) {
          throw limitExceeded(`Cannot exceed quota for RolesPerAccount: ${LIMITS.iam_roles_max}`);
        }
        const held = boundary === undefined ? part([]) : requirePolicy(parts, account, boundary);
        const put = putRole(record);
        return part([...held.compares, absent(put)], ...held.writes, put);
      });
      const tags = record.tags.length > 0 ? { Tags: describeTags(record.tags) } : {};
      return { Role: { ...describeRole(record), ...tags } };
    },
  ),
  GetRole: action(field.role, on.role(BOUNDARY), (parts, { RoleName }, { principal }) => ({
    Role: describeRoleFully(requireRole(parts, principal.account, RoleName)),
  })),
  DeleteRole: action(field.role, on.role(BOUNDARY), deleteRole),
  ListRoles: action(
    { PathPrefix: field.PREFIX, ...field.page },
    on.list('role'),
    (parts, params, { principal }) => {
      const { items, fields } = pageUnderPath(parts.directory.roles(principal.account), params);
      return { Roles: items.map(describeRole), ...fields };
    },
  ),
  UpdateAssumeRolePolicy: action(
    { ...field.role, ...field.document },
    on.role(BOUNDARY),
    async (parts, { RoleName, PolicyDocument: trust }, { principal }) => {
      checkTrust(trust);
      await changeRole(parts, principal.account, RoleName, { trust });
      return {};
    },
  ),
  UpdateRole: action(
    {
      ...field.role,
      Description: field.ROLE_DESCRIPTION,
      MaxSessionDuration: field.SESSION_SECONDS,
    },
    on.role(BOUNDARY),
    async (parts, { RoleName, Description, MaxSessionDuration }, { principal }) => {
      await changeRole(parts, principal.account, RoleName, {
        ...(Description !== undefined && { description: Description }),
        ...(MaxSessionDuration !== undefined && { maxSessionSeconds: MaxSessionDuration }),
      });
      // UpdateRole is the only change whose response has an empty result element
      return { UpdateRoleResult: {} };
    },
  ),
  UpdateRoleDescription: action(
    { ...field.role, Description: required(field.ROLE_DESCRIPTION) },
    on.role(BOUNDARY),
    async (parts, { RoleName, Description: description }, { principal: { account } }) => {
      await changeRole(parts, account, RoleName, { description });
      return { Role: describeRole(requireRole(parts, account, RoleName)) };
    },
  ),
};

/**
 * The actions allowed in a trust policy. They are case-insensitive and may not contain wildcards.
 */
const TRUST_ACTION =
  /^sts:(?:AssumeRole(?:With(?:SAML|WebIdentity))?|SetContext|SetSourceIdentity|TagSession)$/i;

/** @throws MalformedPolicyDocumentException, LimitExceededException */
function checkTrust(text: string): void {
  if (!isJson(text)) throw malformed('This policy contains invalid Json');
  const { statements } = parsePolicy(text, 'trust');
  for (const { actions } of statements) {
    if (!actions.negated && actions.texts.every((one) => TRUST_ACTION.test(one))) continue;
    throw malformed('AssumeRole policy may only specify STS AssumeRole actions.');
  }
  const max = LIMITS.iam_trust_policy_max_chars;
  if (policyLength(text) > max)
    throw limitExceeded(`Cannot exceed quota for ACLSizePerRole: ${max}`);
}

const isJson = (text: string): boolean => tryOr(() => JSON.parse(text) !== undefined, false);

async function changeRole(
  parts: IamParts,
  account: string,
  name: string,
  change: Partial<RoleRecord>,
): Promise<void> {
  await parts.directory.change(() => {
    // of a service-linked role, only the description can change
    const isDescription = Object.keys(change).every((field) => field === 'description');
    const role = (isDescription ? requireRole : requireModifiableRole)(parts, account, name);
    return part([unchanged(role)], putRole({ ...role, ...change }));
  });
}

async function deleteRole(
  parts: IamParts,
  { RoleName }: RoleParams,
  { principal }: AwsCaller,
): Promise<QueryResult> {
  await parts.directory.change(() => {
    const role = requireModifiableRole(parts, principal.account, RoleName);
    requireNoPolicies(role);
    if (profilesWith(parts, role).length > 0) {
      throw deleteConflict('Cannot delete entity, must remove roles from instance profile first.');
    }
    return part([unchanged(role)], { op: 'delete', key: role.key });
  });
  return {};
}
