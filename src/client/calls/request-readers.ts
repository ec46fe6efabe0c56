// A reader copies a caller's value into plain data, which both subprotocols encode alike. It runs
// each getter once, so no caller's code runs during the encoding. Bytes are not copied.
import { isAnyArrayBuffer, isDate, isMap } from 'node:util/types';
import { DEPTH_MAX } from '../../core/cbor/format.js';
import { isRecord, readBytes, readFields, requireObject, usageError } from './arguments.js';

/**
 * @param path names the value in an error
 * @throws KeyspanError KeyspanUsage
 */
export type Reader<T = unknown> = (path: string, value: unknown) => T;

type Fields = Record<string, unknown>;

/** Reads a value that only the daemon checks. */
export const readData: Reader = (path, value) => readNested(path, value, 0);

function readNested(path: string, value: unknown, depth: number): unknown {
  if (isScalar(value) || isDate(value)) return value;
  if (ArrayBuffer.isView(value) || isAnyArrayBuffer(value)) return readBytes(path, value);
  if (depth === DEPTH_MAX) throw usageError(`${path} is nested too deeply, or is circular.`);
  if (Array.isArray(value))
    return value.map((item, index) => readNested(`${path}.${index}`, item, depth + 1));
  const fields = readPairs(path, value);
  for (const name of Object.keys(fields))
    fields[name] = readNested(`${path}.${name}`, fields[name], depth + 1);
  return fields;
}

const SCALAR_TYPES: ReadonlySet<string> = new Set(['string', 'number', 'boolean', 'undefined']);
const isScalar = (value: unknown): boolean => value === null || SCALAR_TYPES.has(typeof value);

/** JSON would turn a promise or a `Set` into an empty object, and leave out a function. */
function readPairs(path: string, value: unknown): Fields {
  if (isRecord(value)) return readFields(value);
  if (!isMap(value)) {
    const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
    throw usageError(`${path} cannot be sent, because its type is ${type}.`);
  }
  if (![...value.keys()].every((name) => typeof name === 'string'))
    throw usageError(`The names in ${path} must be strings.`);
  return Object.fromEntries(value as Map<string, unknown>);
}

export const listReader =
  (readItem: Reader): Reader =>
  (path, value) =>
    Array.isArray(value)
      ? value.map((item, index) => readItem(`${path}.${index}`, item))
      : readData(path, value);

/** Gives the fields that a structure does not have to a check, before they are dropped. */
export type OtherFieldsCheck = (path: string, others: readonly string[], all: Fields) => void;

/**
 * Creates the reader of an object with these fields. A field that is undefined counts as absent.
 * @param checkOthers if absent, other fields are sent, and the daemon judges them
 */
export function structureReader(
  readers: ReadonlyMap<string, Reader>,
  checkOthers?: OtherFieldsCheck,
): Reader<Fields> {
  const known = [...readers.keys()];
  return (path, value) => {
    requireObject(path, value);
    const fields = readFields(value, known);
    const others: string[] = [];
    for (const name of Object.keys(fields)) {
      const read = readers.get(name);
      if (fields[name] === undefined) delete fields[name];
      else if (!read && checkOthers) others.push(name);
      else fields[name] = (read ?? readData)(`${path}.${name}`, fields[name]);
    }
    if (others.length > 0) checkOthers?.(path, others, fields);
    for (const name of others) delete fields[name];
    return fields;
  };
}

/** Leaves a value of another type than an object to the daemon, which has AWS's error for it. */
export const ifObject =
  (read: Reader): Reader =>
  (path, value) =>
    isScalar(value) || Array.isArray(value) ? readData(path, value) : read(path, value);
