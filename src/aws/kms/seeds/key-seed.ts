// A key as a seed describes it, and the checks that it fits what the home has.
import { aliasArn, keyArn } from '../../../core/arn.js';
import { KeyspanError } from '../../../core/errors.js';
import type { KmsKeyId, MaterialId } from '../../../core/ids.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { cannotFollow, type UnrecordedChoice } from '../../../protocol/seed-rule.js';
import { checkAliasName } from '../actions/aliases.js';
import { readKeyKind, toVaultKeyKind } from '../formats/key-spec.js';
import { deriveMaterialId } from '../keys/materials.js';
import { enabledAt, type Rotation } from '../keys/rotation-schedule.js';
import type { GrantTerms } from '../records/grant-records.js';
import type { StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';

/** A key with fixed id and material, for test fixtures. */
export interface KeySeed {
  readonly id: KmsKeyId;
  /** whether the file gives no id */
  readonly hasDerivedId?: boolean | undefined;
  readonly account: string;
  /** what its ARN has in place of the account */
  readonly arnAccount?: string | undefined;
  readonly region: string;
  /**
   * for a replica of a multi-Region key: the region of its primary key, which must already exist
   */
  readonly primaryRegion?: string | undefined;
  /** for a multi-Region key, the regions of its replicas, each of which has its own `KeySeed` */
  readonly replicaRegions?: readonly string[];
  /**
   * in the format that vaults import, oldest first, so the last one is current; if empty, a vault
   * generates one, unless the key's origin is EXTERNAL
   */
  readonly materials: readonly Uint8Array[];
  /** by default, it is enabled */
  readonly isEnabled?: boolean | undefined;
  /** the period of automatic rotation in days; absent: not enabled */
  readonly rotationDays?: number | undefined;
  /** the first automatic rotation in seconds since 1970; by default after one period */
  readonly nextRotation?: number | undefined;
  /** with the prefix `alias/` */
  readonly aliases: readonly string[];
  /** in place of local-kms, aliases are created by themselves, and are never withdrawn */
  readonly hasSeparateAliases?: boolean;
  readonly grants: readonly GrantTerms[];
  /** why the key must not be created. One that exists is still accepted */
  readonly objection?: string | undefined;
  readonly unrecorded?: UnrecordedChoice | undefined;
  /** present for a key of a layer: the collections that it writes out */
  readonly layerLists?: readonly string[] | undefined;
  /** whether it also sets the values that were changed through the API */
  readonly isOverride?: boolean;
  /** other parameters of CreateKey */
  readonly params: Pick<
    KmsParams<'CreateKey'>,
    'Description' | 'KeySpec' | 'KeyUsage' | 'MultiRegion' | 'Origin' | 'Policy' | 'Tags'
  >;
}

export const seedConflict = (message: string): KeyspanError =>
  new KeyspanError('KeyspanConfig', message);

/**
 * Finds the seed's key.
 * @throws KeyspanConfig if the id belongs to a key in another place, or of another kind
 */
export function findSeeded({ records }: KmsContext, seed: KeySeed): StoredKey | undefined {
  const { id, account, region } = seed;
  const key = records.key(account, region, id);
  if (key) return requireSameKind(key, seed);
  if (records.storedKey(account, region, id)) throw seedConflict(`The key ${id} is being deleted.`);
  const isSecondPrimary = seed.primaryRegion === undefined && records.hasKeyInAnyRegion(id);
  if (!isSecondPrimary && !records.isElsewhere(seed)) return undefined;
  const field = records.findKeyAccount(id) === account ? 'region' : 'account';
  throw cannotFollow(field, `The key ${id} exists in another ${field}.`);
}

function requireSameKind(key: StoredKey, { params }: KeySeed): StoredKey {
  const { spec, usage } = readKeyKind(params);
  const fields = [
    ['keySpec', key.spec, spec],
    ['keyUsage', key.usage, usage],
    ['Origin', key.origin, params.Origin ?? key.origin],
  ] as const;
  for (const [field, current, wanted] of fields) {
    if (current !== wanted) throw cannotFollow(field, `The key ${key.id} exists as ${current}.`);
  }
  return key;
}

/** Oldest first. */
export function listMaterialIds({ id, params, materials }: KeySeed): MaterialId[] {
  const { spec } = toVaultKeyKind(readKeyKind(params));
  return materials.map((material) => deriveMaterialId(id, spec, material));
}

export const otherMaterial = ({ id, account, region }: KeySeed, field: string): KeyspanError =>
  cannotFollow(
    field,
    `The key ${id} exists with other key material (${keyArn(region, account, id)}).`,
  );

/** @throws the errors of CreateAlias, and KeyspanConfig */
export function requireFreeAliases(
  { records }: KmsContext,
  { id, hasDerivedId, account, region, primaryRegion }: KeySeed,
  names: readonly string[],
): void {
  for (const name of names) {
    checkAliasName(name);
    const alias = records.alias(account, region, name);
    if (!alias) continue;
    const reason = `The alias ${aliasArn(region, account, name)} already refers to another key.`;
    const isNew = primaryRegion === undefined && !records.key(account, region, id);
    const advice = hasDerivedId && isNew ? ` ${adviseId(alias.target)}` : '';
    throw cannotFollow('aliases', reason + advice);
  }
}

const adviseId = (id: string): string =>
  "Without `id`, an entry's account, region and first alias determine its id, so this entry is a " +
  `new key. If you mean the existing key, add "id: ${id}" to the entry.`;

/** A rotation whose date has passed is due now. */
export function scheduleRotation(
  { rotationDays: periodDays, nextRotation }: KeySeed,
  now: number,
): Rotation | undefined {
  if (periodDays === undefined) return undefined;
  if (nextRotation === undefined) return enabledAt(now, periodDays);
  return { periodDays, next: Math.max(now, nextRotation) };
}
