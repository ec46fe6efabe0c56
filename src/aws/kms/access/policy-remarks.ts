// What is wrong with a key policy that someone is still writing.
import { parsePolicy, type PolicyDocument } from '../../../auth/policies/policy-document.js';
import { checkPrincipals } from '../../../auth/rules/named-principals.js';
import { listPrincipals } from '../../../auth/policies/principal-ids.js';
import { checkConditions } from '../../../auth/rules/partitions.js';
import type { RuledRequest } from '../../../auth/enforcement.js';
import type { Identities } from '../../../auth/policies/identities.js';
import type { Principal } from '../../../auth/principal.js';
import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { parseInputJson } from '../../../core/text/input-json.js';
import { explainInput, positionIn } from '../../../core/text/input-text.js';
import { findSimilarName } from '../../../core/text/similar-name.js';
import { KMS_SCHEMAS } from '../../../protocol/aws/kms.js';
import { UNSTORABLE } from '../../../protocol/aws/policy-explanation.js';
import { explainBreach } from '../../../protocol/rules/aws-rules.js';

const malformed = (problem: string): KeyspanError =>
  new KeyspanError('MalformedPolicyDocumentException', `The policy is invalid: ${problem}.`);

/**
 * Unlike KMS, this says where a mistake in the text is.
 * @throws MalformedPolicyDocumentException
 */
export function parseDraftPolicy(text: string): PolicyDocument {
  explainInput(() => parseInputJson(text), malformed);
  const at = text.search(UNSTORABLE);
  if (at >= 0) throw malformed(`${positionIn(text, at)}: KMS takes only characters up to U+00FF`);
  try {
    return parsePolicy(text, 'key');
  } catch (error) {
    throw error instanceof ExplainedError ? new KeyspanError(error.code, error.reason) : error;
  }
}

export const KMS_PERMISSIONS = Object.keys(KMS_SCHEMAS)
  .flatMap((name) => (name === 'ReEncrypt' ? ['ReEncryptFrom', 'ReEncryptTo'] : name))
  .map((name) => `kms:${name}`);

/** AWS stores any action. Keyspan may not know all, so this names only those that look mistyped. */
function remarkOnAction(action: string): string[] {
  const isKnown = KMS_PERMISSIONS.some((known) => known.toLowerCase() === action.toLowerCase());
  const similar =
    isKnown || /[*?]/.test(action) ? undefined : findSimilarName(action, KMS_PERMISSIONS);
  return similar ? [`KMS has no permission ${action}. Did you mean ${similar}?`] : [];
}

/** The findings that saving the policy would cause, whether or not their rules are enforced. */
export function listRemarks(
  identities: Identities,
  principal: Principal,
  document: PolicyDocument,
): string[] {
  // a seed's request is never refused
  const request: RuledRequest = { caller: { principal }, call: {}, isSeeded: true };
  const named = {
    place: 'key policy',
    names: listPrincipals(document),
    refuse: malformed,
  } as const;
  checkPrincipals(identities, request, named);
  checkConditions(request, document);
  const actions = new Set(document.statements.flatMap((statement) => statement.actions.texts));
  const breaches = request.call.breaches ?? [];
  return [...breaches.map(explainBreach), ...[...actions].flatMap(remarkOnAction)];
}
