import { KeyspanError } from '../../core/errors.js';
import { INVALID_TOKEN } from '../../auth/callers/credentials.js';
import type { IamAction } from '../../protocol/aws/iam.js';
import type { AuditOptions } from '../endpoint/audited-operations.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';
import { accessKeyActions } from './access-keys.js';
import { iamAccess } from './access.js';
import type { IamParts } from './entities.js';
import { groupActions } from './groups.js';
import { managedActions } from './managed-policies.js';
import { policyActions } from './policies.js';
import { profileActions } from './profiles.js';
import { roleActions } from './roles.js';
import { serviceRoleActions } from './service-roles.js';
import { userActions } from './users.js';
import { queryService, type QueryActions } from '../endpoint/query-service.js';

const iamActions = (parts: IamParts): QueryActions => ({
  ...userActions(parts),
  ...groupActions(parts),
  ...roleActions(parts),
  ...serviceRoleActions(parts),
  ...policyActions(parts),
  ...managedActions(parts),
  ...profileActions(parts),
  ...accessKeyActions(parts),
});

/** AWS Identity and Access Management (2010-05-08): users, groups, roles and their policies. */
export const iamService = (parts: IamParts, options: AuditOptions): AwsOperations =>
  queryService({
    ...options,
    name: 'iam',
    actions: iamActions(parts),
    access: (name, params, caller) => iamAccess(parts, name as IamAction, params, caller),
    identities: parts.directory,
    simulated: parts.simulated,
    admit: refuseSessionToken,
  });

/** Credentials from GetSessionToken cannot call IAM (AWS STS API, GetSessionToken). */
function refuseSessionToken({ principal }: AwsCaller): void {
  if (!principal.session || principal.type === 'AssumedRole') return;
  throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
}
