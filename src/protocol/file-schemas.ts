// Schemas for the files that people write for Keyspan: settings and seeds.
import { isAccount } from '../core/arn.js';
import { findSimilarName } from '../core/text/similar-name.js';
import { flag, int, object, SchemaError, type Schema } from './schema.js';

/** Reads a number that is in quotes, or that comes from the command line. */
export const toNumber = (value: unknown): unknown =>
  typeof value === 'string' && value.trim() !== '' ? Number(value) : value;

/** An integer, with or without quotes. */
export const looseInt =
  (range: Parameters<typeof int>[0]): Schema<number> =>
  (value) =>
    int(range)(toNumber(value));

/** Reads `true` or `false` in quotes. */
export const toFlag = (value: unknown): unknown =>
  typeof value === 'string' && /^(?:true|false)$/i.test(value) ? /^t/i.test(value) : value;

/** `true` or `false`, with or without quotes. */
export const looseFlag: Schema<boolean> = (value) => flag(toFlag(value));

/** An account id. Without quotes it loses its leading zeros, and is then too short. */
export const accountId: Schema<string> = (value) => {
  const id = typeof value === 'number' ? String(value) : value;
  if (typeof id === 'string' && isAccount(id)) return id;
  throw new SchemaError('must be twelve digits, in quotes');
};

/** Like `object`, but names an unknown field, which is usually a typo, and what was meant. */
export function strictObject<M extends Record<string, Schema<unknown>>>(
  schemas: M,
): ReturnType<typeof object<M>> {
  const schema = object(schemas);
  return (value) => {
    const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
    const unknown = Object.keys(isObject ? value : {}).find((one) => !Object.hasOwn(schemas, one));
    if (unknown === undefined) return schema(value);
    const known = Object.keys(schemas);
    const similar = findSimilarName(unknown, known);
    const advice = similar ? `did you mean ${similar}?` : `valid fields are ${known.join(', ')}`;
    throw new SchemaError(`is unknown; ${advice}`, [unknown], 'unknown-field');
  };
}
