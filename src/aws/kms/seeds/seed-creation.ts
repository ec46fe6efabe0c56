// Creates a seeded key, with its materials, aliases and grants, in one commit.
import { keyArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import type { Call } from '../../../core/call.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { newMaterialId } from '../../../core/ids.js';
import {
  canImport,
  requireCreating,
  type PreparedKey,
  type Vault,
  type VaultKeyKind,
} from '../../../core/vault.js';
import { toMemory } from '../../../protocol/seed-rule.js';
import { putAlias } from '../actions/aliases.js';
import { requirePolicySize } from '../actions/policies.js';
import { keyQuota, newKey } from '../actions/key-creation.js';
import { toKeyMetadata } from '../keys/key-metadata.js';
import { createKeyPart } from '../records/due-keys.js';
import { addGrant } from '../records/grant-records.js';
import { requireGrantable } from '../grants/grant-terms.js';
import { readKeyKind, toVaultKeyKind } from '../formats/key-spec.js';
import { addReplica, REPLICATION_ACTIONS } from '../actions/replication.js';
import { summarizeImports } from '../keys/imported-materials.js';
import { requireState } from '../keys/key.js';
import { findPrimary } from '../keys/related-keys.js';
import { commitPrepared, putMaterial } from '../keys/materials.js';
import {
  simulatedSeconds,
  type KeyRecord,
  type MaterialRecord,
  type StoredKey,
} from '../records/records.js';
import type { KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import {
  listMaterialIds,
  requireFreeAliases,
  scheduleRotation,
  seedConflict,
  type KeySeed,
} from './key-seed.js';
import { buildGrant, firstGrantId } from './seed-grants.js';
import { listWanted } from './seed-values.js';

/**
 * Makes the checks of a new key that its seed's schema has not made, apart from those of aliases.
 * @throws KeyspanConfig; the errors of CreateKey and CreateGrant
 */
export function checkNewKey(seed: KeySeed): void {
  const { id, account, region, objection, params } = seed;
  if (objection !== undefined && seed.primaryRegion === undefined) throw seedConflict(objection);
  requirePolicySize(params.Policy ?? '');
  const key = { ...readKeyKind(params), arn: keyArn(region, account, id) };
  for (const terms of seed.grants) requireGrantable(key, terms);
}

/** Finds today's primary key for the seed of a replica. */
export function findSeededPrimary({ records }: KmsContext, seed: KeySeed): StoredKey | undefined {
  const { account, primaryRegion, id } = seed;
  const key = primaryRegion === undefined ? undefined : records.key(account, primaryRegion, id);
  return key && (records.key(account, findPrimary(records, key).region, id) ?? key);
}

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
  const { arnAccount } = seed;
  checkNewKey(seed);
  const requested = newKey(kms, request, seed.id, { isSeeded: true, isReplica });
  const materialIds = listMaterialIds(seed);
  const seeded = toMemory(listWanted(seed, materialIds));
  const base = { ...requested, seeded, ...(arnAccount !== undefined && { arnAccount }) };
  requireFreeAliases(kms, seed, seed.aliases);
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
  const materials = prepared.map(({ id: hsmKey, publicKey }, at): MaterialRecord => {
    const createdAt = timestampAt(now, at + 1 - prepared.length);
    const stored = { vault: vault.id, hsmKey, ...(publicKey && { publicKey }), createdAt };
    const id = materialIds[at] ?? newMaterialId();
    const rotation = at > 0 ? ({ date: createdAt, type: 'ON_DEMAND' } as const) : undefined;
    return { id, key: seed.id, ...stored, rotation, ...(isImported && { imported: {} }) };
  });
  const [first, current] = [materials[0], materials.at(-1)];
  assert(first && current, 'a key has a material');
  const key: KeyRecord = {
    ...base,
    createdAt: first.createdAt,
    state: seed.isEnabled === false ? 'Disabled' : 'Enabled',
    currentMaterial: current.id,
    rotation: scheduleRotation(seed, now),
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
  const primary = findSeededPrimary(kms, seed);
  assert(primary, 'a key is seeded before its replicas');
  // unlike ReplicateKey, a seed replicates a disabled key, because it may have disabled it itself
  if (primary.state !== 'Disabled') requireState(primary, REPLICATION_ACTIONS.ReplicateKey);
  const own: KeyRecord = { ...base, state: seed.isEnabled === false ? 'Disabled' : 'Enabled' };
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
  ...seed.grants.map((terms, at) => {
    const given = { ...terms, id: firstGrantId(key, at), createdAt: key.createdAt };
    return addGrant(key, buildGrant(kms, key, given));
  }),
];

/** Timestamps differ by a millisecond, which keeps the order of materials. */
const timestampAt = (now: number, at: number): number => Math.round(now * 1_000 + at) / 1_000;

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
