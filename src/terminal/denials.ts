import { splitAtStatements } from '../core/errors/released-wording.js';
import { line, printable } from '../core/text/printable-text.js';
import { adviseOnCondition } from '../protocol/aws/condition-advice.js';
import { CREDENTIAL_ADVICE, lacksKnownKey } from '../protocol/aws/credential-advice.js';
import { lacksPermission, mentionsDenial } from '../protocol/aws/denial-codes.js';
import { warnOfKeyId } from '../protocol/aws/key-id-advice.js';
import type { DenialExplanation } from '../protocol/aws/policy-explanation.js';

/** The fields of audit records that tell of a denial: CloudTrail's, and those of other events. */
export interface DeniedEntry {
  readonly errorCode?: unknown;
  readonly errorMessage?: unknown;
  readonly additionalEventData?: {
    readonly denial?: DenialExplanation;
    readonly reason?: string;
  } | null;
  readonly code?: unknown;
  readonly denial?: DenialExplanation;
}

const getCode = ({ errorCode, code = errorCode }: DeniedEntry): string =>
  typeof code === 'string' ? code : '';

export const isDenied = (entry: DeniedEntry): boolean => mentionsDenial(getCode(entry));

/**
 * The lines that say why a request failed and, for a denial, what would allow it. `needsAdvice`
 * selects the error codes that get the advice on credentials, unless the record has its own reason.
 */
export function explainEntry(entry: DeniedEntry, needsAdvice = lacksKnownKey): string[] {
  const denial = entry.additionalEventData?.denial ?? entry.denial;
  if (denial) return formatDenial(denial);
  const message = typeof entry.errorMessage === 'string' ? [printable(entry.errorMessage)] : [];
  if (!isDenied(entry)) return message;
  const code = getCode(entry);
  if (lacksPermission(code))
    return [...message, 'This record does not say which statement would allow it.'];
  if (entry.additionalEventData?.reason) return message;
  const refused = 'No statement can allow this request, because its credentials were refused.';
  return [...message, refused, ...(needsAdvice(code) ? [CREDENTIAL_ADVICE] : [])];
}

export function formatDenial(denial: DenialExplanation): string[] {
  const { reason, fixes, failsOnCondition } = denial;
  const advice = fixes.flatMap(({ where, statement }, at) => [
    line`${at === 0 ? 'To allow it, add to' : 'and to'} ${where}:`,
    line`  ${JSON.stringify(statement)}`,
  ]);
  const warning = warnOfKeyId(fixes);
  if (warning) advice.push(warning);
  // each statement or grant that the reason names begins a line
  const reasons = splitAtStatements(printable(reason));
  if (failsOnCondition) return [...reasons, adviseOnCondition(denial)];
  return [...reasons, ...(fixes.length > 0 ? advice : ['No added statement can allow it.'])];
}
