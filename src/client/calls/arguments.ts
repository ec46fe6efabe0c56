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

type Fields = Record<string, unknown>;

/** Whether a value is a plain object or an instance of a class, but not of a built-in one. */
export const isRecord = (value: unknown): value is Readonly<Fields> =>
  isPlainObject(value) || Object.prototype.toString.call(value) === '[object Object]';

export function requireObject(where: string, value: unknown): asserts value is Readonly<Fields> {
  if (!isRecord(value)) throw usageError(`${where} must be an object.`);
}

/**
 * Copies an object's own and inherited properties and getters, and reads each of them once.
 * @param known these are copied even if they are methods, or cannot be enumerated
 */
export function readFields(given: Readonly<Fields>, known: readonly string[] = []): Fields {
  const fields = { ...given };
  for (const name of isPlainObject(given) ? known : new Set(listInherited(given).concat(known))) {
    if (Object.hasOwn(fields, name)) continue;
    const value = given[name];
    if (value !== undefined) fields[name] = value;
  }
  return fields;
}

/** Lists the getters and the data of an object's prototypes, but not their methods. */
function listInherited(child: object): string[] {
  if (isPlainObject(child)) return [];
  const prototype = Object.getPrototypeOf(child) as object;
  const names = Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(
      ([, field]) => 'get' in field || (field.enumerable && typeof field.value !== 'function'),
    )
    .map(([name]) => name);
  return [...names, ...listInherited(prototype)];
}

/**
 * @returns a copy of the options, which the caller must use in their place
 * @throws KeyspanError KeyspanUsage for an option that would have no effect
 */
export function requireKnownOptions<Options>(
  where: string,
  given: Options,
  known: readonly string[],
): Options {
  requireObject(`The options of ${where}`, given);
  const options = readFields(given, known);
  for (const name of Object.keys(options)) {
    const value = options[name];
    if (value === undefined) continue;
    if (!known.includes(name)) refuseName(where, name, known);
    if (name.endsWith('Ms') && (typeof value !== 'number' || Number.isNaN(value)))
      throw usageError(`${name} must be a number of milliseconds.`);
  }
  return options as Options;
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
export function isPlainObject(value: unknown): value is Readonly<Fields> {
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
  const pairs = isMap(context)
    ? [...context]
    : Object.getOwnPropertyNames(context).map((name) => [name, context[name]]);
  for (const [name, value] of pairs) {
    if (typeof name !== 'string') throw usageError(`The names in ${where} must be strings.`);
    if (typeof value !== 'string') throw usageError(`${name} in ${where} must be a string.`);
  }
  return Object.fromEntries(pairs as [string, string][]);
}
