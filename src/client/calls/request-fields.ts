// Derives the reader of each action's request from its schema. Typed methods are strict, because
// the daemon would read a string as base64, and like AWS it ignores an unknown field of KMS.
// `client.call` takes AWS's JSON, and leaves both to the daemon.
import { isKmsAction, KMS_ACTIONS, type KmsAction } from '../../protocol/aws/kms.js';
import type { Fields, Shape } from '../../protocol/aws/shapes.js';
import {
  HSM_SESSION_ACTIONS,
  isHsmSessionAction,
  type HsmSessionAction,
} from '../../protocol/hsm/session.js';
import type { Schema, Shape as SessionShape } from '../../protocol/schema.js';
import { isPlainObject, readBytes, readContext, refuseName, usageError } from './arguments.js';
import { requirePassedOnResponse } from './passed-on-responses.js';
import { ifObject, listReader, readData, structureReader, type Reader } from './request-readers.js';

type Params = Record<string, unknown>;
type Mode = 'typed' | 'json';

const readAnyRequest = structureReader(new Map());
/** by action, each created at its first use */
const READERS: Record<Mode, Map<string, Reader<Params>>> = { typed: new Map(), json: new Map() };

/** Reads the argument of a method of `client.kms`. */
export const readKmsRequest = (action: KmsAction, given: unknown): Params =>
  findReader(action, 'typed')(action, given);

/** Reads the argument of a session's method. The daemon itself refuses its unknown fields. */
export const readSessionRequest = (action: HsmSessionAction, given: unknown): Params =>
  findReader(action, 'typed')('request', given);

/** Reads the parameters of `client.call`. */
export const readCallParams = (action: string, given: unknown): Params =>
  findReader(action, 'json')(action, given);

function findReader(action: string, mode: Mode): Reader<Params> {
  const cached = READERS[mode].get(action);
  if (cached) return cached;
  const reader = createReader(action, mode);
  if (reader) READERS[mode].set(action, reader);
  return reader ?? readAnyRequest;
}

function createReader(action: string, mode: Mode): Reader<Params> | undefined {
  if (isHsmSessionAction(action))
    return structureReader(createSessionReaders(HSM_SESSION_ACTIONS[action].request, mode));
  if (!isKmsAction(action)) return undefined;
  const fields = KMS_ACTIONS[action];
  const readers = createKmsReaders(fields, mode);
  if (mode === 'json') return structureReader(readers);
  return structureReader(readers, (_, others, all) => requirePassedOnResponse(action, others, all));
}

const createKmsReaders = (fields: Fields, mode: Mode): Map<string, Reader> =>
  new Map(Object.entries(fields).map(([name, shape]) => [name, createKmsReader(shape, mode)]));

function createKmsReader(shape: Shape, mode: Mode): Reader {
  switch (shape.kind) {
    case 'map':
      return mode === 'typed' ? readContext : ifObject(readJsonContext);
    case 'blob':
      return mode === 'typed' ? readKmsBytes : readData;
    case 'list':
      return listReader(createKmsReader(shape.of, mode));
    case 'structure': {
      const known = Object.keys(shape.members);
      const refuse = (path: string, [name = '']: readonly string[]): void =>
        refuseName(path, name, known);
      const readers = createKmsReaders(shape.members, mode);
      return ifObject(structureReader(readers, mode === 'typed' ? refuse : undefined));
    }
    default:
      return readData;
  }
}

const readKmsBytes: Reader = (path, value) => (value === null ? null : readBytes(path, value));
const readJsonContext: Reader = (path, value) =>
  isPlainObject(value) ? readData(path, value) : readContext(path, value);

const getShape = (schema: Schema<unknown>): SessionShape | undefined =>
  (schema as { readonly shape?: SessionShape }).shape;

function createSessionReaders(schema: Schema<unknown>, mode: Mode): Map<string, Reader> {
  const shape = getShape(schema);
  const fields = shape && 'fields' in shape ? Object.entries(shape.fields) : [];
  return new Map(fields.map(([name, field]) => [name, createSessionReader(field, mode)]));
}

function createSessionReader(schema: Schema<unknown>, mode: Mode): Reader {
  const shape = getShape(schema);
  if (!shape) return readData;
  if ('ifPresent' in shape) return createSessionReader(shape.ifPresent, mode);
  if ('items' in shape) return listReader(createSessionReader(shape.items, mode));
  if ('fields' in shape) return ifObject(structureReader(createSessionReaders(schema, mode)));
  if (mode === 'json') return readData;
  if ('values' in shape) return readAttributes;
  return 'type' in shape && shape.type === 'blob' ? readBytes : readData;
}

/** JSON would leave out an undefined attribute, and a filter without it finds other keys too. */
function readAttributes(path: string, value: unknown): unknown {
  const attributes = readData(path, value);
  const pairs = isPlainObject(attributes) ? Object.entries(attributes) : [];
  const [missing] = pairs.find(([, attribute]) => attribute === undefined) ?? [];
  if (missing !== undefined) throw usageError(`${path}.${missing} is undefined. Give it a value.`);
  return attributes;
}
