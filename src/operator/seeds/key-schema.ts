import { isRegion } from '../../core/arn.js';
import { isCustomerAlias, isKmsKeyId, isMultiRegionKeyId, type KmsKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { VaultKeySpec } from '../../core/vault.js';
import { parseSeededPolicy } from '../../auth/policies/policy-document.js';
import { digestGrantTerms, type GrantTerms } from '../../aws/kms/records/grant-records.js';
import { readTerms } from '../../aws/kms/grants/grant-terms.js';
import { MATERIAL_TAG } from '../../aws/kms/formats/custom-tags.js';
import { readKeyKind, toVaultKeyKind } from '../../aws/kms/formats/key-spec.js';
import type { KeyEntry } from '../../aws/kms/seeds/layered-key.js';
import { accountId, looseFlag, looseInt, strictObject } from '../../protocol/file-schemas.js';
import {
  SchemaError,
  list,
  mapOf,
  object,
  oneOf,
  optional,
  orElse,
  text,
  type Schema,
  type Infer,
} from '../../protocol/schema.js';
import { GRANT_OPERATIONS, KEY_SPECS, KEY_USAGES } from '../../protocol/aws/kms-fields.js';
import { withKeyIds } from './key-ids.js';
import { findMisreading, materialSchema } from './key-material.js';
import { withSchemaErrors, checked, policy, tags } from './seed-schemas.js';

export interface SeededKey extends KeyEntry {
  /** where the file defines it, if not under `keys` */
  readonly place?: string;
}

/** Passes a value through, to be validated once the key's spec is known. */
const unread: Schema<unknown> = (value) => value;

const fullAlias = checked<string>(
  isCustomerAlias,
  'alias/ followed by letters, digits, /, _, - or :, and must not start with alias/aws/',
);
/** Reads `app` as `alias/app`. An ARN or a misspelled prefix is refused instead. */
export const aliasName: Schema<string> = (value) => {
  const isBare = typeof value === 'string' && !/^(?:alias[/:]|arn:)/i.test(value);
  return fullAlias(isBare ? `alias/${value}` : value);
};
const context: Schema<ReadonlyMap<string, string>> = (value) =>
  new Map(Object.entries(mapOf(text({ min: 0, max: 8_192 }))(value)));

const grantSchema = strictObject({
  name: optional(text({ max: 256, pattern: /^[a-zA-Z0-9:/_-]+$/ })),
  grantee: text({ max: 256 }),
  retiring: optional(text({ max: 256 })),
  operations: list(oneOf(...GRANT_OPERATIONS), { min: 1, max: GRANT_OPERATIONS.length }),
  encryptionContextSubset: optional(context),
  encryptionContextEquals: optional(context),
});

/** A grant, validated like the parameters of CreateGrant. */
const grant: Schema<GrantTerms> = (value) => {
  const { name, grantee, retiring, operations, ...contexts } = grantSchema(value);
  const { encryptionContextSubset: subset, encryptionContextEquals: equals } = contexts;
  const given = {
    KeyId: '',
    GranteePrincipal: grantee,
    Operations: operations,
    ...(name !== undefined && { Name: name }),
    ...(retiring !== undefined && { RetiringPrincipal: retiring }),
    Constraints: {
      ...(subset && { EncryptionContextSubset: subset }),
      ...(equals && { EncryptionContextEquals: equals }),
    },
  };
  return withSchemaErrors(() => readTerms(given));
};

const region = checked(isRegion, 'a region');

const keySchema = strictObject({
  id: optional(checked<KmsKeyId>(isKmsKeyId, 'a UUID in lower case, or mrk- and 32 hex digits')),
  account: optional(accountId),
  region: optional(region),
  replicas: orElse(list(region, { max: LIMITS.kms_replicas_max }), []),
  keySpec: optional(oneOf(...KEY_SPECS)),
  keyUsage: optional(oneOf(...KEY_USAGES)),
  material: optional(unread),
  materials: optional(unread),
  description: optional(text({ min: 0, max: 8_192 })),
  enabled: optional(looseFlag),
  rotation: optional(looseInt({ min: 90, max: LIMITS.kms_rotation_period_max_days })),
  policy: optional(policy((json) => parseSeededPolicy(json, 'key'))),
  tags: optional(tags),
  aliases: orElse(list(aliasName, { max: LIMITS.kms_aliases_per_key_max }), []),
  grants: orElse(list(grant, { max: LIMITS.seed_key_writes_max }), []),
});

type KeyFields = Infer<typeof keySchema> & { readonly id: KmsKeyId };

const keysSchema = list(keySchema, { max: LIMITS.seed_keys_max });

/**
 * Reads all materials of a key, with the current one last.
 * @throws SchemaError
 */
function readMaterials(
  spec: VaultKeySpec,
  { material, materials }: Pick<Infer<typeof keySchema>, 'material' | 'materials'>,
): Uint8Array[] {
  const schema = materialSchema(spec);
  const read = object({
    material: optional(schema),
    materials: orElse(list(schema, { max: LIMITS.kms_on_demand_rotations_max }), []),
  })({ material, materials });
  if (!read.material && read.materials.length > 0) {
    throw new SchemaError('is missing: `materials` lists only the previous materials', [
      'material',
    ]);
  }
  const all = read.material ? [...read.materials, read.material] : [];
  refuseDuplicates(
    all.map((one) => Buffer.from(one).toString('latin1')),
    'materials',
  );
  return all;
}

/** @throws SchemaError */
function seededKey(key: KeyFields): SeededKey {
  const { id, account, enabled, aliases, description, keySpec, keyUsage, ...rest } = key;
  const { rotation: rotationDays, grants, replicas } = rest;
  refuseReplicas(key);
  if (rest.tags?.some((tag) => tag.key === MATERIAL_TAG)) {
    throw new SchemaError('is only for CreateKey; use `material`', ['tags', MATERIAL_TAG]);
  }
  const kind = {
    ...(isMultiRegionKeyId(id) && { MultiRegion: true }),
    ...(keySpec !== undefined && { KeySpec: keySpec }),
    ...(keyUsage !== undefined && { KeyUsage: keyUsage }),
  };
  const spec = withSchemaErrors(() => toVaultKeyKind(readKeyKind(kind)).spec);
  const all = readMaterials(spec, rest);
  const objection = findMisreading(spec, rest.material);
  refuseRotation(key);
  refuseDuplicates(aliases, 'aliases');
  refuseDuplicates(
    grants.flatMap((terms) => digestGrantTerms(terms) ?? []),
    'grants',
  );
  // count the writes: the key and its due date, HSM keys and materials, aliases, and grants with
  // their names
  const writes = 2 + 2 * Math.max(1, all.length) + aliases.length + 2 * grants.length;
  if (writes > LIMITS.seed_key_writes_max) {
    throw new SchemaError('has too many materials, aliases and grants for one commit');
  }
  return {
    id,
    ...(account !== undefined && { account }),
    ...(rest.region !== undefined && { region: rest.region }),
    ...(replicas.length > 0 && { replicaRegions: replicas }),
    materials: all,
    ...(objection && { objection }),
    ...(enabled !== undefined && { isEnabled: enabled }),
    ...(rotationDays !== undefined && { rotationDays }),
    aliases,
    grants,
    params: {
      ...kind,
      ...(description !== undefined && { Description: description }),
      ...(rest.policy !== undefined && { Policy: rest.policy }),
      ...(rest.tags && {
        Tags: rest.tags.map((tag) => ({ TagKey: tag.key, TagValue: tag.value })),
      }),
    },
  };
}

function refuseReplicas({ id, region: own, replicas }: KeyFields): void {
  if (replicas.length > 0 && !isMultiRegionKeyId(id)) {
    throw new SchemaError('is only for multi-Region keys, whose id begins with mrk-', ['replicas']);
  }
  refuseDuplicates([...replicas, ...(own === undefined ? [] : [own])], 'replicas');
}

/** Rejects rotation settings for anything but symmetric keys, the only ones that KMS rotates. */
function refuseRotation(key: KeyFields): void {
  if ((key.keySpec ?? 'SYMMETRIC_DEFAULT') === 'SYMMETRIC_DEFAULT') return;
  const field = (['materials', 'rotation'] as const).find((name) => key[name] !== undefined);
  if (field) throw new SchemaError('is only for keys of spec SYMMETRIC_DEFAULT', [field]);
}

export function refuseDuplicates(values: readonly string[], field: string): void {
  if (new Set(values).size < values.length) throw new SchemaError('has a duplicate', [field]);
}

const COLLECTIONS = ['tags', 'aliases', 'grants', 'replicas'] as const;
/** An entry that has passed `keySchema`, without the defaults. */
type WrittenKey = Partial<Record<'id' | (typeof COLLECTIONS)[number], unknown>>;

function listCollections(key: WrittenKey): string[] {
  const isNamedByAlias =
    key.id === undefined && Array.isArray(key.aliases) && key.aliases.length > 0;
  const written = COLLECTIONS.filter((field) => key[field] !== undefined);
  return written.filter((field) => field !== 'aliases' || !isNamedByAlias);
}

/**
 * Parses the `keys` field.
 * @throws SchemaError
 */
export function readKeys(value: unknown): SeededKey[] {
  const given = keysSchema(value);
  const keys = withKeyIds(given);
  const taken = new Set<string>();
  const take = (name: string, what: string, ...path: readonly string[]): void => {
    if (taken.has(name)) throw new SchemaError(what, path);
    taken.add(name);
  };
  return keys.map((key, at) => {
    try {
      const read = seededKey(key);
      for (const place of [key.region ?? '', ...key.replicas]) {
        key.aliases.forEach((alias, nth) => {
          const name = `${key.account ?? ''}/${place}/${alias}`;
          take(name, 'is a duplicate alias', 'aliases', String(nth));
        });
      }
      take(key.id, 'is a duplicate key id', 'id');
      const lists = listCollections((value as WrittenKey[])[at] ?? {});
      const hasDerivedId = given[at]?.id === undefined;
      return { ...read, ...(lists.length > 0 && { lists }), ...(hasDerivedId && { hasDerivedId }) };
    } catch (error) {
      throw error instanceof SchemaError ? error.within(String(at)) : error;
    }
  });
}
