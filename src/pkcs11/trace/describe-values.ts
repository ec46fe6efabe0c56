// Decodes attributes and mechanism parameters. Only the byte strings listed here are shown; all
// others are reduced to their length, so a new attribute or parameter cannot leak a secret.
import { LIMITS } from '../../core/limits.js';
import { CKA } from '../../core/pkcs11.js';
import type { TraceFields, TraceValue } from '../../protocol/keyspan/pkcs11-trace.js';
import { attributeKind, type P11Attribute } from '../../protocol/p11/attributes.js';
import * as names from '../../protocol/p11/names.js';

export const describeLength = ({ length }: Uint8Array): TraceValue => ({ bytes: length });

function shorten(bytes: Uint8Array, encoding: 'utf8' | 'hex'): string {
  const max = LIMITS.p11_trace_value_max_bytes;
  const text = Buffer.from(bytes.subarray(0, max)).toString(encoding);
  return bytes.length > max ? `${text}…` : text;
}

export const describeText = (bytes: Uint8Array): string => shorten(bytes, 'utf8');
const describeHex = (bytes: Uint8Array): string => `0x${shorten(bytes, 'hex')}`;

/** The protocol does not know that some attributes are booleans, so they arrive as bytes. */
const describeFlag = (bytes: Uint8Array): TraceValue =>
  bytes.length === 1 ? bytes[0] !== 0 : describeLength(bytes);

const SHOWN_BYTES = new Map<number, (bytes: Uint8Array) => TraceValue>([
  [CKA.LABEL, describeText],
  [CKA.APPLICATION, describeText],
  [CKA.ID, describeHex],
  [CKA.PUBLIC_EXPONENT, describeHex],
  [CKA.EC_PARAMS, names.nameCurve],
  [CKA.UNIQUE_ID, describeText],
  [CKA.DESTROYABLE, describeFlag],
  [CKA.ENCAPSULATE, describeFlag],
  [CKA.DECAPSULATE, describeFlag],
]);

const NAMED_NUMBERS = new Map<number, (value: number) => string>([
  [CKA.CLASS, names.nameClass],
  [CKA.KEY_TYPE, names.nameKeyType],
  [CKA.KEY_GEN_MECHANISM, names.nameMechanism],
]);

export function describeAttribute({ type, value, length }: P11Attribute): TraceValue {
  if (value === undefined) return null;
  if (value === null) return { bytes: length ?? 0 };
  if (typeof value === 'boolean') return value;
  if (typeof value === 'number') return (value >= 0 && NAMED_NUMBERS.get(type)?.(value)) || value;
  if (value instanceof Uint8Array) return (SHOWN_BYTES.get(type) ?? describeLength)(value);
  if (attributeKind(type) === 'templates') return describeTemplate(value as P11Attribute[]);
  return describeList(value as readonly number[], names.nameMechanism);
}

/** Describes a template. A repeated attribute gets a numbered name, such as `CKA_LABEL#2`. */
export function describeTemplate(template: readonly P11Attribute[]): TraceFields {
  const fields: Record<string, TraceValue> = {};
  const counts = new Map<number, number>();
  for (const attribute of template.slice(0, LIMITS.p11_trace_items_max)) {
    const count = (counts.get(attribute.type) ?? 0) + 1;
    counts.set(attribute.type, count);
    const name = names.nameAttribute(attribute.type);
    fields[count === 1 ? name : `${name}#${count}`] = describeAttribute(attribute);
  }
  const more = template.length - LIMITS.p11_trace_items_max;
  return more > 0 ? { ...fields, more } : fields;
}

export function describeList<T>(
  items: readonly T[],
  describe: (item: T) => TraceValue,
): TraceValue {
  const shown = items.slice(0, LIMITS.p11_trace_items_max).map((item) => describe(item));
  return items.length > shown.length ? [...shown, { more: items.length - shown.length }] : shown;
}

const NAMED_FIELDS: Readonly<Record<string, (value: number) => string>> = {
  hash: names.nameMechanism,
  prf: names.nameMechanism,
  mgf: names.nameMgf,
  kdf: names.nameKdf,
};

/** Shows the numbers and flags of a mechanism's parameter, and the lengths of its byte strings. */
export function describeParameter(value: unknown, field = ''): TraceValue {
  if (value instanceof Uint8Array) return describeLength(value);
  if (typeof value === 'number') return NAMED_FIELDS[field]?.(value) ?? value;
  if (Array.isArray(value)) return describeList(value, describeParameter);
  if (typeof value !== 'object' || value === null) return value as TraceValue;
  const fields = Object.entries(value).filter(([name]) => name !== 'kind');
  return Object.fromEntries(fields.map(([name, one]) => [name, describeParameter(one, name)]));
}
