// How a failed run shows its PKCS #11 calls.
import type { TracedCall } from '../protocol/keyspan/pkcs11-trace.js';
import { formatCall, formatCaller, formatOutcome } from './trace-text.js';

const REFUSED = 'The command failed. The last PKCS #11 calls that were refused:';
const FOUND_NOTHING = 'The last PKCS #11 searches that found nothing:';

/** Formats the calls of `Pkcs11Refusals`, among which only the searches have succeeded. */
export function formatRefusedCalls(calls: readonly TracedCall[]): string | undefined {
  const refusals = calls.filter(({ rv }) => rv !== 'CKR_OK');
  const searches = calls.filter(({ rv }) => rv === 'CKR_OK');
  const lines = [...formatList(REFUSED, refusals), ...formatList(FOUND_NOTHING, searches)];
  return lines.length > 0 ? lines.join('\n') : undefined;
}

function formatList(heading: string, calls: readonly TracedCall[]): string[] {
  const entries = calls.map(
    (call) => `  ${formatCaller(call)} ${formatCall(call)}\n    ${formatOutcome(call)}`,
  );
  return entries.length > 0 ? [heading, ...new Set(entries)] : [];
}
