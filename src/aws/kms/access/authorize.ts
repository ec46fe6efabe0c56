import { keyArn } from '../../../core/arn.js';
import {
  addPreface,
  allowEverything,
  DeniedError,
  explainDenial,
  type Authorization,
} from '../../../auth/policies/denials/denial-advice.js';
import {
  formatDenial,
  formatRefusal,
  formatUndisclosedDenial,
} from '../../../auth/policies/denial.js';
import {
  denyImplicitly,
  evaluate,
  ownPolicies,
  type AccessRequest,
  type Decision,
  type DenyReason,
  type Policies,
} from '../../../auth/policies/evaluate.js';
import type { AccessParts } from '../../../auth/policies/account-access.js';
import {
  matchesById,
  noteRecreated,
  reliesOnPredecessor,
  selectPolicy,
} from '../../../auth/rules/recreated-principals.js';
import type { ObservedAuthorization } from '../../../auth/policies/permission-observer.js';
import type { KmsAction } from '../../../protocol/aws/kms.js';
import type { DenialExplanation } from '../../../protocol/aws/policy-explanation.js';
import { AccessContext, type Access, type AccessDetails } from './access-context.js';
import { findBackingKeyId } from '../key-stores/key-store-lookup.js';
import { findKeyById } from '../keys/key-lookup.js';
import {
  findCoveringGrant,
  hasUnknownToken,
  isForeignGrant,
  readTokens,
  type CoveringGrant,
  type GrantNeed,
  type IdentityVerdict,
} from './grant-access.js';
import { describeNearestGrant } from './nearest-grant.js';
import type { StoredKey } from '../records/records.js';
import type { KmsContext, KmsRequest } from '../requests/request.js';

/** A permission on a resource, to be decided. */
export interface KeyAuthorization {
  readonly access: Access;
  /** an ARN, or `*` */
  readonly resource: string;
  /** whether the resource is a key that is being created, and so differs with each request */
  readonly isNew?: boolean;
  /** the store paths of the grants whose tokens are in the request */
  readonly tokens?: ReadonlySet<string> | undefined;
}

/**
 * Thrown to stop a simulated request at its authorization step. It carries everything that the
 * decision depends on, so an explanation uses the same inputs as a real request.
 */
export class SimulationResult extends Error {
  readonly questions: readonly KeyAuthorization[];

  constructor(questions: readonly KeyAuthorization[]) {
    super('simulated request');
    this.questions = questions;
  }
}

/**
 * Stops the simulation when it reaches the permission being explained. The request's other
 * permissions are skipped.
 */
function endSimulation(permission: string, questions: readonly KeyAuthorization[]): void {
  if (questions[0]?.access.action === permission) throw new SimulationResult(questions);
}

/**
 * Authorizes a request on a key, using the key's policy, the caller's own policies, and grants.
 * @param next a key that the request is authorized on afterwards; a denial explains both
 * @throws AccessDeniedException
 */
export function authorizeKey<A extends KmsAction>(
  kms: KmsContext,
  request: KmsRequest<A>,
  key: StoredKey,
  details: AccessDetails = NO_DETAILS,
  next?: { readonly key: StoredKey; readonly details: AccessDetails },
): void {
  request.resource ??= key.arn;
  request.key = key.arn;
  const action = permissionName(details.permission ?? request.action);
  const access = { kms, caller: request.caller, action, key, details };
  if (request.simulated) return endSimulation(request.simulated, [{ access, resource: key.arn }]);
  kms.visibility.require(request, key, details.alias);
  if (key.keyStore && request.rules.quota === 'symmetric') {
    request.call.keyStore = {
      customKeyStoreId: key.keyStore,
      xksKeyId: key.xksKey,
      backingKeyId: findBackingKeyId(kms.records, key),
    };
    kms.requestQuotas?.takeForKeyStore(key.keyStore, request.action);
  }
  const tokens = readTokens(kms, request);
  const asked = toObserved(request, { access, resource: key.arn }, (policies) =>
    isAllowedUnder(policies, access, tokens),
  );
  kms.identities.observer?.note(asked);
  const decision = evaluate(asked.request, asked.policies);
  if (decision.allowed) return notePredecessor(request, access, tokens);
  if (isGranted(access, decision, tokens, BY_ID)) return;
  if (isGranted(access, decision, tokens, BY_NAME)) {
    noteRecreated(kms.identities, request, 'grant');
    if (!matchesById(kms.identities)) return;
  }
  notePredecessor(request, access, tokens);
  // the audit record names both keys, although the second one is never reached
  if (next) request.key = next.key.arn;
  const later = next && {
    ...access,
    ...next,
    action: permissionName(next.details.permission ?? request.action),
  };
  const checks = [access, ...(later ? [later] : [])]
    .filter(
      (one) =>
        !isGranted(one, evaluate(toAccessRequest(one, one.key.arn), policiesOn(one)), tokens),
    )
    .map((one) => ({ access: one, resource: one.key.arn, tokens }));
  const reason = findDenyReason({ access, resource: key.arn, tokens }, decision);
  const explanation = explainChecks(checks);
  throw new DeniedError(
    'AccessDeniedException',
    denialMessage(access, key.arn, reason),
    hasUnknownToken(kms, request) ? addPreface(UNKNOWN_TOKEN, explanation) : explanation,
  );
}

const UNKNOWN_TOKEN = 'A token in GrantTokens is unknown, and was ignored.';

const BY_ID = { isById: true };
const BY_NAME = { isById: false };
const NOT_NAMED = denyImplicitly('resource-based policy');

/** Notes if the key policy allows an access only by the name of a deleted principal. */
function notePredecessor(
  request: Pick<KmsRequest, 'caller' | 'call'>,
  access: Access,
  tokens?: ReadonlySet<string>,
): void {
  const { kms, key } = access;
  if (!key?.principalIds) return;
  const check = { request: toAccessRequest(access, key.arn), policies: policiesOn(access) };
  if (!reliesOnPredecessor(kms.identities, key, check)) return;
  if (isGranted({ ...access, key }, NOT_NAMED, tokens, BY_ID)) return;
  noteRecreated(kms.identities, request, 'key policy');
}

/**
 * Finds the key that a request names by id or ARN, and authorizes the request.
 * @throws the errors of `findKeyById` and `authorizeKey`
 */
export function findAuthorized<A extends KmsAction>(
  kms: KmsContext,
  request: KmsRequest<A> & { readonly params: { readonly KeyId: string } },
  details?: AccessDetails,
): StoredKey {
  const key = findKeyById(kms.records, request, request.params.KeyId);
  authorizeKey(kms, request, key, details);
  return key;
}

/**
 * Authorizes an action that involves no key, using only the caller's own policies. The resource is
 * either one without a policy, such as an alias, or `*`.
 * @throws AccessDeniedException
 */
export function authorizeAccount<A extends KmsAction>(
  kms: KmsContext,
  request: KmsRequest<A>,
  resource = '*',
  details: AccessDetails = NO_DETAILS,
): void {
  if (resource !== '*') request.resource ??= resource;
  const { caller } = request;
  const access = { kms, caller, action: permissionName(request.action), key: undefined, details };
  if (request.simulated) return endSimulation(request.simulated, [{ access, resource }]);
  kms.identities.observer?.note(toObserved(request, { access, resource }));
  const decision = evaluate(toAccessRequest(access, resource), policiesOn(access));
  if (decision.allowed) return;
  const checks: KeyAuthorization[] = [{ access, resource }];
  if (request.action === 'CreateKey' && details.requestTags?.length) {
    const tagging = { ...access, action: permissionName('TagResource') };
    checks.push({ access: tagging, resource: anyKeyArn(access), isNew: true });
  }
  throw denied(denialMessage(access, resource, decision), checks);
}

/**
 * Authorizes an action on an alias. The caller needs the permission on the alias and on both its
 * current and its new key.
 * @throws AccessDeniedException
 */
export function authorizeAlias(
  kms: KmsContext,
  request: KmsRequest<'CreateAlias' | 'UpdateAlias' | 'DeleteAlias'>,
  alias: string,
  keys: readonly StoredKey[],
): void {
  const questions = aliasChecks(kms, request, alias, keys);
  if (request.simulated) return endSimulation(request.simulated, questions);
  request.resource ??= alias;
  for (const key of keys) kms.visibility.require(request, key);
  for (const { access, resource } of questions) {
    if (access.key) request.key = resource;
    kms.identities.observer?.note(toObserved(request, { access, resource }));
    const decision = evaluate(toAccessRequest(access, resource), policiesOn(access));
    notePredecessor(request, access);
    if (!decision.allowed) throw denied(denialMessage(access, resource, decision), questions);
  }
}

/** @param alias if absent, only the permissions on the keys are checked */
export function aliasChecks(
  kms: KmsContext,
  { caller, action }: Pick<KmsRequest, 'caller' | 'action'>,
  alias: string | undefined,
  keys: readonly StoredKey[],
): KeyAuthorization[] {
  const question = (resource: string, key?: StoredKey): KeyAuthorization => ({
    access: { kms, caller, action: permissionName(action), key, details: NO_DETAILS },
    resource,
  });
  const own = alias === undefined ? [] : [question(alias)];
  return [...own, ...keys.map((key) => question(key.arn, key))];
}

/**
 * Authorizes the tags of a new key, using the caller's own policies (API reference, CreateKey).
 * @param arn the ARN of the new key
 * @throws AccessDeniedException whose message names no resource
 */
export function authorizeTags(
  kms: KmsContext,
  { caller, call }: KmsRequest,
  arn: string,
  details: AccessDetails,
): void {
  const action = permissionName('TagResource');
  const access = { kms, caller, action, key: undefined, details };
  kms.identities.observer?.note(toObserved({ call }, { access, resource: arn, isNew: true }));
  const decision = evaluate(toAccessRequest(access, arn), policiesOn(access));
  if (decision.allowed) return;
  const message = formatRefusal({ principal: caller.principal, action }, '', decision);
  throw denied(message, [{ access, resource: arn, isNew: true }]);
}

const NO_DETAILS: AccessDetails = {};
const PREFIX = 'kms:';
const permissions = new Map<string, string>();

/** The strings are cached without a limit, because the number of actions is fixed. */
function permissionName(action: string): string {
  const known = permissions.get(action);
  if (known !== undefined) return known;
  const name = PREFIX + action;
  permissions.set(action, name);
  return name;
}

interface GrantOptions {
  readonly isById?: boolean;
  /** the caller's own policies, if they are not its present ones */
  readonly own?: Policies;
}

/**
 * Whether a grant allows an access that the policies neither allow nor explicitly deny.
 * @param tokens the store paths of the grants whose tokens are in the request
 */
export function isGranted(
  access: Access & { readonly key: StoredKey },
  decision: Decision,
  tokens?: ReadonlySet<string>,
  options?: GrantOptions,
): boolean {
  if (decision.allowed || decision.kind === 'explicit-deny') return false;
  const covering = findGrant(access, tokens, options);
  return covering !== undefined && covering.unmetNeed === undefined;
}

function findGrant(
  access: Access & { readonly key: StoredKey },
  tokens: ReadonlySet<string> | undefined,
  { isById = matchesById(access.kms.identities), own }: GrantOptions = {},
): CoveringGrant | undefined {
  const { kms, caller, key, action, details } = access;
  return findCoveringGrant(kms, {
    caller,
    key,
    operation: action.slice(PREFIX.length),
    encryptionContext: details.encryptionContext,
    terms: details.grant,
    tokens,
    isById,
    satisfies: (need) => {
      const policies = selectNeeded(need, own ?? callerPolicies(access));
      return evaluate(toAccessRequest(access, key.arn), policies).allowed;
    },
  });
}

/** The policies that decide whether the caller gives a grant what it needs. */
const selectNeeded = (need: GrantNeed, own: Policies): Policies =>
  need === 'permission' ? own : { ...own, identity: [allowEverything('identity')] };

/**
 * If a grant covers a denied access, the caller's own policies have stopped it.
 * @returns those policies, by which the denial is then explained
 */
function findStoppedGrant({
  access,
  resource,
  tokens,
}: KeyAuthorization): Authorization | undefined {
  const { key, caller } = access;
  if (!key) return undefined;
  const request = toAccessRequest(access, resource);
  const decision = evaluate(request, policiesOn(access));
  if (decision.allowed || decision.kind === 'explicit-deny') return undefined;
  const { grant, unmetNeed } = findGrant({ ...access, key }, tokens) ?? {};
  if (!grant || !unmetNeed) return undefined;
  const origin = isForeignGrant(caller.principal, grant) ? ' comes from another account, and' : '';
  const preface = `Grant ${grant.id}${origin} applies only if the caller's own policies agree.`;
  return { request, policies: selectNeeded(unmetNeed, callerPolicies(access)), preface };
}

/** The policy that a denial blames. */
export function findDenyReason(check: KeyAuthorization, denial: DenyReason): DenyReason {
  const stopped = findStoppedGrant(check);
  const decision = stopped && evaluate(stopped.request, stopped.policies);
  return decision?.allowed === false ? decision : denial;
}

/** Whether these policies, or else a grant, would allow an access. */
function isAllowedUnder(
  policies: Policies,
  access: Access & { readonly key: StoredKey },
  tokens: ReadonlySet<string> | undefined,
): boolean {
  const decision = evaluate(toAccessRequest(access, access.key.arn), policies);
  const own = { ...policies, resource: undefined };
  return decision.allowed || isGranted(access, decision, tokens, { own });
}

/** The verdict of the caller's own policies alone. */
export function identityVerdict(
  access: Access & { readonly key: StoredKey },
  policies = callerPolicies(access),
): IdentityVerdict {
  const decision = evaluate(toAccessRequest(access, access.key.arn), policies);
  if (decision.allowed) return 'allowed';
  return decision.kind === 'explicit-deny' ? 'denied' : 'not allowed';
}

export function toAccessRequest(access: Access, resource: string): AccessRequest {
  const { caller, action } = access;
  return {
    principal: caller.principal,
    action,
    resource,
    context: () => new AccessContext(access),
  };
}

/** The key's policy, if there is a key, and the caller's own policies. */
export function policiesOn({ kms, caller, key }: Access): Policies {
  const { policies: identity, boundary, session, names } = kms.identities.of(caller.principal);
  // no object spread: it would cost more than the decision
  const resource = key && {
    document: selectPolicy(kms.identities, key, caller.principal),
    account: key.account,
  };
  return { resource, identity, boundary, session, names };
}

/** For the permissions that KMS needs in other services. */
export const toAccessParts = ({ identities, clock }: KmsContext): AccessParts => ({
  identities,
  simulated: () => clock.simulated(),
});

const callerPolicies = ({ kms, caller }: Access): Policies =>
  ownPolicies(kms.identities.of(caller.principal));

const denied = (message: string, checks: readonly KeyAuthorization[]): DeniedError =>
  new DeniedError('AccessDeniedException', message, explainChecks(checks));

const anyKeyArn = ({ caller }: Access): string =>
  keyArn(caller.region, caller.principal.account, '*');

const AWS_MANAGED = 'The policy of an AWS managed key cannot be changed.';

const toAuthorization = ({ access, resource, isNew }: KeyAuthorization): Authorization => ({
  request: toAccessRequest(access, resource),
  policies: policiesOn(access),
  resourcePattern: isNew ? anyKeyArn(access) : undefined,
  unchangeable: access.key?.manager === 'AWS' ? AWS_MANAGED : undefined,
  describeNearestGrant: () => describeNearestGrant(access),
});

export function toObserved(
  { call }: Pick<KmsRequest, 'call'>,
  check: KeyAuthorization,
  allows?: ObservedAuthorization['allows'],
): ObservedAuthorization {
  const { key, details } = check.access;
  // this runs for each request, and spreading objects would add 3 % to an Encrypt
  const authorization = toAuthorization(check);
  return {
    request: authorization.request,
    policies: authorization.policies,
    resourcePattern: authorization.resourcePattern,
    unchangeable: authorization.unchangeable,
    describeNearestGrant: authorization.describeNearestGrant,
    keyTags: key?.tags,
    requestTags: key ? undefined : details.requestTags,
    link: call.requestId,
    allows,
  };
}

/** Explains the denial of permissions that no grant gives. */
export const explainChecks = (checks: readonly KeyAuthorization[]): DenialExplanation =>
  explainDenial(checks.map((check) => findStoppedGrant(check) ?? toAuthorization(check)));

/** Explains why the caller's own policies do not allow an access. */
export const explainIdentityVerdict = (
  access: Access & { readonly key: StoredKey },
): DenialExplanation =>
  explainDenial([
    { request: toAccessRequest(access, access.key.arn), policies: callerPolicies(access) },
  ]);

/** Builds a denial message that tells other accounts nothing new about the key. */
function denialMessage(access: Access, resource: string, reason: DenyReason): string {
  const { caller, action, key, details } = access;
  const { principal } = caller;
  if (!key || key.account === principal.account) {
    return formatDenial({ principal, action, resource }, reason);
  }
  const denial = { principal, action };
  const on = details.isOfCiphertext ? OF_CIPHERTEXT : undefined;
  if (reason.policy === 'resource-based policy') return formatUndisclosedDenial(denial, on);
  return formatRefusal(denial, on ?? `on resource: ${resource}`, reason);
}

/** How AWS refers to a key that is identified only by the ciphertext. */
export const OF_CIPHERTEXT = 'on the resource associated with this ciphertext';
