import { isDeepStrictEqual } from 'node:util';
import { rootArn } from '../../../core/arn.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { evaluate } from '../../../auth/policies/evaluate.js';
import {
  cachedPolicy,
  parsePolicy,
  parseSeededPolicy,
  type PolicyDocument,
} from '../../../auth/policies/policy-document.js';
import { INVALID_PRINCIPALS } from '../../../auth/policies/policy-errors.js';
import {
  bindPrincipals,
  listPrincipals,
  type PrincipalIds,
} from '../../../auth/policies/principal-ids.js';
import { checkPrincipals } from '../../../auth/rules/named-principals.js';
import { DeniedError, explainDenial } from '../../../auth/policies/denials/denial-advice.js';
import { requireDependent } from '../../../auth/rules/dependent-permissions.js';
import { checkConditions } from '../../../auth/rules/partitions.js';
import { noteOrphans, noteShownIds, showPolicy } from '../../../auth/rules/recreated-principals.js';
import type { AccessDetails } from '../access/access-context.js';
import { authorizeKey, findAuthorized, toObserved } from '../access/authorize.js';
import { changeKey, requireReplaced } from '../keys/key-change.js';
import { findKeyById } from '../keys/key-lookup.js';
import { invalid } from '../formats/key-spec.js';
import { pageByName } from '../keys/pagination.js';
import { countPolicyChars, formatPolicy, rewritePolicy } from '../formats/policy-text.js';
import type { StoredKey } from '../records/records.js';
import type { KmsActions, KmsContext, KmsRequest, KmsResponse } from '../requests/request.js';

export const POLICY_ACTIONS = {
  GetKeyPolicy: { scope: 'own key', states: 'any', quota: 1_000, run: getKeyPolicy },
  PutKeyPolicy: {
    scope: 'own key',
    states: 'any',
    quota: 15,
    defaults: { PolicyName: 'default', BypassPolicyLockoutSafetyCheck: false },
    run: putKeyPolicy,
  },
  ListKeyPolicies: { scope: 'own key', states: 'any', quota: 100, run: listKeyPolicies },
} satisfies KmsActions;

/** The only supported key policy name. */
const POLICY_NAME = 'default';
/** The name of the policy on keys shared through AWS RAM, which is not supported. */
const SHARING_POLICY = 'AWS_RAM';
const LIST_LIMIT = 100;

/** The default policy of keys created through the API: it leaves everything to IAM. */
export const defaultPolicy = (account: string): string =>
  formatPolicy({
    Version: '2012-10-17',
    Id: 'key-default-1',
    Statement: [
      {
        Sid: 'Enable IAM User Permissions',
        Effect: 'Allow',
        Principal: { AWS: rootArn(account) },
        Action: 'kms:*',
        Resource: '*',
      },
    ],
  });

type PolicyRequest = Pick<KmsRequest, 'action' | 'caller' | 'call'>;

interface NewPolicyOptions {
  /** the existing key; for a new key, pass `details` instead */
  readonly key?: StoredKey;
  readonly details?: AccessDetails;
  readonly keyArn: string;
  readonly bypassLockoutCheck: boolean | undefined;
  /** whether the request has given no policy */
  readonly isDefault?: boolean;
  readonly isSeeded?: boolean;
}

/**
 * Validates a new key policy.
 * @returns the unique ids that the policy is bound to
 * @throws MalformedPolicyDocumentException if the policy is invalid, or would lock the caller out
 * and the lockout check is not bypassed; LimitExceededException
 */
export function checkPolicy(
  kms: KmsContext,
  text: string,
  request: PolicyRequest,
  options: NewPolicyOptions,
): PrincipalIds | undefined {
  requirePolicySize(text);
  const { key } = options;
  noteShownIds(kms.identities, request, key?.principalIds, text);
  const parse = options.isSeeded ? parseSeededPolicy : parsePolicy;
  // the default policy is known to be valid, and all keys of an account share it
  const document = options.isDefault ? cachedPolicy(text, 'key') : parse(text, 'key');
  const names = listPrincipals(document);
  if (!options.isSeeded) {
    const named = { names, formerIds: key?.principalIds, refuse: invalidPrincipals };
    checkPrincipals(kms.identities, request, { place: 'key policy', ...named });
    checkConditions(request, document);
  }
  const ids = bindPrincipals(kms.identities, names);
  if (!options.bypassLockoutCheck) checkLockout(kms, request, document, options);
  return ids;
}

/** @throws LimitExceededException */
export function requirePolicySize(text: string): void {
  const { kms_policy_max_chars: max, kms_policy_text_max_chars: textMax } = LIMITS;
  // only a seed's policy can be this long, because a request's schema has the same limit
  const length = text.length > textMax ? text.length : countPolicyChars(text);
  if (length <= max) return;
  throw new KeyspanError(
    'LimitExceededException',
    `Keys support only policies up to ${max} characters long in this region. The supplied policy ` +
      `was ${length} characters long.`,
  );
}

const LOCKOUT = 'The new key policy will not allow you to update the key policy in the future.';

function checkLockout(
  kms: KmsContext,
  request: PolicyRequest,
  document: PolicyDocument,
  { key, keyArn, details, isDefault }: NewPolicyOptions,
): void {
  const { caller } = request;
  const keys = () => [...(details?.keys?.() ?? []), policyNameCondition()];
  const access = { kms, caller, action: 'kms:PutKeyPolicy', key, details: { keys } };
  const asked = toObserved(request, { access, resource: keyArn, isNew: !key });
  const resource = { document, account: caller.principal.account };
  const alone = evaluate(asked.request, { resource, identity: [] });
  // the key policy may leave the decision to IAM
  if (!alone.allowed && alone.policy !== 'identity-based policy')
    throw new KeyspanError('MalformedPolicyDocumentException', LOCKOUT);
  // KMS does not check the policy that it has chosen itself
  if (isDefault) return;
  const check = { ...asked, policies: { ...asked.policies, resource } };
  requireDependent(kms.identities, request, {
    rule: 'key-policy-permission',
    checks: [check],
    lacksKeys: !key,
    refuse: () =>
      new DeniedError('MalformedPolicyDocumentException', LOCKOUT, explainDenial([check])),
  });
}

const invalidPrincipals = (reason: string): ExplainedError =>
  new ExplainedError('MalformedPolicyDocumentException', reason, INVALID_PRINCIPALS);

async function getKeyPolicy(
  kms: KmsContext,
  request: KmsRequest<'GetKeyPolicy'>,
): Promise<KmsResponse> {
  const { PolicyName = POLICY_NAME } = request.params;
  const key = findAuthorized(kms, request, { keys: () => [policyNameCondition(PolicyName)] });
  requirePolicyName(PolicyName);
  noteOrphans(kms.identities, request, key.principalIds);
  return {
    Policy: rewritePolicy(showPolicy(kms.identities, key.principalIds, key.policy)),
    PolicyName,
  };
}

/**
 * Unlike most condition keys this one is present only if the request sets it (AWS KMS condition
 * keys).
 */
export const bypassCondition = (
  given: boolean | undefined,
): readonly (readonly [string, readonly string[]])[] =>
  given === undefined ? [] : [['kms:BypassPolicyLockoutSafetyCheck', [String(given)]]];

/** Allowed in every key state. */
async function putKeyPolicy(
  kms: KmsContext,
  request: KmsRequest<'PutKeyPolicy'>,
): Promise<KmsResponse> {
  const { params } = request;
  const key = findKeyById(kms.records, request, params.KeyId);
  const bypassLockoutCheck = params.BypassPolicyLockoutSafetyCheck;
  authorizeKey(kms, request, key, {
    keys: () => [...bypassCondition(bypassLockoutCheck), policyNameCondition(params.PolicyName)],
  });
  if (params.PolicyName === SHARING_POLICY) {
    throw invalid('The AWS_RAM policy can only be managed by the RAM service.');
  }
  requirePolicyName(params.PolicyName);
  requireReplaced(request, key, 'policy');
  const principalIds = checkPolicy(kms, params.Policy, request, {
    key,
    keyArn: key.arn,
    bypassLockoutCheck,
  });
  if (params.Policy !== key.policy || !isDeepStrictEqual(principalIds, key.principalIds)) {
    await changeKey(kms, request, key, { policy: params.Policy, principalIds });
  }
  return {};
}

async function listKeyPolicies(
  kms: KmsContext,
  request: KmsRequest<'ListKeyPolicies'>,
): Promise<KmsResponse> {
  const { Limit = LIST_LIMIT, Marker } = request.params;
  findAuthorized(kms, request);
  const { items, fields } = pageByName([POLICY_NAME], { Limit, Marker }, (name) => name);
  return { PolicyNames: items, ...fields };
}

/** The condition key for the policy's name. */
const policyNameCondition = (name = POLICY_NAME): readonly [string, readonly string[]] => [
  'kms:PolicyName',
  [name],
];

function requirePolicyName(name = POLICY_NAME): void {
  if (name === POLICY_NAME) return;
  if (name === SHARING_POLICY) throw new KeyspanError('NotFoundException', 'No such policy exists');
  const message = `The only valid PolicyName is ${POLICY_NAME}.`;
  throw new KeyspanError('ValidationException', message, { awsMessage: 'Invalid policy name' });
}
