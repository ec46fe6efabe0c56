import { assert } from '../../core/assert.js';
import { PARTITIONS } from '../../core/aws-partitions.js';
import { KeyspanError } from '../../core/errors.js';
import { getAwsPartition } from '../../core/arn.js';
import { INVALID_TOKEN } from '../../auth/callers/credentials.js';
import { on, type ActionAccess } from '../../auth/policies/service-authorization.js';
import type { AuditOptions } from '../endpoint/audited-operations.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';
import { ACCESS_KEY_ACTIONS } from './access-keys.js';
import { iamAccess } from './access.js';
import type { IamActions, IamParts } from './entities.js';
import { GROUP_ACTIONS } from './groups.js';
import { MANAGED_ACTIONS } from './managed-policies.js';
import { POLICY_ACTIONS } from './policies.js';
import { PROFILE_ACTIONS } from './profiles.js';
import { ROLE_ACTIONS } from './roles.js';
import { SERVICE_ROLE_ACTIONS } from './service-roles.js';
import { USER_ACTIONS } from './users.js';
import { queryService } from './query-service.js';

export const IAM_ACTIONS: IamActions = {
  ...USER_ACTIONS,
  ...GROUP_ACTIONS,
  ...ROLE_ACTIONS,
  ...SERVICE_ROLE_ACTIONS,
  ...POLICY_ACTIONS,
  ...MANAGED_ACTIONS,
  ...PROFILE_ACTIONS,
  ...ACCESS_KEY_ACTIONS,
};

/** Looks up a permission: that of an action, or PassRole, which is no action. */
export function findAccess(permission: string): ActionAccess {
  if (permission === 'PassRole') return on.role('iam:AssociatedResourceArn', 'iam:PassedToService');
  const declared = IAM_ACTIONS[permission];
  assert(declared, 'actions name only permissions that exist');
  return declared.access;
}

/**
 * IAM has one endpoint in each partition. CloudTrail and aws:RequestedRegion name its region,
 * whichever region the client is set to.
 */
const findGlobalRegion = (partition = getAwsPartition()): string =>
  partition === 'aws-cn' ? 'cn-north-1' : PARTITIONS[partition].globalRegion;

/** AWS Identity and Access Management (2010-05-08): users, groups, roles and their policies. */
export function iamService(parts: IamParts, options: AuditOptions): AwsOperations {
  const service = queryService({
    ...options,
    name: 'iam',
    actions: IAM_ACTIONS,
    parts,
    access: (name, params, caller) => iamAccess(parts, findAccess, name, params, caller),
    identities: parts.directory,
    simulated: parts.simulated,
    admit: refuseSessionToken,
  });
  const region = findGlobalRegion();
  return {
    perform: (action, params, caller, ...rest) =>
      service.perform(action, params, { ...caller, region }, ...rest),
    auditFault: (request) =>
      service.auditFault?.({ ...request, caller: { ...request.caller, region } }),
  };
}

/** Credentials from GetSessionToken cannot call IAM (AWS STS API, GetSessionToken). */
function refuseSessionToken({ principal }: AwsCaller): void {
  if (!principal.session || principal.type === 'AssumedRole') return;
  throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
}
