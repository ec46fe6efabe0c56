import { LIMITS } from '../../core/limits.js';
import { Memo } from '../../core/memo.js';
import type { PolicyDocument } from './policy-document.js';
import type { ConditionContext } from './policy-variables.js';
import type { Principal } from '../principal.js';
import {
  matchesElement,
  MATCH_LEVELS,
  matchLevel,
  type PrincipalMatchLevel,
  type Statement,
  type PolicySubject,
} from './statement.js';
import { holds } from './condition.js';

export interface AccessRequest {
  readonly principal: Principal;
  /** for example `kms:Encrypt` */
  readonly action: string;
  /** the resource's ARN; `*` for actions without a resource */
  readonly resource: string;
  /** called at most once, only if a policy has conditions or variables */
  readonly context: () => ConditionContext;
}

interface ResourcePolicy {
  readonly document: PolicyDocument;
  readonly account: string;
  /** as for a bucket: within its account, the caller's own policies are enough */
  readonly isOptional?: boolean;
}

export interface Policies {
  /**
   * The resource policy (of a key, a role or a backup) and the account that owns it. Absent for
   * actions that are decided by the caller's policies alone.
   */
  readonly resource?: ResourcePolicy | undefined;
  /** the principal's identity policies */
  readonly identity: readonly PolicyDocument[];
  /** its permissions boundary */
  readonly boundary?: PolicyDocument | undefined;
  /** its session policies; if empty or absent, they impose no restriction */
  readonly session?: readonly PolicyDocument[] | undefined;
  /** what the reason for a denial calls the session policies, if they stand for something else */
  readonly sessionTitle?: string;
  /** see IamIdentity */
  readonly names?: readonly string[] | undefined;
}

/** Describes the caller for matching against statements. */
export const toPolicySubject = (
  principal: Principal,
  { names, boundary }: Policies,
): PolicySubject => ({
  principal,
  isKnown: names !== undefined,
  names: names ?? principal.names,
  isBounded: boundary !== undefined,
});

/** The part of an IamIdentity that decides requests. */
type OwnPolicies = Omit<Policies, 'resource' | 'identity'> & {
  readonly policies: Policies['identity'];
};

/** The policies that the principal's own account applies to it. */
export const ownPolicies = ({ policies, boundary, session, names }: OwnPolicies): Policies => ({
  identity: policies,
  boundary,
  session,
  names,
});

/** The types of policies, as named in AWS's messages. */
export type PolicyType =
  | 'resource-based policy'
  | 'identity-based policy'
  | 'permissions boundary'
  | 'session policy';

export const POLICY_TYPES: readonly PolicyType[] = [
  'resource-based policy',
  'identity-based policy',
  'permissions boundary',
  'session policy',
];

/** Why a request is denied. Only an implicit deny can be overridden, for example by a grant. */
export interface DenyReason {
  readonly kind: 'explicit-deny' | 'implicit-deny';
  /** the type of policy that has the Deny, or that lacks an Allow */
  readonly policy: PolicyType;
}

export type Denied = DenyReason & { readonly allowed: false };

export type Decision = { readonly allowed: true } | Denied;

export const denyImplicitly = (policy: PolicyType): Denied => ({
  allowed: false,
  kind: 'implicit-deny',
  policy,
});

/** How the policies match one request, computed lazily as the decision needs it. */
export interface PolicyMatches {
  /** the first type of policy with an applicable Deny */
  denying(): PolicyType | undefined;
  /** how specifically an Allow of the resource policy names the caller */
  naming(): PrincipalMatchLevel;
  /** whether a policy of this type has an applicable Allow */
  allows(type: Exclude<PolicyType, 'resource-based policy'>): boolean;
}

/**
 * Decides one request. An explicit deny wins. Otherwise the resource policy allows the principals
 * that it names; if it names the account, the caller's own policies decide. For a resource in
 * another account, both must allow it. Permissions boundaries and session policies restrict
 * everything, except what a resource policy grants to everyone, or to a user or a session by its
 * own ARN. Pure.
 */
export function evaluate(request: AccessRequest, policies: Policies): Decision {
  return decide(request.principal, policies, new IndexedMatches(request, policies));
}

/**
 * Whether the permissions boundary and session policies permit an access that a resource policy
 * gives to the principal's role.
 */
export const isWithinLimits = (request: AccessRequest, policies: Policies): boolean =>
  limited(policies, new IndexedMatches(request, policies)).allowed;

const ALLOWED: Decision = { allowed: true };
const always = (): boolean => true;

/** The decision order of AWS (IAM user guide, "Policy evaluation logic"). */
export function decide(
  principal: Principal,
  policies: Policies,
  findings: PolicyMatches,
): Decision {
  const denying = findings.denying();
  if (denying) return { allowed: false, kind: 'explicit-deny', policy: denying };
  // a service has no policies of its own, and needs none
  if (principal.type === 'Service') {
    const isNamed = !policies.resource || findings.naming() !== 'none';
    return isNamed ? ALLOWED : denyImplicitly('resource-based policy');
  }
  if (policies.resource) {
    const naming = findings.naming();
    const isOwn = policies.resource.account === principal.account;
    const isNeeded = !isOwn || !policies.resource.isOptional;
    if (naming === 'none' && isNeeded) return denyImplicitly('resource-based policy');
    if (isOwn) {
      if (naming === 'direct') return ALLOWED;
      if (naming === 'named') return limited(policies, findings);
    }
  }
  // the root has all permissions in its account, unless denied
  const isAllowed = principal.type === 'Account' || findings.allows('identity-based policy');
  if (!isAllowed) return denyImplicitly('identity-based policy');
  return limited(policies, findings);
}

function limited({ boundary, session }: Policies, findings: PolicyMatches): Decision {
  if (boundary && !findings.allows('permissions boundary')) {
    return denyImplicitly('permissions boundary');
  }
  if (session && session.length > 0 && !findings.allows('session policy')) {
    return denyImplicitly('session policy');
  }
  return ALLOWED;
}

export function getDocuments(policies: Policies, type: PolicyType): readonly PolicyDocument[] {
  switch (type) {
    case 'resource-based policy':
      return policies.resource ? [policies.resource.document] : NONE;
    case 'identity-based policy':
      return policies.identity;
    case 'permissions boundary':
      return policies.boundary ? [policies.boundary] : NONE;
    case 'session policy':
      return policies.session ?? NONE;
  }
}

const NONE: readonly PolicyDocument[] = [];

/** Cached, because lookups by the same string object are faster. */
const lowerCased = new Memo((action) => action.toLowerCase(), LIMITS.policy_action_names_max);

/** Searches the policies' indexes, only as far as needed. */
class IndexedMatches implements PolicyMatches {
  readonly #request: AccessRequest;
  readonly #policies: Policies;
  readonly #subject: PolicySubject;
  /** in lower case */
  readonly #action: string;
  /** ARNs by which statements can name the caller */
  readonly #names: readonly string[];
  #lower: ConditionContext | undefined;

  constructor(request: AccessRequest, policies: Policies) {
    const { principal } = request;
    this.#request = request;
    this.#policies = policies;
    this.#subject = toPolicySubject(principal, policies);
    this.#action = lowerCased.get(request.action);
    this.#names = [...this.#subject.names, principal.root];
  }

  denying(): PolicyType | undefined {
    for (const type of POLICY_TYPES) if (this.#find(type, 'Deny', always)) return type;
    return undefined;
  }

  naming(): PrincipalMatchLevel {
    let nearest: PrincipalMatchLevel = 'none';
    this.#find('resource-based policy', 'Allow', (naming) => {
      if (MATCH_LEVELS.indexOf(naming) > MATCH_LEVELS.indexOf(nearest)) nearest = naming;
      return nearest === 'direct';
    });
    return nearest;
  }

  allows(type: PolicyType): boolean {
    return this.#find(type, 'Allow', always);
  }

  /** @param isEnough whether the search can stop at an applicable statement */
  #find(
    type: PolicyType,
    effect: Statement['effect'],
    isEnough: (naming: PrincipalMatchLevel) => boolean,
  ): boolean {
    let found = false;
    const { resource } = this.#request;
    for (const { index } of getDocuments(this.#policies, type)) {
      index.get(this.#action)[effect].each(this.#names, resource, (statement) => {
        const naming = matchLevel(statement, this.#subject);
        found = naming !== 'none' && this.#applies(statement) && isEnough(naming);
        return !found;
      });
      if (found) return true;
    }
    return false;
  }

  #applies({ resources, conditions, effect }: Statement): boolean {
    if (!matchesElement(resources, this.#request.resource, this.#context)) return false;
    for (const condition of conditions) {
      if (!holds(condition, this.#context(), effect)) return false;
    }
    return true;
  }

  readonly #context = (): ConditionContext => (this.#lower ??= this.#request.context());
}
