import { decodeCborItem } from '../core/cbor/decode.js';
import { encodeCborItem } from '../core/cbor/encode.js';
import { KeyspanError } from '../core/errors.js';

/** Validates a decoded value and gives it a type. It throws when the value is malformed. */
export type Schema<T> = (value: unknown) => T;

/** Encodes a CBOR map (RFC 8949) whose first field, `v`, is the version of its format. */
export function encodeValue(version: number, fields: object): Uint8Array {
  return encodeCborItem({ v: version, ...fields });
}

/** Picks the fields with these names, omitting absent ones. */
export function pickFields(record: object, names: readonly string[]): object {
  const fields = names.map((name) => [name, record[name as keyof typeof record]] as const);
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}

/**
 * Decodes what `encodeValue` wrote. The schema sees `v` too, so a value with several versions has a
 * union type. Byte strings may share memory with `bytes`.
 * @throws StoreCorrupt when the bytes are not CBOR or the schema refuses them
 */
export function decodeValue<T>(bytes: Uint8Array, schema: Schema<T>): T {
  try {
    return schema(decodeCborItem(bytes));
  } catch (cause) {
    throw new KeyspanError('StoreCorrupt', 'A stored value cannot be read.', { cause });
  }
}

/** Drops undefined fields, so that they are not encoded. */
export const omitUndefined = (fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
