// Checks the requests of typed methods. The daemon would read a string as base64, and like AWS it
// ignores a field of KMS that it does not know.
import { KMS_SCHEMAS } from '../../protocol/aws/kms.js';
import { KEY_METADATA } from '../../protocol/aws/kms-responses.js';
import type { Fields, Shape } from '../../protocol/aws/shapes.js';
import { isPlainObject, readBytes, readContext, refuseName, requireObject } from './arguments.js';

const RESULT_FIELDS: ReadonlySet<string> = new Set(
  [KEY_METADATA.members, ...Object.values(KMS_SCHEMAS).map(({ response }) => response)].flatMap(
    (fields) => Object.keys(fields),
  ),
);

/** A program may pass on a key's metadata, a data key or the parameters for an import. */
const mayBeResult = (action: string, given: object): boolean =>
  'Arn' in given || action === 'Decrypt' || action === 'ImportKeyMaterial';

/** @throws KeyspanError KeyspanUsage */
export function readKmsRequest(where: string, given: unknown, fields: Fields): object {
  requireObject(`The argument of ${where}`, given);
  for (const name of Object.keys(given)) {
    if (Object.hasOwn(fields, name) || given[name] === undefined) continue;
    if (!RESULT_FIELDS.has(name) || !mayBeResult(where, given))
      refuseName(where, name, Object.keys(fields));
  }
  const request: Record<string, unknown> = {};
  for (const name in fields) {
    const value = given[name];
    if (value !== undefined) request[name] = readKmsValue(name, value, fields[name]);
  }
  return request;
}

function readKmsValue(name: string, value: unknown, shape: Shape | undefined): unknown {
  if (shape?.kind === 'map') return readContext(name, value);
  if (value === null) return value;
  if (shape?.kind === 'blob') return readBytes(name, value);
  return shape?.kind === 'structure' ? readKmsRequest(name, value, shape.members) : value;
}

/** `client.call` leaves AWS's JSON to the daemon, but JSON has no form for other contexts. */
export function convertContexts(params: object, fields: Fields): object {
  let converted = params as Readonly<Record<string, unknown>>;
  for (const name in fields) {
    const [shape, value] = [fields[name], converted[name]];
    if (typeof value !== 'object' || value === null || Array.isArray(value)) continue;
    if (shape?.kind === 'structure')
      converted = { ...converted, [name]: convertContexts(value, shape.members) };
    else if (shape?.kind === 'map' && !isPlainObject(value))
      converted = { ...converted, [name]: readContext(name, value) };
  }
  return converted;
}

/** The binary fields of an HSM user's requests, at any depth. */
const SESSION_BLOBS: ReadonlySet<string> = new Set(['aad', 'data', 'iv', 'signature', 'token']);

/** The daemon itself refuses these requests' unknown fields. */
export function readSessionRequest(given: unknown): object {
  requireObject('A request', given);
  const request: Record<string, unknown> = {};
  for (const name of Object.keys(given)) request[name] = readSessionValue(name, given[name]);
  return request;
}

function readSessionValue(name: string, value: unknown): unknown {
  if (value === undefined || name === 'attributes') return value;
  if (SESSION_BLOBS.has(name)) return readBytes(name, value);
  if (Array.isArray(value)) return value.map((item) => readSessionValue(name, item));
  return isPlainObject(value) ? readSessionRequest(value) : value;
}
