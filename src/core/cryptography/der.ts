import { asBuffer } from '../bytes.js';

/** Encodes one element in DER (X.690): its tag, its length, and the parts of its value. */
export function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  return Buffer.concat([Buffer.of(tag, ...encodeLength(length)), ...parts.map(asBuffer)]);
}

function encodeLength(length: number): number[] {
  if (length < 0x80) return [length];
  const digits: number[] = [];
  for (let rest = length; rest > 0; rest = Math.floor(rest / 256)) digits.unshift(rest % 256);
  return [0x80 | digits.length, ...digits];
}

/** Encodes an OBJECT IDENTIFIER whose value is given in hex. */
export const objectId = (hex: string): Buffer => der(0x06, Buffer.from(hex, 'hex'));
export const sequence = (...parts: readonly Uint8Array[]): Buffer => der(0x30, ...parts);
/** A BIT STRING of whole bytes. */
export const bitString = (value: Uint8Array): Buffer => der(0x03, Buffer.of(0), value);
export const octetString = (value: Uint8Array): Buffer => der(0x04, value);

/** The inverse of `octetString`. Returns undefined for any other data. */
export function readOctetString(element: Uint8Array): Buffer | undefined {
  const value = asBuffer(element).subarray(valueStart(element, 0));
  return octetString(value).equals(element) ? value : undefined;
}

/** Encodes DER as PEM (RFC 7468). */
export function encodePem(label: string, content: Uint8Array): string {
  const lines = asBuffer(content)
    .toString('base64')
    .replaceAll(/.{64}(?=.)/g, '$&\n');
  return `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`;
}

/** The inverse of `encodePem`. Use it only for PEM that this code wrote. */
export const contentOfPem = (pem: string): Buffer =>
  Buffer.from(pem.replaceAll(/^-----.*-----$/gm, ''), 'base64');

/** Splits a well-formed element into its child elements, each including its header. */
export function splitElements(element: Uint8Array): Buffer[] {
  const bytes = asBuffer(element);
  const found: Buffer[] = [];
  for (let at = valueStart(bytes, 0); at < bytes.length;) {
    const end = elementEnd(bytes, at);
    found.push(bytes.subarray(at, end));
    at = end;
  }
  return found;
}

/** The offset just after the well-formed element at `at`. */
export function elementEnd(bytes: Buffer, at: number): number {
  const start = valueStart(bytes, at);
  const size = start - at - 2;
  return start + (size === 0 ? (bytes[at + 1] ?? 0) : bytes.readUIntBE(at + 2, size));
}

/** The offset of the value of the element at `at`. */
export function valueStart(bytes: Uint8Array, at: number): number {
  const length = bytes[at + 1] ?? 0;
  return at + 2 + (length < 0x80 ? 0 : length & 0x7f);
}

/** Encodes a positive number as an INTEGER of minimal length. */
function integer(value: Buffer): Buffer {
  let from = 0;
  while (from < value.length - 1 && value[from] === 0) from += 1;
  const short = value.subarray(from);
  const isNegative = ((short[0] ?? 0) & 0x80) !== 0;
  return der(0x02, isNegative ? Buffer.concat([Buffer.of(0), short]) : short);
}

/**
 * Converts an ECDSA signature from r and s, each as long as a coordinate, to DER: `SEQUENCE { r
 * INTEGER, s INTEGER }` (RFC 3279, 2.2.3).
 */
export function ecdsaToDer(signature: Uint8Array): Buffer {
  const half = signature.length / 2;
  const [r, s] = [signature.subarray(0, half), signature.subarray(half)];
  return sequence(integer(asBuffer(r)), integer(asBuffer(s)));
}

/**
 * The inverse of `ecdsaToDer`.
 * @param bytes the length of a coordinate
 * @returns undefined unless the signature is complete, valid DER and fits the curve
 */
export function ecdsaFromDer(signature: Uint8Array, bytes: number): Buffer | undefined {
  const given = asBuffer(signature);
  const all = Buffer.alloc(2 * bytes);
  const header = given[1] === 0x81 ? 3 : 2;
  for (let at = header, part = 0; part < 2; part += 1) {
    const end = at + 2 + (given[at + 1] ?? 0);
    const value = given.subarray(at + 2, end);
    const digits = value[0] === 0 ? value.subarray(1) : value;
    if (digits.length > bytes) return undefined;
    digits.copy(all, (part + 1) * bytes - digits.length);
    at = end;
  }
  // DER has exactly one encoding for each signature, so re-encoding validates it
  return ecdsaToDer(all).equals(given) ? all : undefined;
}
