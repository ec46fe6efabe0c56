import { parseArn } from '../../core/arn.js';
import type { ErrorCode } from '../../core/errors.js';
import type { Conditions } from './action-conditions.js';
import { DeniedError, explainDenial } from './denials/denial-advice.js';
import { formatDenial } from './denial.js';
import { evaluate, ownPolicies, type AccessRequest, type Policies } from './evaluate.js';
import type { Identities, IamIdentity } from './identities.js';
import type { ConditionContext } from './policy-variables.js';
import type { ObservedAuthorization } from './permission-observer.js';
import { RequestContext, withConditions } from './request-context.js';
import type { Principal } from '../principal.js';
import type { RequestOrigin } from '../request-origin.js';

export interface AccessCaller {
  readonly principal: Principal;
  readonly region: string;
  readonly origin?: RequestOrigin | undefined;
}

/** Authorization for services that have no resource-based policies. */
export interface AccessParts {
  /** if absent, only account roots exist */
  readonly identities?: Identities | undefined;
  /** simulated time, in milliseconds since 1970 */
  readonly simulated: () => number;
}

const UNKNOWN: IamIdentity = { policies: [], tags: new Map() };

const getIdentity = ({ identities }: AccessParts, { principal }: AccessCaller): IamIdentity =>
  identities?.of(principal) ?? UNKNOWN;

/** One permission that a request needs. */
export interface Permission {
  /** for example `iam:GetUser` */
  readonly action: string;
  /** an ARN, or `*` */
  readonly resource: string;
  /** what a policy must name instead, for example because the resource has no id yet */
  readonly pattern?: string | undefined;
  /** condition keys in addition to the global ones; evaluated only if a policy has conditions */
  readonly conditions?: () => Conditions;
}

export function accessRequest(
  parts: AccessParts,
  { action, resource, conditions }: Permission,
  caller: AccessCaller,
): AccessRequest {
  const { principal, region, origin } = caller;
  const context = (): ConditionContext => {
    const global = new RequestContext({
      principal,
      identity: getIdentity(parts, caller),
      identities: parts.identities,
      resourceAccount: parseArn(resource)?.account || principal.account,
      region,
      origin,
      nowMs: parts.simulated(),
    });
    return withConditions(global, conditions?.() ?? []);
  };
  return { principal, action, resource, context };
}

/** The caller's identity-based policies and permissions boundary. */
export function accountPolicies(parts: AccessParts, caller: AccessCaller): Policies {
  return ownPolicies(getIdentity(parts, caller));
}

/** Pairs each permission with those policies. */
export function buildChecks(
  parts: AccessParts,
  needed: readonly Permission[],
  caller: AccessCaller,
): ObservedAuthorization[] {
  const policies = accountPolicies(parts, caller);
  return needed.map((permission) => ({
    request: accessRequest(parts, permission, caller),
    policies,
    resourcePattern: permission.pattern,
    link: caller.origin,
  }));
}

/** How a service's denials differ from the usual ones. */
interface DenialStyle {
  readonly code?: ErrorCode;
  readonly format?: typeof formatDenial;
}

/**
 * Evaluates the caller's identity-based policies.
 * @param needed all permissions of the request, so that a denial can name every missing one
 * @throws DeniedError
 */
export function authorize(
  parts: AccessParts,
  needed: Permission | readonly Permission[],
  caller: AccessCaller,
  { code = 'AccessDeniedException', format = formatDenial }: DenialStyle = {},
): void {
  const checks = buildChecks(parts, [needed].flat(), caller);
  for (const check of checks) parts.identities?.observer?.note(check);
  for (const { request, policies } of checks) {
    const decision = evaluate(request, policies);
    if (decision.allowed) continue;
    throw new DeniedError(code, format(request, decision), explainDenial(checks));
  }
}
