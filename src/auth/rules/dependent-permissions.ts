// The rules about permissions that an action needs besides its own.
import { formatArn } from '../../core/arn.js';
import type { ErrorCode } from '../../core/errors.js';
import { NETWORK_ACTIONS } from '../../protocol/aws/dependent-actions.js';
import { AWS_RULES, type AwsRuleId } from '../../protocol/rules/aws-rules.js';
import { serviceRoleArn } from '../directory/service-roles.js';
import {
  buildChecks,
  type AccessCaller,
  type AccessParts,
  type Permission,
} from '../policies/account-access.js';
import {
  DeniedError,
  explainDenial,
  type Authorization,
} from '../policies/denials/denial-advice.js';
import { formatDenial } from '../policies/denial.js';
import { evaluate, type DenyReason } from '../policies/evaluate.js';
import { explain } from '../policies/explain.js';
import type { Identities, LinkedService } from '../policies/identities.js';
import type { ObservedAuthorization } from '../policies/permission-observer.js';
import { parsePrincipal } from '../principal.js';
import { isEnforced, noteBreach, noteRefusal, type RuledRequest } from '../enforcement.js';

interface Request extends RuledRequest {
  readonly action: string;
  readonly caller: AccessCaller;
}

interface Dependency {
  readonly rule: AwsRuleId;
  readonly checks: readonly ObservedAuthorization[];
  /** whether Keyspan lacks some of the condition keys that AWS may set for the resource */
  readonly lacksKeys?: boolean;
  /** whether creating the service-linked role needs no permission once the role exists */
  readonly linksOnlyOnce?: boolean;
  /** creates AWS's error */
  readonly refuse: (check: Authorization, reason: DenyReason) => Error;
}

/**
 * Records a request that lacks a permission, and refuses it if the rule is enforced. The role of
 * `--as` always gets an ordinary denial instead.
 */
export function requireDependent(
  identities: Identities | undefined,
  { action, caller, call }: RuledRequest & { readonly action: string },
  { rule: certain, checks, lacksKeys, linksOnlyOnce, refuse }: Dependency,
): void {
  const missing = checks.flatMap((check) => {
    const decision = evaluate(check.request, check.policies);
    return decision.allowed ? [] : { check, reason: decision };
  });
  const [first] = missing;
  const isInDoubt = lacksKeys && first && testsResource(first.check);
  const rule = isInDoubt ? 'permission-condition' : certain;
  const isUncertain = AWS_RULES[rule].outcome !== undefined;
  for (const check of checks) identities?.observer?.note({ ...check, isUncertain });
  if (!first) return;
  const isUnderTest = caller.principal.isUnderTest ?? identities?.isUnderTest;
  if (!isUncertain && isUnderTest) throw refuse(first.check, first.reason);
  const actions = [...new Set(missing.map(({ check }) => check.request.action))];
  const lacking = actions.join(', ');
  const verb = isInDoubt ? 'may lack' : 'lacks';
  const subject = `the caller of ${action} ${verb} ${lacking}`;
  const advice = `Add ${lacking} to the caller's policy, with the resource *.`;
  const breach = { rule, subject, ...(WITH_VARYING_ACTIONS.has(rule) && { advice }) };
  const lacksOnlyLink = missing.every(({ check }) => check.request.action === LINK_ACTION);
  const doubt = linksOnlyOnce && lacksOnlyLink ? 'real-account' : undefined;
  if (!isEnforced(identities, rule, doubt)) return noteBreach(call, breach);
  noteRefusal(call, breach);
  throw refuse(first.check, first.reason);
}

const LINK_ACTION = 'iam:CreateServiceLinkedRole';

/** The rules whose own advice cannot name the actions that are missing. */
const WITH_VARYING_ACTIONS: ReadonlySet<AwsRuleId> = new Set([
  'key-store-permission',
  'network-permission',
  'ec2-permission',
]);

const RESOURCE_KEY = / (?:ec2:(?!Region$)|kms:|aws:(?:ResourceTag|RequestTag|TagKeys))/i;

/** Whether a statement for this action and resource has a condition about the resource. */
const testsResource = ({ request, policies }: Authorization): boolean =>
  explain(request, policies)
    .policies.flatMap(({ statements }) => statements)
    .some(
      ({ parts }) =>
        parts.some(({ part }) => RESOURCE_KEY.test(part)) &&
        parts.every(({ part, matched }) => matched || RESOURCE_KEY.test(part)),
    );

/** @throws AccessDeniedException, as do the next two functions, if the rule is enforced */
export function requireMultiRegionPermission(parts: AccessParts, request: Request): void {
  const needed = unlessRoleExists(parts, linkPermission(request, 'mrk.kms.amazonaws.com'));
  requireOfAccount(parts, request, { rule: 'multi-region-permission', needed });
}

export function requireKeyStorePermissions(parts: AccessParts, request: Request): void {
  const needed = [
    { action: 'cloudhsm:DescribeClusters', resource: '*' },
    ...unlessRoleExists(parts, linkPermission(request, 'cks.kms.amazonaws.com')),
  ];
  requireOfAccount(parts, request, { rule: 'key-store-permission', needed, linksOnlyOnce: true });
}

export function requireClusterPermission(parts: AccessParts, request: Request): void {
  const needed = unlessRoleExists(parts, linkPermission(request, 'cloudhsm.amazonaws.com'));
  requireOfAccount(parts, request, { rule: 'cluster-permission', needed });
}

/** The ids of the existing resources in which a request creates a network resource. */
export interface NetworkPlace {
  readonly subnet?: string | undefined;
  readonly securityGroup?: string | undefined;
}

/** @throws CloudHsmAccessDeniedException if the rule is enforced */
export function requireNetworkPermissions(
  parts: AccessParts,
  request: Request,
  { subnet, securityGroup }: NetworkPlace = {},
): void {
  const { needs, listed = [] } = NETWORK_ACTIONS[request.action] ?? {};
  const uncertain = listed.map((action) => networkPermission(request, action));
  if (needs !== undefined) {
    const needsOn = (type: string, id: string | undefined): Permission[] =>
      id === undefined ? [] : [networkPermission(request, needs, `${type}/${id}`)];
    requireOfAccount(parts, request, {
      rule: 'network-permission',
      needed: [networkPermission(request, needs), ...needsOn('subnet', subnet)],
      lacksKeys: true,
      code: 'CloudHsmAccessDeniedException',
    });
    // AWS's reference lists this resource for the action too, but not as required
    uncertain.push(...needsOn('security-group', securityGroup));
  }
  requireOfAccount(parts, request, { rule: 'ec2-permission', needed: uncertain });
}

/** @param name by default, any resource of the type that the action creates or changes */
function networkPermission(
  { caller: { region, principal } }: Request,
  action: string,
  name = action.endsWith('Interface') ? 'network-interface/*' : 'security-group/*',
): Permission {
  const hasResource = /^ec2:(?!Describe)/.test(action);
  return {
    action,
    resource: hasResource ? formatArn('ec2', region, principal.account, name) : '*',
    // one statement then covers all resources of the action
    pattern: '*',
    conditions: () => [['ec2:region', [region]]],
  };
}

const linkPermission = ({ caller }: Request, service: LinkedService): Permission => ({
  action: LINK_ACTION,
  resource: serviceRoleArn(caller.principal.account, service),
  conditions: () => [['iam:awsservicename', [service]]],
});

const unlessRoleExists = ({ identities }: AccessParts, link: Permission): Permission[] =>
  identities?.of(parsePrincipal(link.resource)).arn === undefined ? [link] : [];

interface AccountDependency extends Pick<Dependency, 'rule' | 'lacksKeys' | 'linksOnlyOnce'> {
  readonly needed: readonly Permission[];
  readonly code?: ErrorCode;
}

/** For permissions that only the caller's own policies can give. */
function requireOfAccount(
  parts: AccessParts,
  request: Request,
  { needed, code = 'AccessDeniedException', ...dependency }: AccountDependency,
): void {
  const checks = buildChecks(parts, needed, request.caller);
  const refuse: Dependency['refuse'] = (check, reason) =>
    new DeniedError(code, formatDenial(check.request, reason), explainDenial(checks));
  requireDependent(parts.identities, request, { ...dependency, checks, refuse });
}
