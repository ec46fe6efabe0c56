import { CKA, CKO } from '../../../core/pkcs11.js';

/**
 * The file of one object as SoftHSM 2 writes it. All numbers are 8 bytes, big-endian: a generation,
 * then attributes in ascending order of type until the end of the file, each {type, kind, value}.
 *
 * | kind | value |
 * |---|---|
 * | 1 | one byte: 0x00 or 0xff |
 * | 2 | a number |
 * | 3 | a length and that many bytes (encrypted when CKA_PRIVATE is true and they are not empty) |
 * | 4 | a length in bytes and that many bytes of attributes |
 * | 5 | a count and that many mechanism numbers |
 */
const KIND = { BOOLEAN: 1, NUMBER: 2, BYTES: 3, ATTRIBUTES: 4, MECHANISMS: 5 } as const;

const WORD = 8;
export const GENERATION_BYTES = WORD;
const TEMPLATE_DEPTH_MAX = 2;
/** words are read as doubles; valid values are below 2^53 */
const HIGH_WORD = 2 ** 32;

/** The attributes that the check needs. */
interface ObjectSummary {
  objectClass?: number;
  keyType?: number;
  lastType: number;
  /** types of attributes that are non-empty byte strings */
  readonly nonEmpty: Set<number>;
}

/**
 * The last attribute that SoftHSM writes, by object class. A file without it was truncated between
 * attributes.
 */
const LAST_ATTRIBUTE: ReadonlyMap<number, number> = new Map([
  [CKO.DATA, CKA.DESTROYABLE],
  [CKO.SECRET_KEY, CKA.ALLOWED_MECHANISMS],
  [CKO.PRIVATE_KEY, CKA.ALLOWED_MECHANISMS],
]);

const CKK_RSA = 0;

/**
 * Why an object file is torn, or `undefined` when it is complete. It checks only the structure; the
 * key's proof checks the value.
 */
export function tornReason(bytes: Uint8Array): string | undefined {
  // unlike a Buffer's, a DataView's methods are fast from the first call
  const file = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < 2 * WORD) return 'the file ends before its first attribute';
  const summary: ObjectSummary = { lastType: -1, nonEmpty: new Set() };
  const end = scanAttributes(file, WORD, bytes.length, { outline: summary, depth: 0 });
  if (end !== bytes.length) return 'the file does not consist of whole attributes';
  if (summary.objectClass === undefined) return 'CKA_CLASS is missing';
  return missingPart(summary.objectClass, summary);
}

/** Whether the part of a file after its generation consists of one or more whole attributes. */
export function hasWholeAttributes(bytes: Uint8Array): boolean {
  const file = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return bytes.length > 0 && scanAttributes(file, 0, bytes.length, { depth: 0 }) === bytes.length;
}

/** An attribute of an object file: its type, and all its bytes, including the type. */
export interface FileAttribute {
  readonly type: number;
  readonly bytes: Buffer;
}

/** Splits a file into its attributes. Returns undefined if the file is torn. */
export function splitAttributes(bytes: Buffer): FileAttribute[] | undefined {
  const file = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const attributes: FileAttribute[] = [];
  let at = GENERATION_BYTES;
  while (at + 2 * WORD <= bytes.length) {
    const kind = readWord(file, at + WORD);
    const end = skipValue(file, at + 2 * WORD, bytes.length, { kind, depth: 0 });
    if (end < 0) return undefined;
    attributes.push({ type: readWord(file, at), bytes: bytes.subarray(at, end) });
    at = end;
  }
  return at === bytes.length ? attributes : undefined;
}

/** The stored bytes of an attribute. Undefined unless it is a whole byte string. */
export function findByteString(bytes: Buffer, type: number): Buffer | undefined {
  const file = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = GENERATION_BYTES;
  while (at + 2 * WORD <= bytes.length && readWord(file, at) <= type) {
    const kind = readWord(file, at + WORD);
    const end = skipValue(file, at + 2 * WORD, bytes.length, { kind, depth: 0 });
    if (end < 0 || end > bytes.length) return undefined;
    if (readWord(file, at) === type && kind === KIND.BYTES)
      return bytes.subarray(at + 3 * WORD, end);
    at = end;
  }
  return undefined;
}

function missingPart(objectClass: number, summary: ObjectSummary): string | undefined {
  const last = LAST_ATTRIBUTE.get(objectClass);
  if (last === undefined) return undefined;
  if (summary.lastType < last) return 'attributes at the end are missing';
  if (objectClass === CKO.DATA) return summary.nonEmpty.has(CKA.VALUE) ? undefined : 'no CKA_VALUE';
  if (!summary.nonEmpty.has(CKA.ID)) return 'no CKA_ID';
  const isRsa = objectClass === CKO.PRIVATE_KEY && summary.keyType === CKK_RSA;
  const parts = isRsa ? [CKA.MODULUS, CKA.PRIVATE_EXPONENT] : [CKA.VALUE];
  return parts.every((type) => summary.nonEmpty.has(type)) ? undefined : 'no key value';
}

/** @returns the offset after the attributes, or -1 when they are malformed */
function scanAttributes(
  file: DataView,
  start: number,
  end: number,
  into: { outline?: ObjectSummary; depth: number },
): number {
  let at = start;
  while (at < end) {
    if (at + 2 * WORD > end) return -1;
    const type = readWord(file, at);
    const kind = readWord(file, at + WORD);
    const value = at + 2 * WORD;
    at = skipValue(file, value, end, { kind, depth: into.depth });
    if (at < 0 || at > end) return -1;
    if (into.outline) {
      if (type <= into.outline.lastType) return -1;
      addToSummary(into.outline, file, { type, kind, value });
    }
  }
  return at;
}

function addToSummary(
  summary: ObjectSummary,
  file: DataView,
  attribute: { type: number; kind: number; value: number },
): void {
  const { type, kind, value } = attribute;
  summary.lastType = type;
  if (kind === KIND.NUMBER && type === CKA.CLASS) summary.objectClass = readWord(file, value);
  if (kind === KIND.NUMBER && type === CKA.KEY_TYPE) summary.keyType = readWord(file, value);
  if (kind === KIND.BYTES && readWord(file, value) > 0) summary.nonEmpty.add(type);
}

/** @returns the offset after the value, or -1 when it is malformed */
function skipValue(
  file: DataView,
  at: number,
  end: number,
  of: { kind: number; depth: number },
): number {
  if (of.kind === KIND.BOOLEAN) {
    const byte = at < end ? file.getUint8(at) : undefined;
    return byte === 0x00 || byte === 0xff ? at + 1 : -1;
  }
  if (at + WORD > end) return -1;
  if (of.kind === KIND.NUMBER) return at + WORD;
  const count = readWord(file, at);
  const body = at + WORD;
  if (of.kind === KIND.BYTES) return body + count;
  if (of.kind === KIND.MECHANISMS) return body + count * WORD;
  if (of.kind !== KIND.ATTRIBUTES || of.depth >= TEMPLATE_DEPTH_MAX) return -1;
  if (body + count > end) return -1;
  return scanAttributes(file, body, body + count, { depth: of.depth + 1 });
}

function readWord(file: DataView, at: number): number {
  return file.getUint32(at) * HIGH_WORD + file.getUint32(at + 4);
}
