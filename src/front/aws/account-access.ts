import { KeyspanError, type ErrorCode } from '../../core/errors.js';
import type { Conditions } from '../../iam/policies/action-conditions.js';
import { formatDenial } from '../../iam/policies/denial.js';
import {
  evaluate,
  ownPolicies,
  type AccessRequest,
  type Policies,
} from '../../iam/policies/evaluate.js';
import type { Identities, Identity } from '../../iam/policies/identities.js';
import type { ConditionContext } from '../../iam/policies/policy-variables.js';
import { RequestContext, withConditions } from '../../iam/policies/request-context.js';
import type { AwsCaller } from './service.js';

/** Authorization for services that have no resource-based policies. */
export interface AccessParts {
  /** if absent, only account roots exist */
  readonly identities?: Identities | undefined;
  /** simulated time, in milliseconds since 1970 */
  readonly simulated: () => number;
}

const UNKNOWN: Identity = { policies: [], tags: new Map() };

const getIdentity = ({ identities }: AccessParts, { principal }: AwsCaller): Identity =>
  identities?.of(principal) ?? UNKNOWN;

/** One permission that a request needs. */
export interface Permission {
  /** for example `iam:GetUser` */
  readonly action: string;
  /** an ARN, or `*` */
  readonly resource: string;
  /** condition keys in addition to the global ones; evaluated only if a policy has conditions */
  readonly conditions?: () => Conditions;
}

export function accessRequest(
  parts: AccessParts,
  { action, resource, conditions }: Permission,
  caller: AwsCaller,
): AccessRequest {
  const { principal, region, origin } = caller;
  const context = (): ConditionContext => {
    const identity = getIdentity(parts, caller);
    const attributes = { principal, identity, region, origin, nowMs: parts.simulated() };
    return withConditions(new RequestContext(attributes), conditions?.() ?? []);
  };
  return { principal, action, resource, context };
}

/** The caller's identity-based policies and permissions boundary. */
export function accountPolicies(parts: AccessParts, caller: AwsCaller): Policies {
  return ownPolicies(getIdentity(parts, caller));
}

/**
 * Evaluates the caller's identity-based policies.
 * @throws KeyspanError with the code given in `denied`
 */
export function authorize(
  parts: AccessParts,
  permission: Permission,
  caller: AwsCaller,
  denied: ErrorCode = 'AccessDeniedException',
): void {
  const request = accessRequest(parts, permission, caller);
  const decision = evaluate(request, accountPolicies(parts, caller));
  if (decision.allowed) return;
  throw new KeyspanError(denied, formatDenial(request, decision.reason));
}
