// How a failed run or test shows an AWS request. This text ends up in the logs of CI, so it has
// none of the values of conditions, which may be an external id or those of an encryption context.
import { printable } from '../core/text/printable-text.js';
import { lacksValidSignature } from '../protocol/aws/credential-advice.js';
import type {
  DenialExplanation,
  PolicyCondition,
  PolicyFix,
} from '../protocol/aws/policy-explanation.js';
import { formatAuditLine } from './audit-line.js';
import { explainEntry, formatDenial, type DeniedEntry } from './denials.js';

/** The fields of an audit record that say why its request failed. */
export interface FailedRequest extends DeniedEntry {
  readonly additionalEventData?: {
    readonly denial?: DenialExplanation;
    readonly reason?: string;
  } | null;
}

const HIDDEN = '…';
const FILL_IN = `Replace ${HIDDEN} with the values of this condition in your existing policy.`;
/** Their values are only flags, or the names of services, aliases and a context's pairs. */
const PUBLIC_OPERATOR = /^(?:Bool|Null)/;
const PUBLIC_KEY = /^kms:(?:ViaService|ResourceAliases|EncryptionContextKeys)$/i;

/** The time, caller, action, resource and error, on one line. */
export function formatFailure(request: FailedRequest): string {
  if (!request.additionalEventData) return formatAuditLine(JSON.stringify(request));
  const { reason: _reason, ...additionalEventData } = request.additionalEventData;
  return formatAuditLine(JSON.stringify({ ...request, additionalEventData }));
}

/** The lines that say why it failed, including the reason that its response withheld. */
export function explainFailure(request: FailedRequest): string[] {
  const { denial } = request.additionalEventData ?? {};
  const lines = denial ? formatWithoutValues(denial) : explainEntry(request, lacksValidSignature);
  return [...lines, ...formatReason(request)];
}

export function formatReason({ additionalEventData }: FailedRequest): string[] {
  const reason = additionalEventData?.reason;
  return reason ? [`Reason: ${printable(reason)}`] : [];
}

function formatWithoutValues(denial: DenialExplanation): string[] {
  const reason = denial.reasonWithoutValues ?? denial.reason;
  const fixes = denial.fixes.map(hideValues);
  const lines = formatDenial({ ...denial, reason, fixes });
  const hasHiddenValues = JSON.stringify(fixes) !== JSON.stringify(denial.fixes);
  return hasHiddenValues ? [...lines, FILL_IN] : lines;
}

/** A fix has only conditions that the request meets, so their values are often the request's. */
function hideValues(fix: PolicyFix): PolicyFix {
  const { statement } = fix;
  if (!statement.Condition) return fix;
  const Condition: Record<string, PolicyCondition[string]> = {};
  for (const [operator, valuesByKey] of Object.entries(statement.Condition)) {
    for (const [key, values] of Object.entries(valuesByKey)) {
      const isPublic = PUBLIC_OPERATOR.test(operator) || PUBLIC_KEY.test(key);
      Condition[operator] = { ...Condition[operator], [key]: isPublic ? values : HIDDEN };
    }
  }
  return { ...fix, statement: { ...statement, Condition } };
}
