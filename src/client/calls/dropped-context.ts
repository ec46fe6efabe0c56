// Only an object's own fields reach KMS as an encryption context. Other contexts are not refused
// or converted, because ciphertexts exist that were written with them and are bound to nothing.
import type { Subprotocol } from '../../protocol/keyspan/client-frames.js';

type Fields = Readonly<Record<string, unknown>>;

let hasWarned = false;

/** Warns once if a context may have pairs that are not its own fields. */
export function warnIfDropped(context: unknown, where: string): void {
  if (!hasWarned && hidesPairs(context)) warn(where);
}

/** Does the same for each context of a request. */
export function warnAboutContexts(subprotocol: Subprotocol, action: string, params: object): void {
  if (!hasWarned && dropsContext(subprotocol, params)) warn(action);
}

function warn(where: string): void {
  hasWarned = true;
  process.emitWarning(
    `The encryption context of ${where} is not a plain object, so only its own fields are used, ` +
      'and it may protect nothing. Pass a plain object, such as Object.fromEntries(map), and ' +
      'await a promise first. Data that was encrypted this way still needs the old context.',
    { code: 'KeyspanIgnoredContext' },
  );
}

/** CBOR can also encode a `Map`, and JSON uses `toJSON`. */
export function dropsContext(subprotocol: Subprotocol, params: object): boolean {
  const fields = params as Fields | null;
  const constraints = fields?.['Constraints'] as Fields | null | undefined;
  const contexts = [
    fields?.['EncryptionContext'],
    fields?.['SourceEncryptionContext'],
    fields?.['DestinationEncryptionContext'],
    constraints?.['EncryptionContextEquals'],
    constraints?.['EncryptionContextSubset'],
  ];
  return contexts.some((context) => {
    if (!context) return false;
    const isEncoded =
      subprotocol === 'keyspan.v1.cbor'
        ? context instanceof Map
        : typeof (context as Fields)['toJSON'] === 'function';
    return !isEncoded && hidesPairs(context);
  });
}

function hidesPairs(context: unknown): boolean {
  if (context === undefined || context === null) return false;
  const prototype = Object.getPrototypeOf(context) as object | null;
  if (prototype === Object.prototype || prototype === null) return false;
  if (Object.prototype.toString.call(context) !== '[object Object]') return true;
  // a class's getters, or inherited defaults; another realm's Object.prototype has `__proto__`
  return Object.entries(Object.getOwnPropertyDescriptors(prototype)).some(
    ([name, field]) => name !== '__proto__' && ('get' in field || typeof field.value === 'string'),
  );
}
