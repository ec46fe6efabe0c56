import { timingSafeEqual } from 'node:crypto';
import { tryOr } from './fallback.js';

/** A view of the same memory as a Buffer, without copying. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Overwrites secrets with zeros; call it in `finally`. */
export function wipe(...secrets: (Uint8Array | undefined)[]): void {
  for (const secret of secrets) secret?.fill(0);
}

/** Compares in constant time for equal lengths. */
export function equalConstantTime(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Unlike `Buffer.toString`, it does not replace invalid bytes, which would make different texts
 * equal.
 * @throws TypeError
 */
export const decodeUtf8 = (bytes: Uint8Array): string => UTF8.decode(bytes);

/** Whether a form or a query is UTF-8 once its percent escapes are decoded. */
export const hasUtf8Escapes = (text: string): boolean =>
  (text.match(/(?:%[\da-f]{2})+/gi) ?? []).every((escapes) =>
    tryOr(() => decodeURIComponent(escapes) !== '', false),
  );

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/** Decodes standard base64 with padding (RFC 4648 §4). Returns `undefined` for any other input. */
export function parseBase64(text: string): Uint8Array | undefined {
  return BASE64.test(text) ? Buffer.from(text, 'base64') : undefined;
}

export function formatBase64(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64');
}

export function formatHex(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('hex');
}

/** Decodes a hex string of even length; the caller has validated it. */
export function parseHex(text: string): Uint8Array {
  return Buffer.from(text, 'hex');
}
