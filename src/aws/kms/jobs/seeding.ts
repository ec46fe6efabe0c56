import { createHash } from 'node:crypto';
import { aliasArn, keyArn, localizeArn, rootArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import type { Call } from '../../../core/call.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { newMaterialId, type GrantId, type KmsKeyId, type MaterialId } from '../../../core/ids.js';
import {
  canImport,
  requireCreating,
  type PreparedKey,
  type Vault,
  type VaultKeyKind,
} from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { bindPrincipals } from '../../../auth/policies/principal-ids.js';
import { checkAliasName, putAlias } from '../actions/aliases.js';
import { keyQuota, newKey } from '../actions/key-creation.js';
import { toKeyMetadata } from '../keys/key-metadata.js';
import { createKeyPart } from '../records/due-keys.js';
import { addGrant, type GrantRecord, type GrantTerms } from '../records/grant-records.js';
import { requireGrantable } from '../grants/grant-terms.js';
import { readKeyKind, toVaultKeyKind } from '../formats/key-spec.js';
import { addReplica, REPLICATION_ACTIONS } from '../actions/replication.js';
import { summarizeImports } from '../keys/imported-materials.js';
import { requireState } from '../keys/key.js';
import { findPrimary } from '../keys/related-keys.js';
import { commitPrepared, deriveMaterialId, putMaterial } from '../keys/materials.js';
import {
  simulatedSeconds,
  type KeyRecord,
  type MaterialRecord,
  type StoredKey,
} from '../records/records.js';
import type { KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { digestSeedPolicy } from './seed-policy.js';
import { enabledAt, type Rotation } from '../keys/rotation-schedule.js';

/** A key with fixed id and material, for test fixtures. */
export interface KeySeed {
  readonly id: KmsKeyId;
  readonly account: string;
  /** what its ARN has in place of the account */
  readonly arnAccount?: string | undefined;
  readonly region: string;
  /**
   * for a replica of a multi-Region key: the region of its primary key, which must already exist
   */
  readonly primaryRegion?: string | undefined;
  /**
   * in the format that vaults import, oldest first, so the last one is current; if empty, a vault
   * generates one, unless the key's origin is EXTERNAL
   */
  readonly materials: readonly Uint8Array[];
  readonly isEnabled: boolean;
  /** the period of automatic rotation in days; absent: not enabled */
  readonly rotationDays?: number | undefined;
  /** the first automatic rotation in seconds since 1970; by default after one period */
  readonly nextRotation?: number | undefined;
  /** with the prefix `alias/` */
  readonly aliases: readonly string[];
  readonly grants: readonly GrantTerms[];
  /** why the key must not be created. One that exists is still accepted */
  readonly objection?: string | undefined;
  /** other parameters of CreateKey */
  readonly params: Pick<
    KmsParams<'CreateKey'>,
    'Description' | 'KeySpec' | 'KeyUsage' | 'MultiRegion' | 'Origin' | 'Policy' | 'Tags'
  >;
}

/**
 * Finds the seed's key. Only its policy follows the seed (seed-policy.ts).
 * @throws KeyspanConfig when the id belongs to a key with other material, or in another account or
 * region
 */
export function findSeeded(
  { records }: Pick<KmsContext, 'records'>,
  seed: KeySeed,
): StoredKey | undefined {
  const { id, account, region, materials } = seed;
  if (records.isElsewhere(seed)) {
    throw seedConflict(`The key ${id} exists in another account or region.`);
  }
  const key = records.key(account, region, id);
  if (!key && records.storedKey(account, region, id)) {
    throw seedConflict(`The key ${id} is being deleted.`);
  }
  if (!key) return undefined;
  const known = materials.every((one) => records.material(key, seededMaterialId(seed, one)));
  if (known) return key;
  throw seedConflict(
    `The key ${id} exists with other key material (${keyArn(region, account, id)}).`,
  );
}

const seededMaterialId = ({ id, params }: KeySeed, material: Uint8Array): MaterialId =>
  deriveMaterialId(id, toVaultKeyKind(readKeyKind(params)).spec, material);

const seedConflict = (message: string): KeyspanError => new KeyspanError('KeyspanConfig', message);

/**
 * Creates a key with everything in the seed, in one commit, as CreateKey does.
 * @param request a request from the account's root
 * @returns the result of CreateKey
 * @throws the errors of CreateKey and CreateAlias
 */
export async function seedKey(
  kms: KmsContext,
  request: KmsRequest<'CreateKey'>,
  seed: KeySeed,
): Promise<KmsResponse> {
  const isReplica = seed.primaryRegion !== undefined;
  const { arnAccount, objection } = seed;
  if (objection !== undefined && !isReplica) throw seedConflict(objection);
  const requested = newKey(kms, request, seed.id, { isSeeded: true, isReplica });
  const seedPolicy = digestSeedPolicy(seed.params.Policy);
  const base = { ...requested, seedPolicy, ...(arnAccount !== undefined && { arnAccount }) };
  checkAliases(kms, seed);
  const arn = keyArn(base.region, base.account, base.id);
  for (const terms of seed.grants) requireGrantable({ ...base, arn }, terms);
  if (isReplica) return await seedReplica(kms, request, seed, base);
  const isImported = base.origin === 'EXTERNAL';
  if (isImported && seed.materials.length === 0)
    return await seedEmptyKey(kms, request, seed, base);
  const vault = kms.vaults.own(base.region);
  const prepared = await prepareMaterials(
    vault,
    toVaultKeyKind(base),
    seed.materials,
    request.call,
  );
  const now = simulatedSeconds(kms.clock);
  const materials = prepared.map(({ id: hsmKey, publicKey }, at) => {
    const createdAt = timestampAt(now, at + 1 - prepared.length);
    const stored = { vault: vault.id, hsmKey, ...(publicKey && { publicKey }), createdAt };
    return seededMaterial(seed, { at, ...stored, ...(isImported && { imported: {} }) });
  });
  const [first, current] = [materials[0], materials.at(-1)];
  assert(first && current, 'a key has a material');
  const key: KeyRecord = {
    ...base,
    createdAt: first.createdAt,
    state: seed.isEnabled ? 'Enabled' : 'Disabled',
    currentMaterial: current.id,
    ...scheduleRotation(seed, now),
    ...(isImported && { imported: summarizeImports(materials, now) }),
    onDemandRotations: materials.length - 1,
  };
  const part = joinParts(
    createKeyPart(key),
    ...materials.map((material) => putMaterial(key, material)),
    ...aliasAndGrantParts(kms, key, seed),
    SEED_SIZE,
  );
  // omit the quota's compare: a large seed would exceed the commit limit, and no other daemon seeds
  // the same home
  await commitPrepared(kms, request.call, prepared, () => part, keyQuota(kms.records, key));
  return { KeyMetadata: toKeyMetadata(key) };
}

/** A seeded key may have slightly more records than an ordinary commit (`seed_key_writes_max`). */
const SEED_SIZE: CommitPart = { compares: [], writes: [], isBulk: true };

/** etcd refuses the very largest seeded keys, and trying again would not help. */
export function explainSize(cause: unknown): never {
  if (!isKeyspanError(cause, 'StoreTooLarge')) throw cause;
  const message = 'The key has too many materials, aliases and grants for one commit in etcd.';
  throw new KeyspanError('LimitExceededException', message, { cause });
}

/** A rotation whose date has passed is due now. */
function scheduleRotation(
  { rotationDays: periodDays, nextRotation }: KeySeed,
  now: number,
): { readonly rotation?: Rotation } {
  if (periodDays === undefined) return {};
  if (nextRotation === undefined) return { rotation: enabledAt(now, periodDays) };
  return { rotation: { periodDays, next: Math.max(now, nextRotation) } };
}

/** Creates a key that waits for its material to be imported. */
async function seedEmptyKey(
  kms: KmsContext,
  { call }: KmsRequest<'CreateKey'>,
  seed: KeySeed,
  key: KeyRecord,
): Promise<KmsResponse> {
  const part = joinParts(createKeyPart(key), ...aliasAndGrantParts(kms, key, seed));
  await commitPrepared(kms, call, [], () => part, keyQuota(kms.records, key));
  return { KeyMetadata: toKeyMetadata(key) };
}

/** Replicates a key with everything in the seed, in one commit. */
async function seedReplica(
  kms: KmsContext,
  { call }: KmsRequest<'CreateKey'>,
  seed: KeySeed,
  base: KeyRecord,
): Promise<KmsResponse> {
  const { records } = kms;
  const key = records.key(seed.account, seed.primaryRegion ?? '', seed.id);
  assert(key, 'a key is seeded before its replicas');
  const primary = records.key(seed.account, findPrimary(records, key).region, seed.id) ?? key;
  requireState(primary, REPLICATION_ACTIONS.ReplicateKey);
  const own: KeyRecord = { ...base, state: seed.isEnabled ? 'Enabled' : 'Disabled' };
  const replica = await addReplica(kms, call, primary, own, (record) =>
    joinParts(...aliasAndGrantParts(kms, record, seed), SEED_SIZE),
  );
  const regions = [...(primary.replicaRegions ?? []), replica.region].sort();
  return { KeyMetadata: toKeyMetadata(replica, regions) };
}

/** The parts of a commit that add a key's aliases and grants. */
const aliasAndGrantParts = (
  kms: KmsContext,
  key: KeyRecord,
  seed: KeySeed,
): readonly CommitPart[] => [
  ...seed.aliases.map((name) => putAlias(kms, key, name)),
  ...seed.grants.map((terms, at) => addGrant(key, seededGrant(key, bindTerms(kms, terms), at))),
];

/** Timestamps differ by a millisecond, which keeps the order of materials. */
const timestampAt = (now: number, at: number): number => Math.round(now * 1_000 + at) / 1_000;

function seededMaterial(
  seed: KeySeed,
  base: Omit<MaterialRecord, 'id' | 'key' | 'rotation'> & { readonly at: number },
): MaterialRecord {
  const { at, ...rest } = base;
  const { id: key, materials } = seed;
  const given = materials[at];
  const id = given ? seededMaterialId(seed, given) : newMaterialId();
  if (at === 0) return { id, key, ...rest };
  return { id, key, ...rest, rotation: { date: rest.createdAt, type: 'ON_DEMAND' } };
}

/** A seed is read before the installation's partition and principals are known. */
function bindTerms(
  { identities }: KmsContext,
  terms: GrantTerms,
): GrantTerms & Pick<GrantRecord, 'principalIds'> {
  const [grantee, retiring] = [terms.grantee, terms.retiring].map((arn) => arn && localizeArn(arn));
  const principalIds = bindPrincipals(identities, [grantee ?? [], retiring ?? []].flat());
  return { ...terms, grantee, retiring, principalIds };
}

/** The grant id is derived from the key id, so that it is the same each time. */
function seededGrant(key: KeyRecord, terms: GrantTerms, at: number): GrantRecord {
  const hash = createHash('sha256').update(`keyspan grant v1\0${key.id}\0${at}`);
  const id = hash.digest('hex') as GrantId;
  const issuer = rootArn(key.account);
  return { ...terms, id, key: key.id, issuer, createdAt: key.createdAt };
}

/** @throws the errors of CreateAlias, and KeyspanConfig */
function checkAliases({ records }: KmsContext, { account, region, aliases }: KeySeed): void {
  for (const name of aliases) {
    checkAliasName(name);
    if (!records.alias(account, region, name)) continue;
    const message = `The alias ${aliasArn(region, account, name)} already refers to another key.`;
    throw seedConflict(message);
  }
}

/** Imports all materials into the vault as prepared keys, or none. */
async function prepareMaterials(
  vault: Vault,
  kind: VaultKeyKind,
  materials: readonly Uint8Array[],
  call: Call,
): Promise<PreparedKey[]> {
  if (materials.length === 0) return [await requireCreating(vault).createKey(kind, call)];
  if (!canImport(vault)) throw seedConflict('The vault does not support importing key material.');
  const prepared: PreparedKey[] = [];
  try {
    for (const material of materials) {
      prepared.push(await vault.importKey(kind, material, call));
    }
    return prepared;
  } catch (error) {
    for (const one of prepared) one.abandon();
    throw error;
  }
}
