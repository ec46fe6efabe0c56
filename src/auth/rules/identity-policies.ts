// What IAM requires of an identity-based policy before it saves it.
import type { Identities } from '../policies/identities.js';
import {
  checkValuesForIam,
  parsePolicy,
  type PolicyDocument,
} from '../policies/policy-document.js';
import { malformed } from '../policies/policy-errors.js';
import type { RuledRequest } from '../enforcement.js';
import { checkConditions, checkResources } from './partitions.js';
import { checkPlaceholders } from './placeholders.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import { UNSTORABLE } from '../../protocol/aws/policy-explanation.js';

interface Parts {
  readonly directory: Identities;
}

/** A policy's length as quotas count it, excluding whitespace. */
export const policyLength = (text: string): number => text.replaceAll(/\s/g, '').length;

const explained = (reason: string, message: string): Error =>
  new ExplainedError('MalformedPolicyDocumentException', reason, message);

/** @throws MalformedPolicyDocumentException */
export function parseIdentityPolicy(
  { directory }: Parts,
  request: RuledRequest,
  text: string,
): PolicyDocument {
  const policy = parsePolicy(text, 'identity');
  checkResources(directory, request, policy, (reason, arn) =>
    explained(reason, `Partition "${arn.split(':')[1]}" is not valid for resource "${arn}".`),
  );
  checkPlaceholders(directory, request, policy, (reason) =>
    explained(reason, 'The policy failed legacy parsing'),
  );
  checkConditions(request, policy);
  return policy;
}

/**
 * Validates a policy that IAM stores, unlike a session policy.
 * @throws MalformedPolicyDocumentException
 */
export function checkPolicy(parts: Parts, request: RuledRequest, text: string): PolicyDocument {
  const policy = parseIdentityPolicy(parts, request, text);
  checkValuesForIam(policy);
  // unlike resource policies, these allow only alphanumeric statement ids
  if (policy.statements.every(({ sid = '' }) => /^[0-9A-Za-z]*$/.test(sid))) return policy;
  throw malformed(
    'Statement IDs (SID) must be alpha-numeric. Check that your input satisfies the regular ' +
      'expression [0-9A-Za-z]*',
  );
}

/** Like `checkPolicy`, for a text whose characters no request's shape has checked. */
export function checkUnsentPolicy(
  parts: Parts,
  request: RuledRequest,
  text: string,
): PolicyDocument {
  const policy = checkPolicy(parts, request, text);
  if (!UNSTORABLE.test(text)) return policy;
  throw malformed('A policy can have only the characters up to U+00FF.');
}
