import { DeniedError } from '../../../auth/policies/denials/denial-advice.js';
import { isRecreated } from '../../../auth/policies/principal-ids.js';
import type { Principal } from '../../../auth/principal.js';
import { matchesById, noteRecreated } from '../../../auth/rules/recreated-principals.js';
import type { DenialExplanation } from '../../../protocol/aws/policy-explanation.js';
import {
  comparableRequest,
  isWithin,
  meetsConstraints,
  type ConstrainedRequest,
} from '../grants/grant-constraints.js';
import type { StoredGrant, GrantTerms } from '../records/grant-records.js';
import { comparablePrincipal } from '../grants/grant-terms.js';
import type { StoredKey } from '../records/records.js';
import type { KmsCaller, KmsContext, KmsRequest } from '../requests/request.js';

/** An operation that a grant may allow. */
export interface GrantQuery {
  readonly caller: KmsCaller;
  readonly key: StoredKey;
  /** the operation's name in grants */
  readonly operation: string;
  readonly encryptionContext?: ConstrainedRequest['encryptionContext'];
  /** for CreateGrant: the terms of the new grant */
  readonly terms?: GrantTerms | undefined;
  /** the store paths of the grants whose tokens are in the request */
  readonly tokens?: ReadonlySet<string> | undefined;
  /** whether to skip the grants to a deleted principal whose name the caller has */
  readonly isById: boolean;
  /** whether the caller's own policies give what a grant still needs */
  readonly satisfies: (need: GrantNeed) => boolean;
}

/**
 * What a grant needs of the caller's own policies.
 * `limits`: that the permissions boundary and the session policies allow the operation.
 * `permission`: that an identity policy allows it too.
 */
export type GrantNeed = 'limits' | 'permission';

/** A grant that covers a request. */
export interface CoveringGrant {
  readonly grant: StoredGrant;
  /** absent if the grant allows the request */
  readonly unmetNeed?: GrantNeed;
}

/**
 * Whether neither the key nor the grant comes from the caller's account. That account must then
 * allow the operation too, as it must for a key policy.
 */
export const isForeignGrant = ({ account, root }: Principal, grant: StoredGrant): boolean =>
  account !== grant.account && root !== grant.issuer;

/** @param grantee the one of the caller's names that the grant has */
function findNeed(
  principal: Principal,
  grantee: string,
  grant: StoredGrant,
): GrantNeed | undefined {
  const isToAccount = grantee === principal.root && principal.type !== 'Account';
  if (isToAccount || isForeignGrant(principal, grant)) return 'permission';
  // as in a key policy: boundaries and session policies restrict what is granted to a role
  return grantee === principal.arn && principal.type !== 'Role' ? undefined : 'limits';
}

/**
 * Finds a grant that allows the operation, or else the one that needs the least. An explicit deny
 * must already have been ruled out.
 */
export function findCoveringGrant(
  kms: KmsContext,
  question: GrantQuery,
): CoveringGrant | undefined {
  const { caller, key, operation, encryptionContext, tokens } = question;
  const { grants } = kms.records;
  if (!grants.hasGrants(key)) return undefined;
  const { principal } = caller;
  const { names } = kms.identities.of(principal);
  const sourceArn = caller.origin?.sourceArn;
  const request = comparableRequest({ operation, encryptionContext, sourceArn });
  const covers = (grant: StoredGrant): boolean =>
    meetsConstraints(grant.constraints, request) &&
    isInEffect(kms, grant, tokens) &&
    (operation !== 'CreateGrant' ||
      (question.terms !== undefined && isWithin(question.terms, grant))) &&
    (tokens?.has(grant.path) === true || !kms.faults?.keys?.hides('grant', operation, grant.id));
  const isLost = ({ principalIds }: StoredGrant): boolean =>
    question.isById && isRecreated(kms.identities, principalIds, principal);
  const own = names ?? principal.names;
  const stopped: Partial<Record<GrantNeed, CoveringGrant>> = {};
  for (const grantee of principal.type === 'Account' ? own : [...own, principal.root]) {
    for (const grant of grants.forUse(key, comparablePrincipal(grantee), request)) {
      // the index has role ARNs without paths
      if (names !== undefined && grant.grantee !== grantee) continue;
      if (grantee !== principal.root && isLost(grant)) continue;
      const need = findNeed(principal, grantee, grant);
      if ((need && stopped[need]) || !covers(grant)) continue;
      if (!need || question.satisfies(need)) return { grant };
      stopped[need] = { grant, unmetNeed: need };
    }
  }
  return stopped.limits ?? stopped.permission;
}

/**
 * Whether a grant is in effect. With simulated eventual consistency, creating, revoking and
 * retiring a grant take effect after a delay.
 */
function isInEffect(
  { clock, grantDelayMs }: KmsContext,
  { path, createdAt, rewoundMs = 0, endedAt }: StoredGrant,
  tokens: ReadonlySet<string> | undefined,
): boolean {
  if (grantDelayMs === 0) return endedAt === undefined;
  const now = clock.steady();
  if (endedAt !== undefined && now >= endedAt * 1_000 + grantDelayMs) return false;
  return tokens?.has(path) === true || now >= createdAt * 1_000 + rewoundMs + grantDelayMs;
}

/** Whether the revocation or retirement of a grant has taken effect. */
export const hasEnded = ({ clock, grantDelayMs }: KmsContext, { endedAt }: StoredGrant): boolean =>
  endedAt !== undefined && clock.steady() >= endedAt * 1_000 + grantDelayMs;

const listTokens = ({ params }: KmsRequest): readonly string[] | undefined =>
  (params as { readonly GrantTokens?: readonly string[] }).GrantTokens;

/**
 * Returns the store paths of the grants whose tokens are in the request. The grants may no longer
 * exist. Unknown tokens are skipped, as on AWS.
 */
export function readTokens(kms: KmsContext, request: KmsRequest): ReadonlySet<string> | undefined {
  const given = listTokens(request);
  if (given === undefined || given.length === 0) return undefined;
  return new Set(given.flatMap((token) => kms.grantTokens.find(token) ?? []));
}

export const hasUnknownToken = (kms: KmsContext, request: KmsRequest): boolean =>
  listTokens(request)?.some((token) => kms.grantTokens.find(token) === undefined) === true;

/** Whether an ARN in a grant names this principal, or the role of its session. */
function isNamed(
  { identities }: Pick<KmsContext, 'identities'>,
  principal: Principal,
  arn: string | undefined,
): boolean {
  if (arn === undefined) return false;
  const { names } = identities.of(principal);
  if (names) return names.includes(arn);
  const wanted = comparablePrincipal(arn);
  return principal.names.some((name) => comparablePrincipal(name) === wanted);
}

/** The verdict of the caller's own policies on retiring a grant. */
export type IdentityVerdict = 'allowed' | 'not allowed' | 'denied';

export function mayRetire(
  kms: Pick<KmsContext, 'identities'>,
  principal: Principal,
  grant: StoredGrant,
  verdict: IdentityVerdict,
): boolean {
  if (verdict === 'denied') return false;
  const isRetiring = isNamedToRetire(kms, principal, grant);
  if (verdict === 'allowed') return isRetiring || isInvolvedAccount(principal, grant);
  return isRetiring && !isForeignGrant(principal, grant);
}

const isNamedToRetire = (
  kms: Pick<KmsContext, 'identities'>,
  principal: Principal,
  grant: StoredGrant,
): boolean =>
  isNamed(kms, principal, grant.retiring) ||
  (grant.operations.includes('RetireGrant') && isNamed(kms, principal, grant.grantee));

/**
 * Authorizes retiring a grant. The key's policy does not apply.
 * @throws AccessDeniedException
 */
export function requireRetirable(
  kms: Pick<KmsContext, 'identities'>,
  request: Pick<KmsRequest, 'caller' | 'call'>,
  grant: StoredGrant,
  { verdict, explain }: { verdict: IdentityVerdict; explain: () => DenialExplanation },
): void {
  const { principal } = request.caller;
  if (verdict === 'allowed' && isInvolvedAccount(principal, grant)) return;
  if (mayRetire(kms, principal, grant, verdict)) {
    if (!isRecreated(kms.identities, grant.principalIds, principal)) return;
    noteRecreated(kms.identities, request, 'grant');
    if (!matchesById(kms.identities)) return;
  }
  const who = `User: ${principal.arn} is not authorized to perform: kms:RetireGrant`;
  const lacksPermission =
    verdict === 'not allowed' &&
    isForeignGrant(principal, grant) &&
    isNamedToRetire(kms, principal, grant);
  const isUpToPolicies =
    verdict === 'denied' || lacksPermission || isInvolvedAccount(principal, grant);
  const lacking = isUpToPolicies ? 'identity-based policy' : 'grant';
  const why =
    verdict === 'denied'
      ? 'with an explicit deny in an identity-based policy'
      : `because no ${lacking} allows the kms:RetireGrant action`;
  const message = `${who} on resource: ${grant.keyArn} ${why}`;
  const unrelated = 'The grant lets neither the caller nor its account retire it.';
  throw new DeniedError('AccessDeniedException', message, isUpToPolicies ? explain() : unrelated);
}

/**
 * Whether the principal belongs to the account of the key, of the grant's issuer, or of its
 * retiring principal.
 */
function isInvolvedAccount({ account, root }: Principal, grant: StoredGrant): boolean {
  return account === grant.account || root === grant.issuer || root === grant.retiring;
}
