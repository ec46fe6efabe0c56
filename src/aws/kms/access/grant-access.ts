import { DeniedError } from '../../../auth/policies/denial-advice.js';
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
  /**
   * Whether the caller's own policies allow the operation. Grants to a whole account require this.
   */
  readonly isDelegated: () => boolean;
  /** Whether the caller's permissions boundary and session policy allow it. */
  readonly isWithinLimits: () => boolean;
}

/** Whether a grant allows the operation. An explicit deny must already have been ruled out. */
export function grantAllows(kms: KmsContext, question: GrantQuery): boolean {
  const { caller, key, operation, encryptionContext, tokens } = question;
  const { grants } = kms.records;
  if (!grants.hasGrants(key)) return false;
  const { principal } = caller;
  const { names } = kms.identities.of(principal);
  const sourceArn = caller.origin?.sourceArn;
  const request = comparableRequest({ operation, encryptionContext, sourceArn });
  const allows = (grant: StoredGrant): boolean =>
    meetsConstraints(grant.constraints, request) &&
    isInEffect(kms, grant, tokens) &&
    (operation !== 'CreateGrant' ||
      (question.terms !== undefined && isWithin(question.terms, grant))) &&
    (tokens?.has(grant.path) === true || !kms.faults?.keys?.hides('grant', operation, grant.id));
  const isLost = ({ principalIds }: StoredGrant): boolean =>
    question.isById && isRecreated(kms.identities, principalIds, principal);
  const isGranted = (grantee: string): boolean => {
    for (const grant of grants.forUse(key, comparablePrincipal(grantee), request)) {
      if (grantee !== principal.root && isLost(grant)) continue;
      // the index has role ARNs without paths
      if ((names === undefined || grant.grantee === grantee) && allows(grant)) return true;
    }
    return false;
  };
  for (const name of names ?? principal.names) {
    if (!isGranted(name)) continue;
    // as in a key policy: boundaries and session policies restrict what is granted to a role
    const isDirect = name === principal.arn && principal.type !== 'Role';
    if (isDirect || question.isWithinLimits()) return true;
  }
  return principal.type !== 'Account' && isGranted(principal.root) && question.isDelegated();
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
 * exist. Unknown tokens are skipped, because AWS ignores those that the caller does not need.
 */
export function readTokens(kms: KmsContext, request: KmsRequest): ReadonlySet<string> | undefined {
  const given = listTokens(request);
  if (given === undefined || given.length === 0) return undefined;
  return new Set(given.flatMap((token) => kms.grantTokens.find(token) ?? []));
}

/**
 * Call it before denying a request, whose caller may have relied on an unknown token.
 * @throws InvalidGrantTokenException
 */
export function requireKnownTokens(kms: KmsContext, request: KmsRequest): void {
  for (const token of listTokens(request) ?? []) kms.grantTokens.read(token);
}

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
  return (
    isNamed(kms, principal, grant.retiring) ||
    (grant.operations.includes('RetireGrant') && isNamed(kms, principal, grant.grantee)) ||
    (verdict === 'allowed' && isInvolvedAccount(principal, grant))
  );
}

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
  const why =
    verdict === 'denied'
      ? 'with an explicit deny in an identity-based policy'
      : 'because no grant allows the kms:RetireGrant action';
  const message = `${who} on resource: ${grant.keyArn} ${why}`;
  const isUpToPolicies = verdict === 'denied' || isInvolvedAccount(principal, grant);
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
