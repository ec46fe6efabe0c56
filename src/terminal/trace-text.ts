import { namesInjection } from '../core/faults/fault-text.js';
import { printable } from '../core/text/printable-text.js';
import { formatFields, type TracedCall } from '../protocol/keyspan/pkcs11-trace.js';

/** Formats the function name and its arguments on one line. */
export const formatCall = (call: TracedCall): string =>
  printable(`${call.function}(${formatFields(call.arguments)})`);

/**
 * Formats the return value, the reason for a failure or else the results, and the HSM that handled
 * the call.
 */
export function formatOutcome({ rv, reason, results, hsm, fault }: TracedCall): string {
  const details = reason === undefined ? ` ${formatFields(results)}`.trimEnd() : `: ${reason}`;
  const mark = fault === undefined || namesInjection(reason, fault) ? '' : ` (${fault})`;
  const place = hsm === undefined || reason?.includes(hsm) ? '' : ` [${hsm}]`;
  return printable(`${rv}${details}${mark}${place}`);
}

/** Names the program as syslog does, or else its connection. */
export const formatCaller = ({ program, pid, application }: TracedCall): string =>
  program === undefined ? `#${application}` : printable(`${program}[${pid}]`);

export const formatTraceLine = (call: TracedCall): string =>
  `${call.time.slice(11, 23)} ${formatCaller(call)} ${formatCall(call)} -> ${formatOutcome(call)}`;
