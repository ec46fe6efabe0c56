// Schemas for everything that is sent between processes or kept on a token or in the store. They
// validate twice as fast as those of `valibot`, which loads as quickly. That matters for every
// message, and for a store with thousands of keys.
import { parseBase64 } from '../core/bytes.js';

/**
 * Validates a value and gives it a type.
 * @throws SchemaError that says where the value is invalid
 */
export type Schema<T> = (value: unknown) => T;

/** The type that a schema produces. */
export type Infer<F> = F extends Schema<infer T> ? T : never;

/** What a schema accepts. The manual's list of the fields of requests is generated from it. */
export type Shape =
  | { readonly type: string }
  | { readonly choices: readonly unknown[] }
  | { readonly integers: { readonly min: number; readonly max?: number } }
  | { readonly items: Schema<unknown> }
  | { readonly values: Schema<unknown> }
  | { readonly fields: Readonly<Record<string, Schema<unknown>>> }
  | { readonly ifPresent: Schema<unknown> };

/** Attaches a description to a schema. Validation never reads it. */
export const shaped = <T>(shape: Shape, schema: Schema<T>): Schema<T> =>
  Object.assign(schema, { shape });

/** The errors that some callers treat specially. The path of `unknown-field` ends at that field. */
type SchemaErrorKind = 'not-a-string' | 'not-base64' | 'unknown-field';

/** A value that failed validation. */
export class SchemaError extends Error {
  override readonly name = 'SchemaError';
  /** the path to the invalid field, outermost first */
  readonly path: readonly string[];
  readonly what: string;
  readonly kind: SchemaErrorKind | undefined;

  constructor(what: string, path: readonly string[] = [], kind?: SchemaErrorKind) {
    super(path.length === 0 ? what : `${path.join('.')} ${what}`);
    this.path = path;
    this.what = what;
    this.kind = kind;
  }

  /** @param fields the path to the value that was validated, outermost first */
  within(...fields: readonly string[]): SchemaError {
    return new SchemaError(this.what, [...fields, ...this.path], this.kind);
  }
}

/** A schema for a value that may be absent. */
export interface Optional<T> extends Schema<T | undefined> {
  readonly optional: true;
}

export function optional<T>(schema: Schema<T>): Optional<T> {
  const check = (value: unknown): T | undefined =>
    value === undefined ? undefined : schema(value);
  return Object.assign(check, { optional: true as const, shape: { ifPresent: schema } });
}

/** A schema with a default for an absent value. */
export interface Fallback<T> extends Schema<T> {
  readonly fallback: T;
}

export function orElse<T>(schema: Schema<T>, fallback: T): Fallback<T> {
  return Object.assign((value: unknown): T => schema(value), { fallback });
}

type OptionalKeys<M> = { [K in keyof M]: M[K] extends Optional<unknown> ? K : never }[keyof M];
type ObjectOf<M> = {
  readonly [K in Exclude<keyof M, OptionalKeys<M>>]: M[K] extends Schema<infer T> ? T : never;
} & { readonly [K in OptionalKeys<M>]?: M[K] extends Schema<infer T> ? T : never };

type DefaultKeys<M> = { [K in keyof M]: M[K] extends Fallback<unknown> ? K : never }[keyof M];

/** The schema of an object, whose fields `D` have defaults. */
export interface ObjectSchema<T, D> extends Schema<T> {
  /** exists only for the compiler */
  readonly defaults?: D;
}

/** A value as it is written in JSON, where bytes are base64 and an id is any string. */
export type Json<T> = T extends object
  ? T extends Uint8Array | string
    ? string
    : { [K in keyof T]: Json<T[K]> }
  : T;

/** What a caller sends in JSON to satisfy an object's schema. It may omit fields with defaults. */
export type JsonRequest<F> =
  F extends ObjectSchema<infer T, infer D>
    ? Json<Omit<T, D & keyof T> & Partial<Pick<T, D & keyof T>>>
    : never;

/**
 * A `P` without fields that `T` lacks. Schemas refuse unknown fields, which the compiler otherwise
 * finds only in an object literal.
 */
export type Exact<P, T> = P & { readonly [K in Exclude<keyof P, keyof T>]: never };

/** An object with these fields and no others. */
export function object<M extends Record<string, Schema<unknown>>>(
  fields: M,
): ObjectSchema<ObjectOf<M>, DefaultKeys<M>> {
  const schemas = Object.entries(fields).map(([name, schema]) => fieldSchema(name, schema));
  return shaped({ fields }, (value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw new SchemaError('must be an object');
    }
    const given = value as Record<string, unknown>;
    let read = given;
    let count = 0;
    for (const one of schemas) {
      const { name } = one;
      const field = given[name];
      if (field !== undefined || Object.hasOwn(given, name)) count += 1;
      const known = field === undefined ? absent(one) : inside(name, one.schema, field);
      if (known === field) continue;
      // most fields are unchanged, so copy the object only when one changes
      if (read === given) read = { ...given };
      read[name] = known;
    }
    if (count !== countFields(given)) throw new SchemaError('has an unknown field');
    return read as ObjectOf<M>;
  });
}

/**
 * An object from another party, with at least these fields. Any others are dropped, and null in an
 * optional field counts as absent.
 */
export function open<M extends Record<string, Schema<unknown>>>(fields: M): Schema<ObjectOf<M>> {
  const schema = object(fields);
  const entries = Object.entries(fields);
  return (value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return schema(value);
    const given = value as Record<string, unknown>;
    const known: Record<string, unknown> = {};
    for (const [name, field] of entries) {
      const isAbsent = !Object.hasOwn(given, name) || (given[name] === null && 'optional' in field);
      if (!isAbsent) known[name] = given[name];
    }
    return schema(known);
  };
}

/** A field's schema, with the handling of its absence precomputed. */
interface FieldSchema {
  readonly name: string;
  readonly schema: Schema<unknown>;
  readonly isOptional: boolean;
  readonly fallback: unknown;
}

function fieldSchema(name: string, schema: Schema<unknown>): FieldSchema {
  const fallback = 'fallback' in schema ? schema.fallback : undefined;
  return { name, schema, isOptional: 'optional' in schema || 'fallback' in schema, fallback };
}

/** Counts an object's own properties. */
export function countFields(given: object): number {
  let count = 0;
  for (const name in given) if (Object.hasOwn(given, name)) count += 1;
  return count;
}

function absent({ name, isOptional, fallback }: FieldSchema): unknown {
  if (isOptional) return fallback;
  throw new SchemaError('is missing', [name]);
}

function inside(name: string, schema: Schema<unknown>, value: unknown): unknown {
  try {
    return schema(value);
  } catch (error) {
    throw error instanceof SchemaError ? error.within(name) : error;
  }
}

/** A list of at most `max` items that all match one schema. */
export function list<T>(
  schema: Schema<T>,
  range: { min?: number; max: number },
): Schema<readonly T[]> {
  return shaped({ items: schema }, (value) => {
    const { min = 0, max } = range;
    if (!Array.isArray(value) || value.length < min || value.length > max) {
      throw new SchemaError(`must be a list of ${min} to ${max} items`);
    }
    return value.map((item, at) => inside(String(at), schema as Schema<unknown>, item) as T);
  });
}

type TupleOf<F> = { -readonly [K in keyof F]: F[K] extends Schema<infer T> ? T : never };

/** A list of exactly these items. */
export function tuple<F extends readonly Schema<unknown>[]>(...schemas: F): Schema<TupleOf<F>> {
  return (value) => {
    if (!Array.isArray(value) || value.length !== schemas.length) {
      throw new SchemaError(`must be a list of ${schemas.length} items`);
    }
    return schemas.map((schema, at) => inside(String(at), schema, value[at])) as TupleOf<F>;
  };
}

/** A string. Its length is counted in UTF-16 code units. */
export function text(range: { min?: number; max: number; pattern?: RegExp }): Schema<string> {
  const { min = 1, max, pattern } = range;
  return shaped({ type: 'string' }, (value) => {
    if (typeof value !== 'string') throw new SchemaError('must be a string', [], 'not-a-string');
    if (value.length < min || value.length > max) {
      throw new SchemaError(`must have ${min} to ${max} characters`);
    }
    if (pattern && !pattern.test(value))
      throw new SchemaError('has a character that is not allowed');
    return value;
  });
}

export function bytes(range: { min?: number; max: number }): Schema<Uint8Array> {
  const { min = 0, max } = range;
  return (value) => {
    const fits = value instanceof Uint8Array && value.length >= min && value.length <= max;
    if (!fits) throw new SchemaError(`must be ${min} to ${max} bytes`);
    return value;
  };
}

/** Bytes encoded as a standard Base64 string. */
export function base64(range: { min?: number; max: number }): Schema<Uint8Array> {
  const decoded = bytes(range);
  return (value) => {
    const read = typeof value === 'string' ? parseBase64(value) : undefined;
    if (!read) throw new SchemaError('must be Base64', [], 'not-base64');
    return decoded(read);
  };
}

/** An integer. */
export function int(range: { min: number; max?: number }): Schema<number> {
  const { min, max = Number.MAX_SAFE_INTEGER } = range;
  return shaped({ integers: range }, (value) => {
    const fits =
      Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max;
    if (!fits) throw new SchemaError(`must be a whole number from ${min} to ${max}`);
    return value as number;
  });
}

/** A finite number. */
export const number: Schema<number> = (value) => {
  if (!Number.isFinite(value)) throw new SchemaError('must be a number');
  return value as number;
};

/** A string whose content is validated elsewhere, or whose valid values are not listed here. */
export const named =
  <T extends string>(max = 1_024): Schema<T> =>
  (value) => {
    const fits = typeof value === 'string' && value.length > 0 && value.length <= max;
    if (!fits) throw new SchemaError(`must be a string of 1 to ${max} characters`);
    return value as T;
  };

/** An object with arbitrary keys, whose values all match one schema. */
export function mapOf<T>(schema: Schema<T>): Schema<Record<string, T>> {
  return shaped({ values: schema }, (value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw new SchemaError('must be an object');
    }
    for (const [name, field] of Object.entries(value)) inside(name, schema, field);
    return value as Record<string, T>;
  });
}

/** Any value. It is validated where it is used. */
export const anything: Schema<unknown> = (value) => value;

/** Points out a valid number or boolean that was written as a string. */
const noteQuotes = (value: unknown, choices: readonly unknown[]): string =>
  typeof value === 'string' && choices.map(String).includes(value) ? ', without quotes' : '';

export const flag: Schema<boolean> = shaped({ type: 'boolean' }, (value) => {
  if (typeof value === 'boolean') return value;
  throw new SchemaError(`must be true or false${noteQuotes(value, [true, false])}`);
});

/** One of these constants. */
export function oneOf<const T extends string | number | boolean | null>(
  ...choices: readonly T[]
): Schema<T> {
  return shaped({ choices }, (value) => {
    if (!choices.includes(value as T))
      throw new SchemaError(`must be one of ${choices.join(', ')}${noteQuotes(value, choices)}`);
    return value as T;
  });
}

/** A string that one of the checks in core/ids accepts. */
export function id<T extends string>(check: (value: string) => value is T): Schema<T> {
  return (value) => {
    if (typeof value !== 'string' || !check(value)) throw new SchemaError('is not a valid id');
    return value;
  };
}

/** `null`, or a value that matches the schema. */
export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  return (value) => (value === null ? null : schema(value));
}

/** Validates a value, and turns a SchemaError into the error of the caller's interface. */
export function validate<T>(
  schema: Schema<T>,
  value: unknown,
  toError: (reason: string) => Error,
): T {
  try {
    return schema(value);
  } catch (error) {
    throw error instanceof SchemaError ? toError(error.message) : error;
  }
}

/** Returns the validated value, or `undefined` if it does not match the schema. */
export function accept<T>(schema: Schema<T>, value: unknown): T | undefined {
  try {
    return schema(value);
  } catch (error) {
    if (error instanceof SchemaError) return undefined;
    throw error;
  }
}
