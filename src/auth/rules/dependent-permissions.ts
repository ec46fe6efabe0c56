// The rules about permissions that an action needs in other services.
import { formatArn } from '../../core/arn.js';
import { EC2_PERMISSIONS, type AwsRuleId } from '../../protocol/aws/rules.js';
import { serviceRoleArn } from '../directory/service-roles.js';
import {
  accessRequest,
  accountPolicies,
  authorize,
  type AccessCaller,
  type AccessParts,
  type Permission,
} from '../policies/account-access.js';
import { evaluate } from '../policies/evaluate.js';
import type { LinkedService } from '../policies/identities.js';
import { parsePrincipal } from '../principal.js';
import { isEnforced, noteBreach, type RuledRequest } from './enforcement.js';

interface Request extends RuledRequest {
  readonly action: string;
  readonly caller: AccessCaller;
}

/** @throws AccessDeniedException, as do the other `require` functions, if the rule is enforced */
export function requireMultiRegionPermission(parts: AccessParts, request: Request): void {
  const needed = linkPermission(request, 'mrk.kms.amazonaws.com');
  requireDependent(parts, request, 'multi-region-permission', [needed]);
}

export function requireKeyStorePermissions(parts: AccessParts, request: Request): void {
  requireDependent(parts, request, 'key-store-permission', [
    { action: 'cloudhsm:DescribeClusters', resource: '*' },
    ...unlessRoleExists(parts, linkPermission(request, 'cks.kms.amazonaws.com')),
  ]);
}

export function requireClusterPermission(parts: AccessParts, request: Request): void {
  const needed = unlessRoleExists(parts, linkPermission(request, 'cloudhsm.amazonaws.com'));
  requireDependent(parts, request, 'cluster-permission', needed);
}

export function noteEc2Permissions(
  parts: AccessParts,
  request: Request & { readonly action: keyof typeof EC2_PERMISSIONS },
): void {
  const { region, principal } = request.caller;
  const needed = Object.entries(EC2_PERMISSIONS[request.action]).map(([action, type]) => ({
    action,
    resource: type === '*' ? type : formatArn('ec2', region, principal.account, `${type}/*`),
  }));
  noteMissing(parts, request, 'ec2-permission', needed);
}

const linkPermission = ({ caller }: Request, service: LinkedService): Permission => ({
  action: 'iam:CreateServiceLinkedRole',
  resource: serviceRoleArn(caller.principal.account, service),
  conditions: () => [['iam:awsservicename', [service]]],
});

const unlessRoleExists = ({ identities }: AccessParts, link: Permission): Permission[] =>
  identities?.of(parsePrincipal(link.resource)).arn === undefined ? [link] : [];

function requireDependent(
  parts: AccessParts,
  request: Request,
  rule: AwsRuleId,
  needed: readonly Permission[],
): void {
  const isUnderTest = request.caller.principal.isUnderTest ?? parts.identities?.isUnderTest;
  if (isUnderTest || isEnforced(parts.identities, rule)) authorize(parts, needed, request.caller);
  else noteMissing(parts, request, rule, needed);
}

function noteMissing(
  parts: AccessParts,
  { action, caller, call }: Request,
  rule: AwsRuleId,
  needed: readonly Permission[],
): void {
  const policies = accountPolicies(parts, caller);
  const missing = needed
    .filter((one) => !evaluate(accessRequest(parts, one, caller), policies).allowed)
    .map((one) => one.action);
  if (missing.length === 0) return;
  noteBreach(call, { rule, subject: `the caller of ${action} lacks ${missing.join(', ')}` });
}
