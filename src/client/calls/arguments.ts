// The checks that public functions share. A message never quotes a value, which may be a secret.
import { isAnyArrayBuffer, isMap } from 'node:util/types';
import { KeyspanError } from '../../core/errors.js';
import { findSimilarName } from '../../core/text/similar-name.js';

export const usageError = (message: string): KeyspanError =>
  new KeyspanError('KeyspanUsage', message);

/** What to write instead of names that other libraries use. */
const SPELLINGS: ReadonlyMap<string, readonly string[]> = new Map([
  ['encryptioncontext', ['context']],
  ['requesttimeout', ['timeoutMs', 'requestTimeoutMs']],
  ['timeout', ['timeoutMs', 'requestTimeoutMs']],
  ['accesskeyid', ['credentials']],
  ['secretaccesskey', ['credentials']],
  ['sessiontoken', ['credentials']],
  ['region', ['endpoints']],
]);

export function refuseName(where: string, name: string, known: readonly string[]): never {
  const usual = SPELLINGS.get(name.toLowerCase())?.find((each) => known.includes(each));
  const meant = usual ?? findSimilarName(name, known);
  const advice = meant ? `Use ${meant} instead.` : `It takes ${known.join(', ') || 'nothing'}.`;
  throw usageError(`${where} does not take ${name}. ${advice}`);
}

export function requireObject(
  where: string,
  value: unknown,
): asserts value is Readonly<Record<string, unknown>> {
  const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
  if (!isObject || isMap(value) || value instanceof Promise)
    throw usageError(`${where} must be an object.`);
}

/** @throws KeyspanError KeyspanUsage for an option that would have no effect */
export function requireKnownOptions(where: string, given: unknown, known: readonly string[]): void {
  requireObject(`The options of ${where}`, given);
  for (const name of Object.keys(given)) {
    const value = given[name];
    if (value === undefined) continue;
    if (!known.includes(name)) refuseName(where, name, known);
    if (name.endsWith('Ms') && (typeof value !== 'number' || Number.isNaN(value)))
      throw usageError(`${name} must be a number of milliseconds.`);
  }
}

/**
 * Returns all the bytes of any view, without copying them.
 * @throws KeyspanError KeyspanUsage
 */
export function readBytes(where: string, value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return value;
  if (ArrayBuffer.isView(value))
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (isAnyArrayBuffer(value)) return new Uint8Array(value);
  if (typeof value !== 'string') throw usageError(`${where} must be bytes, such as a Buffer.`);
  throw usageError(
    `${where} must be bytes, but is text. Pass Buffer.from(text) or ` +
      "Buffer.from(text, 'base64'), and read files without an encoding.",
  );
}

/** Another realm has an `Object.prototype` of its own. */
export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === Object.prototype || prototype === null) return true;
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, 'isPrototypeOf');
}

/**
 * Copies an encryption context. Other objects may have pairs that are not their own fields.
 * @throws KeyspanError KeyspanUsage
 */
export function readContext(where: string, context: unknown): Record<string, string> {
  if (!isMap(context) && !isPlainObject(context))
    throw usageError(`${where} must be a plain object or a Map.`);
  const pairs = isMap(context) ? [...context] : Object.entries(context);
  for (const [name, value] of pairs) {
    if (typeof name !== 'string') throw usageError(`The names in ${where} must be strings.`);
    if (typeof value !== 'string') throw usageError(`${name} in ${where} must be a string.`);
  }
  return Object.fromEntries(pairs as [string, string][]);
}
