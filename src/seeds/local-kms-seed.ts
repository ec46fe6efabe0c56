import { LIMITS } from '../core/limits.js';
import { strictObject } from '../protocol/file-schemas.js';
import { SchemaError, list, orElse, text, type Infer, type Schema } from '../protocol/schema.js';
import { aesKey, eccKey, hmacKey, rsaKey } from './local-kms-keys.js';
import { aliasName, type SeededKey } from './key-schema.js';

/** local-kms has the sections `Keys`, grouped by kind, and `Aliases`. */
export const isLocalKmsSeed = (value: unknown): boolean => {
  const { Keys, Aliases } = value as { Keys?: unknown; Aliases?: unknown };
  const first = (items: unknown): unknown => (Array.isArray(items) ? items[0] : undefined);
  const has = (one: unknown, name: string): boolean => Object.hasOwn(Object(one) as object, name);
  const hasKeys = has(Keys, 'Symmetric') || has(Keys, 'Asymmetric') || has(first(Keys), 'Metadata');
  return hasKeys || has(first(Aliases), 'AliasName');
};

/** A list of keys, each of which remembers its place in the file. */
const section = (path: string, key: Schema<SeededKey>): Schema<SeededKey[]> =>
  orElse(
    (value) =>
      list(key, { max: LIMITS.seed_keys_max })(value).map((one, at) => ({
        ...one,
        place: `${path}[${at}]`,
      })),
    [],
  );

const byKind = strictObject({
  Symmetric: orElse(
    strictObject({
      Aes: section('Keys.Symmetric.Aes', aesKey),
      Hmac: section('Keys.Symmetric.Hmac', hmacKey),
    }),
    { Aes: [], Hmac: [] },
  ),
  Asymmetric: orElse(
    strictObject({
      Rsa: section('Keys.Asymmetric.Rsa', rsaKey),
      Ecc: section('Keys.Asymmetric.Ecc', eccKey),
    }),
    { Rsa: [], Ecc: [] },
  ),
});

/** Before version 3 of local-kms, `Keys` was a list of AES keys. */
const allKeys: Schema<SeededKey[]> = (value) => {
  if (Array.isArray(value)) return section('Keys', aesKey)(value);
  const { Symmetric, Asymmetric } = byKind(value);
  return [...Symmetric.Aes, ...Symmetric.Hmac, ...Asymmetric.Rsa, ...Asymmetric.Ecc];
};

const aliasSchema = strictObject({ AliasName: aliasName, TargetKeyId: text({ max: 2_048 }) });
const seedSchema = strictObject({
  Keys: orElse(allKeys, []),
  Aliases: orElse(list(aliasSchema, { max: LIMITS.seed_keys_max }), []),
});

/**
 * Reads the keys of a seed file of local-kms.
 * @param value parsed with all scalars as strings, because a key in hex may look like a number
 * @throws SchemaError
 */
export function readLocalKmsSeed(value: unknown): SeededKey[] {
  const { Keys, Aliases } = seedSchema(dropEmptyFields(value));
  const aliases = new Map<string, string[]>();
  for (const { id } of Keys) {
    if (aliases.has(id)) throw new SchemaError(`has the key ${id} twice`, ['Keys']);
    aliases.set(id, []);
  }
  assignAliases(Aliases, aliases);
  return Keys.map((key) => ({ ...key, aliases: aliases.get(key.id) ?? [] }));
}

/** @param byKey receives the names of each key's aliases */
function assignAliases(
  given: readonly Infer<typeof aliasSchema>[],
  byKey: ReadonlyMap<string, string[]>,
): void {
  const taken = new Set<string>();
  given.forEach(({ AliasName: name, TargetKeyId: target }, at) => {
    const refuse = (field: string, what: string): SchemaError =>
      new SchemaError(what, ['Aliases', `${at}`, field]);
    const names = byKey.get(target);
    if (!names) throw refuse('TargetKeyId', 'must be the id of a key in this file');
    if (taken.has(name)) throw refuse('AliasName', 'is a duplicate alias');
    if (names.length >= LIMITS.kms_aliases_per_key_max) {
      throw refuse('TargetKeyId', `has more than ${LIMITS.kms_aliases_per_key_max} aliases`);
    }
    taken.add(name);
    names.push(name);
  });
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
