import { LIMITS } from '../../core/limits.js';
import { CKA } from '../../core/pkcs11.js';
import {
  P11_DIALECT,
  P11WireError,
  type P11Reader,
  type P11Version,
  type P11Writer,
} from './wire.js';

/**
 * How an attribute value is encoded. Types that the protocol does not know are sent as `bytes`, so
 * any numbers in them are in the client's memory format (little-endian on all of p11-kit's current
 * platforms).
 */
export type P11Kind = 'byte' | 'ulong' | 'bytes' | 'date' | 'mechanisms' | 'templates';

/**
 * An attribute value. By kind, `byte` is a boolean, `ulong` a number (-1 is
 * CK_UNAVAILABLE_INFORMATION), `bytes` and `date` are bytes, `mechanisms` is a list of numbers, and
 * `templates` a list of attributes.
 *
 * `undefined` means that the value cannot be returned (its length is CK_UNAVAILABLE_INFORMATION).
 * `null` is a NULL pointer: in a template it is an empty value, and in a result it means that only
 * the length was requested.
 */
export type P11Value =
  | boolean
  | number
  | Uint8Array
  | readonly number[]
  | readonly P11Attribute[]
  | null
  | undefined;

/** A CK_ATTRIBUTE with its value. */
export interface P11Attribute {
  readonly type: number;
  readonly value: P11Value;
  /** length in bytes, in results without the value */
  readonly length?: number | undefined;
}

/** A CK_ATTRIBUTE to be filled. */
export interface P11AttributeBuffer {
  readonly type: number;
  /** size of the caller's buffer in bytes; 0 requests the length */
  readonly capacity: number;
  /** for a template: the buffers of its attributes */
  readonly nested?: readonly P11AttributeBuffer[] | undefined;
}

const BYTES: readonly number[] = [
  CKA.TOKEN,
  CKA.PRIVATE,
  CKA.TRUSTED,
  CKA.SENSITIVE,
  CKA.ENCRYPT,
  CKA.DECRYPT,
  CKA.WRAP,
  CKA.UNWRAP,
  CKA.SIGN,
  CKA.SIGN_RECOVER,
  CKA.VERIFY,
  CKA.VERIFY_RECOVER,
  CKA.DERIVE,
  CKA.EXTRACTABLE,
  CKA.LOCAL,
  CKA.NEVER_EXTRACTABLE,
  CKA.ALWAYS_SENSITIVE,
  CKA.MODIFIABLE,
  CKA.COPYABLE,
  0x200, // SECONDARY_AUTH
  CKA.ALWAYS_AUTHENTICATE,
  CKA.WRAP_WITH_TRUSTED,
  0x301, // RESET_ON_INIT
  0x302, // HAS_RESET
  0x405, // COLOR
];

const ULONGS: readonly number[] = [
  CKA.CLASS,
  CKA.CERTIFICATE_TYPE,
  CKA.CERTIFICATE_CATEGORY,
  CKA.JAVA_MIDP_SECURITY_DOMAIN,
  CKA.KEY_TYPE,
  CKA.MODULUS_BITS,
  0x133, // PRIME_BITS
  0x134, // SUB_PRIME_BITS
  CKA.VALUE_BITS,
  CKA.VALUE_LEN,
  CKA.KEY_GEN_MECHANISM,
  0x201, // AUTH_PIN_FLAGS
  CKA.HW_FEATURE_TYPE,
  CKA.MECHANISM_TYPE,
  CKA.PARAMETER_SET,
];

/** CKA_PIXEL_X to CKA_BITS_PER_PIXEL */
const DISPLAY_ULONGS: readonly number[] = [0x400, 0x401, 0x402, 0x403, 0x404, 0x406];

const IBM_BYTES: readonly number[] = [
  0x8001_0001, 0x8001_0002, 0x8001_0003, 0x8001_0004, 0x8001_0008, 0x8001_000c, 0x8001_000d,
];

const IBM_ULONGS: readonly number[] = [
  0x800d_0001, 0x800d_0101, 0x8001_000a, 0x8001_0005, 0x800d_0009,
];

/** The encodings of attribute types; others are `bytes`. */
export const ATTRIBUTE_KINDS: ReadonlyMap<number, P11Kind> = new Map<number, P11Kind>([
  ...[...BYTES, ...IBM_BYTES].map((type) => [type, 'byte'] as const),
  ...[...ULONGS, ...DISPLAY_ULONGS, ...IBM_ULONGS].map((type) => [type, 'ulong'] as const),
  [CKA.WRAP_TEMPLATE, 'templates'],
  [CKA.UNWRAP_TEMPLATE, 'templates'],
  [CKA.DERIVE_TEMPLATE, 'templates'],
  [CKA.ENCAPSULATE_TEMPLATE, 'templates'],
  [CKA.DECAPSULATE_TEMPLATE, 'templates'],
  [CKA.ALLOWED_MECHANISMS, 'mechanisms'],
  [CKA.START_DATE, 'date'],
  [CKA.END_DATE, 'date'],
]);

/** The encoding of an attribute's value. */
export function attributeKind(type: number): P11Kind {
  return ATTRIBUTE_KINDS.get(type) ?? 'bytes';
}

/** Only Keyspan's dialect has these. p11-kit's client sends them as bytes. */
export const KEM_ATTRIBUTES: ReadonlySet<number> = new Set([
  CKA.ENCAPSULATE,
  CKA.DECAPSULATE,
  CKA.ENCAPSULATE_TEMPLATE,
  CKA.DECAPSULATE_TEMPLATE,
]);

const ULONG_BYTES = 8;
/** sizeof(CK_ATTRIBUTE) where a CK_ULONG has 64 bits */
const ATTRIBUTE_BYTES = 24;

/** The length of a value in a client's memory, in bytes: ulValueLen. */
export function attributeLength(value: P11Value): number {
  if (typeof value === 'boolean') return 1;
  if (typeof value === 'number') return ULONG_BYTES;
  if (value === null || value === undefined) return 0;
  if (value instanceof Uint8Array) return value.length;
  return value.length * (typeof value[0] === 'number' ? ULONG_BYTES : ATTRIBUTE_BYTES);
}

/** How many more attributes a list may have, including those in nested templates. */
interface Budget {
  left: number;
  /** whether the list comes from p11-kit's client */
  readonly isStock: boolean;
}

const startBudget = (version: P11Version): Budget => ({
  left: LIMITS.p11_attributes_max,
  isStock: version !== P11_DIALECT,
});

const findSentKind = (type: number, { isStock }: Budget): P11Kind =>
  isStock && KEM_ATTRIBUTES.has(type) ? 'bytes' : attributeKind(type);

const ATTRIBUTE_MIN_BYTES = 5;
const BUFFER_ENTRY_BYTES = 8;

function countWithin(reader: P11Reader, itemBytes: number, budget: Budget, depth: number): number {
  if (depth > LIMITS.p11_template_depth_max) throw new P11WireError('templates nest too deeply');
  const count = reader.count(itemBytes);
  if (count > budget.left) throw new P11WireError('too many attributes');
  budget.left -= count;
  return count;
}

/**
 * Reads a list of attributes with their values (`aA`).
 * @throws P11WireError
 */
export function readAttributes(
  reader: P11Reader,
  version: P11Version = P11_DIALECT,
): P11Attribute[] {
  return readTemplate(reader, startBudget(version), 1);
}

function readTemplate(reader: P11Reader, budget: Budget, depth: number): P11Attribute[] {
  const count = countWithin(reader, ATTRIBUTE_MIN_BYTES, budget, depth);
  const attributes: P11Attribute[] = [];
  for (let i = 0; i < count; i += 1) {
    const type = reader.u32();
    if (reader.u8() === 0) {
      attributes.push({ type, value: undefined, length: undefined });
      continue;
    }
    const declared = reader.u32();
    const value = readValue(reader, type, budget, depth);
    const own = attributeLength(value);
    attributes.push({ type, value, length: declared === own ? undefined : declared });
  }
  return attributes;
}

function readValue(reader: P11Reader, type: number, budget: Budget, depth: number): P11Value {
  switch (findSentKind(type, budget)) {
    case 'byte':
      return reader.u8() !== 0;
    case 'ulong':
      return reader.u64();
    case 'mechanisms':
      return readMechanisms(reader);
    case 'templates':
      return readTemplate(reader, budget, depth + 1);
    case 'bytes':
    case 'date':
      return reader.array();
  }
}

function readMechanisms(reader: P11Reader): number[] {
  const count = reader.count(ULONG_BYTES);
  if (count > LIMITS.p11_mechanisms_max) throw new P11WireError('too many mechanisms');
  const types: number[] = [];
  for (let i = 0; i < count; i += 1) types.push(reader.u64());
  return types;
}

/** Writes a list of attributes with their values (`aA`). */
export function writeAttributes(writer: P11Writer, attributes: readonly P11Attribute[]): void {
  writer.u32(attributes.length);
  for (const { type, value, length } of attributes) {
    writer.u32(type);
    if (value === undefined) {
      writer.u8(0);
      continue;
    }
    writer.u8(1);
    writer.u32(length ?? attributeLength(value));
    writeValue(writer, type, value);
  }
}

function writeValue(writer: P11Writer, type: number, value: Exclude<P11Value, undefined>): void {
  switch (attributeKind(type)) {
    case 'byte':
      if (typeof value === 'boolean' || value === null) return writer.u8(value ? 1 : 0);
      break;
    case 'ulong':
      if (typeof value === 'number' || value === null) return writer.u64(value ?? 0);
      break;
    case 'mechanisms':
      if (Array.isArray(value) || value === null) return writeMechanisms(writer, value ?? []);
      break;
    case 'templates':
      if (Array.isArray(value) || value === null) return writeAttributes(writer, value ?? []);
      break;
    case 'bytes':
    case 'date':
      if (value instanceof Uint8Array || value === null) return writer.array(value);
  }
  throw new TypeError(`attribute 0x${type.toString(16)} has a value of the wrong kind`);
}

function writeMechanisms(writer: P11Writer, types: readonly number[]): void {
  writer.u32(types.length);
  for (const one of types) writer.u64(one);
}

/**
 * Which attributes in a list of buffers are followed by a nested list: templates that have a
 * buffer, none (p11-kit before 0.25.4), or all templates (0.25.4 and 0.25.5, by mistake).
 */
type Nesting = 'withBuffer' | 'none' | 'all';

/**
 * Reads the buffer sizes of an attribute list (`fA`), which is the last part of a body. Version 1
 * clients nest templates in one of three ways; the correct one is the one that consumes exactly the
 * whole body.
 * @throws P11WireError
 */
export function readAttributeBuffers(reader: P11Reader, version: P11Version): P11AttributeBuffer[] {
  if (version === 0) return readBufferList(reader, 'none', version);
  if (version !== 1) return readBufferList(reader, 'withBuffer', version);
  const start = reader.at;
  for (const nesting of ['withBuffer', 'all', 'none'] as const) {
    const buffers = tryBufferList(reader, nesting);
    if (buffers !== undefined) return buffers;
    reader.rewind(start);
  }
  return readBufferList(reader, 'withBuffer', version);
}

/** The list of a version 1 client, if this nesting consumes the whole body. */
function tryBufferList(reader: P11Reader, nesting: Nesting): P11AttributeBuffer[] | undefined {
  try {
    const buffers = readBufferList(reader, nesting, 1);
    return reader.left === 0 ? buffers : undefined;
  } catch (error) {
    if (error instanceof P11WireError) return undefined;
    throw error;
  }
}

function readBufferList(
  reader: P11Reader,
  nesting: Nesting,
  version: P11Version,
): P11AttributeBuffer[] {
  return readBuffersWithin(reader, nesting, startBudget(version), 1);
}

function readBuffersWithin(
  reader: P11Reader,
  nesting: Nesting,
  budget: Budget,
  depth: number,
): P11AttributeBuffer[] {
  const count = countWithin(reader, BUFFER_ENTRY_BYTES, budget, depth);
  const buffers: P11AttributeBuffer[] = [];
  for (let i = 0; i < count; i += 1) {
    const type = reader.u32();
    const capacity = reader.u32();
    const follows = nesting === 'all' || (nesting === 'withBuffer' && capacity !== 0);
    const nested =
      follows && findSentKind(type, budget) === 'templates'
        ? readBuffersWithin(reader, nesting, budget, depth + 1)
        : undefined;
    buffers.push({ type, capacity, nested });
  }
  return buffers;
}
