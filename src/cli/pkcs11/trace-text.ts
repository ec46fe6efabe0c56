import { printable } from '../../core/text/printable-text.js';
import type { TracedCall, TraceFields, TraceValue } from '../../protocol/keyspan/pkcs11-trace.js';

/** The fields whose values are an application's text, not the names of constants. */
const TEXT_FIELD = /^(?:label|CKA_LABEL|CKA_APPLICATION)/;

function formatValue(value: TraceValue, name = ''): string {
  if (value === null) return 'NULL';
  if (typeof value === 'string') return TEXT_FIELD.test(name) ? JSON.stringify(value) : value;
  if (typeof value !== 'object') return String(value);
  if (Array.isArray(value)) return `[${value.map((one) => formatValue(one)).join(', ')}]`;
  const { bytes } = value as TraceFields;
  return typeof bytes === 'number' ? `<${bytes} bytes>` : `{${formatFields(value as TraceFields)}}`;
}

const formatFields = (fields: TraceFields): string =>
  Object.entries(fields)
    .map(([name, value]) => `${name}=${formatValue(value, name)}`)
    .join(', ');

/** The function with its arguments, on one line. */
export const formatCall = (call: TracedCall): string =>
  printable(`${call.function}(${formatFields(call.arguments)})`);

/** The return value with its reason or results, and the HSM. */
export function formatOutcome({ rv, reason, results, hsm }: TracedCall): string {
  const details = reason === undefined ? ` ${formatFields(results)}`.trimEnd() : `: ${reason}`;
  return printable(`${rv}${details}${hsm === undefined ? '' : ` [${hsm}]`}`);
}

export const formatTraceLine = (call: TracedCall): string =>
  `${call.time.slice(11, 23)} #${call.application} ${formatCall(call)} -> ${formatOutcome(call)}`;
