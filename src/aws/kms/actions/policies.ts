import { rootArn } from '../../../core/arn.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { evaluate } from '../../../auth/policies/evaluate.js';
import { readPrincipal } from '../../../auth/principal.js';
import {
  invalidPrincipals,
  parsePolicy,
  parseSeededPolicy,
  type PolicyDocument,
} from '../../../auth/policies/policy-document.js';
import { AccessContext, type AccessDetails } from '../access/access-context.js';
import { authorizeKey, findAuthorized } from '../access/authorize.js';
import { changeKey } from '../keys/key-change.js';
import { findKeyById } from '../keys/key-lookup.js';
import { invalid } from '../formats/key-spec.js';
import { pageByName } from '../keys/pagination.js';
import { formatPolicy, rewritePolicy } from '../formats/policy-text.js';
import type { StoredKey } from '../records/records.js';
import type {
  KmsActions,
  KmsResponse,
  KmsCaller,
  KmsContext,
  KmsRequest,
} from '../requests/request.js';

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

/**
 * Validates a new key policy.
 * @throws MalformedPolicyDocumentException if the policy is invalid, or would lock the caller out
 * and the lockout check is not bypassed; LimitExceededException
 */
export function checkPolicy(
  kms: KmsContext,
  text: string,
  caller: KmsCaller,
  options: {
    /** the existing key; for a new key, pass `details` instead */
    readonly key?: StoredKey;
    readonly details?: AccessDetails;
    readonly keyArn: string;
    readonly bypassLockoutCheck: boolean | undefined;
    readonly isSeeded?: boolean;
  },
): void {
  if (Buffer.byteLength(text) > LIMITS.kms_policy_max_bytes) {
    const message = `A key policy must not exceed ${LIMITS.kms_policy_max_bytes} bytes.`;
    throw new KeyspanError('LimitExceededException', message);
  }
  const document = (options.isSeeded ? parseSeededPolicy : parsePolicy)(text, 'key');
  if (kms.checksPrincipals && !options.isSeeded) requirePrincipals(kms, document);
  if (options.bypassLockoutCheck) return;
  const { key } = options;
  const action = 'kms:PutKeyPolicy';
  const details = { keys: () => [...(options.details?.keys?.() ?? []), policyNameCondition()] };
  const decision = evaluate(
    {
      principal: caller.principal,
      action,
      resource: options.keyArn,
      context: () => new AccessContext({ kms, caller, action, key, details }),
    },
    { resource: { document, account: caller.principal.account }, identity: [] },
  );
  // if the policy leaves the decision to IAM, the account can still authorize the caller
  if (decision.allowed || decision.reason === 'no identity-based policy') return;
  throw new KeyspanError(
    'MalformedPolicyDocumentException',
    'The new key policy will not allow you to update the key policy in the future.',
  );
}

/**
 * Requires that the principals of a policy exist. Account roots always exist, and a session exists
 * if its role does.
 * @throws MalformedPolicyDocumentException for an unknown user or role
 */
function requirePrincipals({ identities }: KmsContext, { statements }: PolicyDocument): void {
  const exists = (arn: string): boolean => {
    const principal = readPrincipal(arn);
    return !principal || principal.type === 'Account' || identities.of(principal).arn !== undefined;
  };
  for (const { principals } of statements) {
    for (const arn of principals?.arns ?? []) if (!exists(arn)) throw invalidPrincipals();
  }
}

async function getKeyPolicy(
  kms: KmsContext,
  request: KmsRequest<'GetKeyPolicy'>,
): Promise<KmsResponse> {
  const { PolicyName = POLICY_NAME } = request.params;
  const key = findAuthorized(kms, request, { keys: () => [policyNameCondition(PolicyName)] });
  requirePolicyName(PolicyName);
  return { Policy: rewritePolicy(key.policy), PolicyName };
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
  const { caller, params } = request;
  const key = findKeyById(kms.records, request, params.KeyId);
  const bypassLockoutCheck = params.BypassPolicyLockoutSafetyCheck;
  authorizeKey(kms, request, key, {
    keys: () => [...bypassCondition(bypassLockoutCheck), policyNameCondition(params.PolicyName)],
  });
  if (params.PolicyName === SHARING_POLICY) {
    throw invalid('The AWS_RAM policy can only be managed by the RAM service.');
  }
  requirePolicyName(params.PolicyName);
  checkPolicy(kms, params.Policy, caller, { key, keyArn: key.arn, bypassLockoutCheck });
  if (params.Policy !== key.policy) {
    await changeKey(kms, request, key, { policy: params.Policy });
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
  throw new KeyspanError('NotFoundException', 'No such policy exists');
}
