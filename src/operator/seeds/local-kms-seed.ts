import { LIMITS } from '../../core/limits.js';
import { strictObject } from '../../protocol/file-schemas.js';
import {
  SchemaError,
  anything,
  list,
  oneOf,
  optional,
  orElse,
  text,
  type Schema,
} from '../../protocol/schema.js';
import { aesKey, eccKey, hmacKey, newerKey, rsaKey } from './local-kms-keys.js';
import { aliasName, type SeededKey } from './key-schema.js';

const has = (one: unknown, name: string): boolean => Object.hasOwn(Object(one) as object, name);

/** local-kms has the sections `Keys` and `Aliases`. */
export const isLocalKmsSeed = (value: unknown): boolean => {
  const { Keys, Aliases } = value as { Keys?: unknown; Aliases?: unknown };
  const first = (items: unknown): unknown => (Array.isArray(items) ? items[0] : undefined);
  const isListed = has(first(Keys), 'Metadata') || has(first(Keys), 'Material');
  return (
    has(Keys, 'Symmetric') ||
    has(Keys, 'Asymmetric') ||
    isListed ||
    has(first(Aliases), 'AliasName')
  );
};

const entries = orElse(list(anything, { max: LIMITS.seed_keys_max }), []);
const outline = strictObject({
  Version: optional(oneOf<string | number>('1', '2', 1, 2)),
  Keys: orElse(anything, []),
  Aliases: entries,
});
const byKind = strictObject({
  Symmetric: optional(strictObject({ Aes: entries, Hmac: entries })),
  Asymmetric: optional(strictObject({ Rsa: entries, Ecc: entries })),
});

const aliasFields = strictObject({
  AliasName: (name) =>
    aliasName(typeof name === 'string' ? name.replace(/^(?:alias\/)?/, 'alias/') : name),
  TargetKeyId: text({ max: 2_048 }),
});

export interface SeededAlias {
  readonly name: string;
  /** the id of its key */
  readonly target: string;
}

/** Is told of each part that is left out. Without it, such a part is an error. */
export type Skip = (error: SchemaError) => void;

/** @returns undefined if it has skipped the part. An unknown field is skipped by itself */
function readPart<T>(
  schema: Schema<T>,
  value: unknown,
  path: readonly string[],
  skip?: Skip,
): T | undefined {
  for (;;) {
    try {
      return schema(value);
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      const placed = error.within(...path);
      if (!skip) throw placed;
      skip(placed);
      if (error.kind !== 'unknown-field' || !removeField(value, error.path)) return undefined;
    }
  }
}

function removeField(value: unknown, [name = '', ...rest]: readonly string[]): boolean {
  const fields = value as Record<string, unknown>;
  return (
    has(value, name) && (rest.length > 0 ? removeField(fields[name], rest) : delete fields[name])
  );
}

/**
 * Before version 3 of local-kms, `Keys` was a list of AES keys. In version 4 it is a list again.
 */
function listSections(
  Keys: unknown,
  skip?: Skip,
): [string, Schema<SeededKey>, readonly unknown[] | undefined][] {
  if (Array.isArray(Keys)) {
    const anyKey: Schema<SeededKey> = (one) =>
      (has(one, 'KeyId') || has(one, 'Material') ? newerKey : aesKey)(one);
    return [['Keys', anyKey, entries(Keys)]];
  }
  const { Symmetric, Asymmetric } = readPart(byKind, Keys, ['Keys'], skip) ?? {};
  return [
    ['Keys.Symmetric.Aes', aesKey, Symmetric?.Aes],
    ['Keys.Symmetric.Hmac', hmacKey, Symmetric?.Hmac],
    ['Keys.Asymmetric.Rsa', rsaKey, Asymmetric?.Rsa],
    ['Keys.Asymmetric.Ecc', eccKey, Asymmetric?.Ecc],
  ];
}

/**
 * Reads a seed file of local-kms. With `skip`, the aliases stay apart from their keys, because
 * local-kms creates each by itself, and also for a key that it already has.
 * @param value parsed with all scalars as strings, because a key in hex may look like a number
 * @throws SchemaError
 */
export function readLocalKmsSeed(
  value: unknown,
  skip?: Skip,
): { keys: SeededKey[]; aliases?: SeededAlias[] } {
  const { Keys = [], Aliases = [] } = readPart(outline, dropEmptyFields(value), [], skip) ?? {};
  const keys = new Map<string, SeededKey>();
  for (const [section, schema, given = []] of listSections(Keys, skip)) {
    for (const [at, entry] of given.entries()) {
      const key = readPart(schema, entry, [...section.split('.'), `${at}`], skip);
      if (key && !keys.has(key.id)) keys.set(key.id, { ...key, place: `${section}[${at}]` });
      else if (key) (skip ?? refuse)(new SchemaError(`has the key ${key.id} twice`, ['Keys']));
    }
  }
  const aliases = Aliases.flatMap((entry, at) => {
    const fields = readPart(aliasFields, entry, ['Aliases', `${at}`], skip);
    return fields
      ? { name: fields.AliasName, target: fields.TargetKeyId.replace(/^arn:.*:key\//, '') }
      : [];
  });
  if (!skip) return { keys: assignAliases(aliases, [...keys.values()]) };
  // as local-kms lists them
  return { keys: [...keys.values()].sort((a, b) => (a.id < b.id ? -1 : 1)), aliases };
}

function refuse(error: SchemaError): never {
  throw error;
}

function assignAliases(aliases: readonly SeededAlias[], keys: readonly SeededKey[]): SeededKey[] {
  const byKey = new Map<string, string[]>(keys.map(({ id }) => [id, []]));
  const taken = new Set<string>();
  aliases.forEach(({ name, target }, at) => {
    const wrong = (field: string, what: string): SchemaError =>
      new SchemaError(what, ['Aliases', `${at}`, field]);
    const names = byKey.get(target);
    if (!names) throw wrong('TargetKeyId', 'must be the id of a key in this file');
    if (taken.has(name)) throw wrong('AliasName', 'is a duplicate alias');
    if (names.length >= LIMITS.kms_aliases_per_key_max) {
      throw wrong('TargetKeyId', `has more than ${LIMITS.kms_aliases_per_key_max} aliases`);
    }
    taken.add(name);
    names.push(name);
  });
  return keys.map((key) => ({ ...key, aliases: byKey.get(key.id) ?? [] }));
}

const NULLS: ReadonlySet<unknown> = new Set([null, '', '~', 'null']);
/** The depth of a key's metadata. A limit is needed because YAML aliases can form a cycle. */
const LEVELS = 6;

/** For local-kms, a field without a value is absent. */
function dropEmptyFields(value: unknown, levels = LEVELS): unknown {
  if (typeof value !== 'object' || value === null || levels === 0) return value;
  if (Array.isArray(value)) return value.map((one) => dropEmptyFields(one, levels - 1));
  const fields = Object.entries(value).filter(([, one]) => !NULLS.has(one));
  return Object.fromEntries(fields.map(([name, one]) => [name, dropEmptyFields(one, levels - 1)]));
}
