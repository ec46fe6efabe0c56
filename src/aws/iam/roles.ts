import type { CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { newRoleId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import {
  absent,
  iamArn,
  putRole,
  unchanged,
  type RoleRecord,
} from '../../auth/directory/principal-records.js';
import { parsePolicy } from '../../auth/policies/policy-document.js';
import { malformed } from '../../auth/policies/policy-errors.js';
import { BOUNDARY, on, TAGS } from '../../auth/policies/service-authorization.js';
import {
  bindPrincipals,
  listPrincipals,
  type PrincipalIds,
} from '../../auth/policies/principal-ids.js';
import { checkPrincipals } from '../../auth/rules/named-principals.js';
import { showPolicy } from '../../auth/rules/recreated-principals.js';
import { checkConditions } from '../../auth/rules/partitions.js';
import type { RuledRequest } from '../../auth/enforcement.js';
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
  profilesWith,
  requireRole,
  describeTags,
  toDate,
  type IamActions,
  type IamParts,
} from './entities.js';
import { policyLength } from '../../auth/rules/identity-policies.js';
import * as field from './fields.js';
import { pageUnderPath } from './pagination.js';
import { describeBoundary } from './users.js';
import { action, type QueryResult } from './query-service.js';

const SESSION_SECONDS = 3_600;

/** Builds the API's Role object (IAM API, Role). */
export const describeRole = ({ directory }: IamParts, role: RoleRecord): QueryResult => ({
  Path: role.path,
  RoleName: role.name,
  RoleId: role.id,
  Arn: iamArn('role', role),
  CreateDate: toDate(role.createdAt),
  AssumeRolePolicyDocument: encodePolicy(showPolicy(directory, role.principalIds, role.trust)),
  Description: role.description,
  MaxSessionDuration: role.maxSessionSeconds,
  PermissionsBoundary: describeBoundary(role.boundary),
});

/** Like `describeRole`, plus the fields that only GetRole returns. */
const describeRoleFully = (parts: IamParts, role: RoleRecord): QueryResult => ({
  ...describeRole(parts, role),
  RoleLastUsed: {},
  ...(role.tags.length > 0 && { Tags: describeTags(role.tags) }),
});

interface RoleParams {
  readonly RoleName: string;
}

export const ROLE_ACTIONS: IamActions = {
  CreateRole: action({
    request: {
      Path: field.PATH,
      ...field.role,
      AssumeRolePolicyDocument: required(field.DOCUMENT),
      Description: field.ROLE_DESCRIPTION,
      MaxSessionDuration: field.SESSION_SECONDS,
      PermissionsBoundary: field.ARN,
      Tags: field.TAGS,
    },
    access: { ...on.role(...TAGS, BOUNDARY), isNew: true, tagging: 'TagRole' },
    run: async (parts, params, caller, call) => {
      const { directory } = parts;
      const { account } = caller.principal;
      const { RoleName: name, Description, PermissionsBoundary: boundary } = params;
      const principalIds = checkTrust(parts, { caller, call }, params.AssumeRolePolicyDocument);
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
        principalIds,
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
      return { Role: { ...describeRole(parts, record), ...tags } };
    },
  }),
  GetRole: action({
    request: field.role,
    access: on.role(BOUNDARY),
    run: (parts, { RoleName }, { principal }) => ({
      Role: describeRoleFully(parts, requireRole(parts, principal.account, RoleName)),
    }),
  }),
  DeleteRole: action({
    request: field.role,
    access: on.role(BOUNDARY),
    run: deleteRole,
  }),
  ListRoles: action({
    request: { PathPrefix: field.PREFIX, ...field.page },
    access: on.list('role'),
    run: (parts, params, { principal }) => {
      const { items, fields } = pageUnderPath(parts.directory.roles(principal.account), params);
      return { Roles: items.map((role) => describeRole(parts, role)), ...fields };
    },
  }),
  UpdateAssumeRolePolicy: action({
    request: { ...field.role, ...field.document },
    access: on.role(BOUNDARY),
    run: async (parts, { RoleName, PolicyDocument: trust }, caller, call) => {
      const principalIds = checkTrust(parts, { caller, call }, trust);
      await changeRole(parts, caller.principal.account, RoleName, { trust, principalIds });
      return {};
    },
  }),
  UpdateRole: action({
    request: {
      ...field.role,
      Description: field.ROLE_DESCRIPTION,
      MaxSessionDuration: field.SESSION_SECONDS,
    },
    access: on.role(BOUNDARY),
    run: async (parts, { RoleName, Description, MaxSessionDuration }, { principal }) => {
      await changeRole(parts, principal.account, RoleName, {
        ...(Description !== undefined && { description: Description }),
        ...(MaxSessionDuration !== undefined && { maxSessionSeconds: MaxSessionDuration }),
      });
      // UpdateRole is the only change whose response has an empty result element
      return { UpdateRoleResult: {} };
    },
  }),
  UpdateRoleDescription: action({
    request: { ...field.role, Description: required(field.ROLE_DESCRIPTION) },
    access: on.role(BOUNDARY),
    run: async (parts, { RoleName, Description: description }, { principal: { account } }) => {
      await changeRole(parts, account, RoleName, { description });
      return { Role: describeRole(parts, requireRole(parts, account, RoleName)) };
    },
  }),
};

/**
 * The actions allowed in a trust policy. They are case-insensitive and may not contain wildcards.
 */
const TRUST_ACTION =
  /^sts:(?:AssumeRole(?:With(?:SAML|WebIdentity))?|SetContext|SetSourceIdentity|TagSession)$/i;

/**
 * @returns the unique ids that the policy is bound to
 * @throws MalformedPolicyDocumentException, LimitExceededException
 */
function checkTrust(
  { directory }: IamParts,
  request: RuledRequest,
  text: string,
): PrincipalIds | undefined {
  if (!isJson(text)) throw malformed('This policy contains invalid Json');
  const document = parsePolicy(text, 'trust');
  for (const { actions } of document.statements) {
    if (!actions.negated && actions.texts.every((one) => TRUST_ACTION.test(one))) continue;
    throw malformed('AssumeRole policy may only specify STS AssumeRole actions.');
  }
  const max = LIMITS.iam_trust_policy_max_chars;
  if (policyLength(text) > max)
    throw limitExceeded(`Cannot exceed quota for ACLSizePerRole: ${max}`);
  const names = listPrincipals(document);
  checkPrincipals(directory, request, { place: 'trust policy', names, refuse: invalidPrincipal });
  checkConditions(request, document);
  return bindPrincipals(directory, names);
}

function invalidPrincipal(reason: string, name: string): ExplainedError {
  const message = `Invalid principal in policy: "AWS":"${name}"`;
  return new ExplainedError('MalformedPolicyDocumentException', reason, message);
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
