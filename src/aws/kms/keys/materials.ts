import { keyArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import type { Call } from '../../../core/call.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import {
  isKeyStoreId,
  newMaterialId,
  type HsmKeyId,
  type KmsKeyId,
  type MaterialId,
} from '../../../core/ids.js';
import { importedMaterialId, importedPairId } from '../../../core/cryptography/material-ids.js';
import { deriveSpki } from '../../../core/cryptography/spki.js';
import {
  canImport,
  requireCreating,
  isPairSpec,
  type PreparedKey,
  type UnwrappedKey,
  type Vault,
  type VaultKeyKind,
  type VaultKeySpec,
} from '../../../core/vault.js';
import type { QuotaItem } from '../../../store/quotas.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { toVaultKeyKind } from '../formats/key-spec.js';
import { authenticatedData, type EncryptionContext } from '../formats/ciphertext.js';
import {
  simulatedSeconds,
  encodeMaterial,
  materialScope,
  type StoredKey,
  type KeyRecord,
  type StoredMaterial,
  type MaterialRecord,
} from '../records/records.js';
import type { KmsContext, KmsRequest } from '../requests/request.js';
import { copyKeys } from './key-copies.js';
import { otherVaults } from './related-keys.js';

/** A material that the HSMs hold. */
export type HeldMaterial = StoredMaterial & { readonly hsmKey: HsmKeyId };

export const isHeld = (material: StoredMaterial | undefined): material is HeldMaterial =>
  material?.hsmKey !== undefined;

/** Returns the material for new ciphertexts. The key's state must allow its use. */
export function currentMaterial(kms: KmsContext, key: StoredKey): HeldMaterial {
  const { currentMaterial: id } = key;
  const material = id && kms.records.material(key, id);
  assert(material && isHeld(material), 'a usable key has its current material');
  return material;
}

/**
 * GCM's additional authenticated data for a material.
 * @throws ValidationException
 */
export function additionalData(
  material: StoredMaterial,
  context: EncryptionContext | undefined,
): Uint8Array {
  if (!context || context.size === 0) return material.aad;
  return authenticatedData(material.header, context);
}

export const getVault = (kms: KmsContext, material: StoredMaterial): Vault =>
  kms.vaults.byId(material.vault);

/**
 * The ids of the vaults that a key's new material goes into: its own vault or key store, then those
 * of its replicas.
 */
export const materialVaults = (
  { vaults, records }: KmsContext,
  key: KeyRecord,
): [string, ...string[]] => [
  key.keyStore ?? key.sharedVault ?? vaults.own(key.region).id,
  ...otherVaults(records, key),
];

interface MaterialRequest extends Pick<KmsRequest, 'call'> {
  /** imported instead of generated, in the format that vaults import */
  readonly given?: Uint8Array | undefined;
}

/**
 * Creates an HSM key and commits it together with the records from `complete`: either both take
 * effect, or the HSM key is abandoned. Other vaults that the key's replicas use get copies.
 * @throws the vault's errors; StoreConflict if a record changed in the meantime
 */
export async function addMaterial(
  kms: KmsContext,
  { call, given }: MaterialRequest,
  key: KeyRecord,
  complete: (material: Omit<MaterialRecord, 'rotation'>) => {
    readonly rotation?: MaterialRecord['rotation'];
    readonly part: CommitPart;
  },
  counted?: QuotaItem,
): Promise<void> {
  const [vault, ...others] = materialVaults(kms, key);
  const prepared = await prepareKeys(kms, key, [vault, ...others], { call, given });
  const [first] = prepared;
  const commit = (turn: CommitPart): CommitPart => {
    requireVaults(kms, key, others);
    const material = {
      id: given ? deriveMaterialId(key.id, toVaultKeyKind(key).spec, given) : newMaterialId(),
      key: key.id,
      vault,
      hsmKey: first.id,
      ...(first.publicKey && { publicKey: first.publicKey }),
      ...(key.origin === 'EXTERNAL' && { imported: {} }),
      createdAt: simulatedSeconds(kms.clock),
    };
    const { rotation, part } = complete(material);
    const stored = rotation ? { ...material, rotation } : material;
    const copies = others.map((sharedVault, at) => {
      const hsmKey = prepared[at + 1]?.id;
      return putMaterial({ ...key, sharedVault }, { ...stored, vault: sharedVault, hsmKey });
    });
    return joinParts(part, putMaterial(key, stored), ...copies, turn);
  };
  await commitPrepared(kms, call, prepared, commit, counted);
}

/** An HSM key in a custom key store is labelled with the ARN of its KMS key. */
function newKeyKind(key: KeyRecord): VaultKeyKind {
  const kind = toVaultKeyKind(key);
  if (key.keyStore === undefined) return kind;
  const label = keyArn(key.region, key.account, key.id);
  return { ...kind, inKeyStore: { label, xksKey: key.xksKey } };
}

/** Creates an HSM key in the first vault, with copies in the others. */
async function prepareKeys(
  kms: KmsContext,
  key: KeyRecord,
  [vault, ...others]: readonly [string, ...string[]],
  request: MaterialRequest,
): Promise<[PreparedKey, ...PreparedKey[]]> {
  const created = await createHsmKey(kms.vaults.byId(vault), newKeyKind(key), request);
  const from = { vault, hsmKey: created.id };
  try {
    const copies = others.map((to) => ({ from, to }));
    return [created, ...(await copyKeys(kms, copies, request.call))];
  } catch (error) {
    created.abandon();
    throw error;
  }
}

function createHsmKey(
  vault: Vault,
  kind: VaultKeyKind,
  { call, given }: MaterialRequest,
): Promise<PreparedKey> {
  if (!given) return requireCreating(vault).createKey(kind, call);
  if (!canImport(vault)) throw new KeyspanError('VaultUnsupported');
  return vault.importKey(kind, given, call);
}

/** @throws StoreConflict if a replica was created in another vault in the meantime */
function requireVaults({ records }: KmsContext, key: KeyRecord, others: readonly string[]): void {
  // absent if the key is new, or if a restore has removed it together with its replicas
  const now = records.storedKey(key.account, key.region, key.id);
  const present = now ? otherVaults(records, now) : [];
  if (present.join() !== others.join()) throw new KeyspanError('StoreConflict');
}

/** The part of a commit that adds a material to a key. */
export function putMaterial(
  key: Pick<KeyRecord, 'account' | 'region' | 'sharedVault'>,
  material: MaterialRecord,
): CommitPart {
  const place = materialScope(key);
  const path = KEYSPACE.kmsMaterial(key.account, place, material.key, material.id);
  return {
    compares: [{ key: path, modRevision: null }],
    writes: [{ op: 'put', key: path, value: encodeMaterial(material) }],
  };
}

/**
 * The part of a commit that destroys the HSM key of a material: all HSMs destroy their copies,
 * including those that are offline now.
 */
export async function destroyHsmKey(
  kms: Pick<KmsContext, 'vaults'>,
  { vault, hsmKey }: Pick<MaterialRecord, 'vault' | 'hsmKey'>,
): Promise<CommitPart> {
  if (!hsmKey) return NOTHING;
  try {
    return await requireCreating(kms.vaults.byId(vault)).destroyKey(hsmKey);
  } catch (error) {
    // the HSM key no longer exists
    if (isKeyspanError(error, 'VaultKeyMissing')) return NOTHING;
    // as in AWS, a disconnected key store keeps the HSM key, which its owner can delete
    if (isKeyStoreId(vault) && isKeyspanError(error, 'VaultUnavailable')) return NOTHING;
    throw error;
  }
}

/** The part of a commit that changes nothing. */
export const NOTHING: CommitPart = { compares: [], writes: [] };

/**
 * Commits HSM keys together with the records that refer to them, or abandons them all.
 * @param complete receives the quota's part of the commit
 * @param counted the item that counts towards a quota
 */
export async function commitPrepared(
  kms: KmsContext,
  { deadline }: Call,
  prepared: readonly PreparedKey[],
  complete: (turn: CommitPart) => CommitPart,
  counted?: QuotaItem,
): Promise<void> {
  let isLive = false;
  const commit = async (turn: CommitPart): Promise<void> => {
    const parts = prepared.map(({ part }) => part);
    const revision = await kms.records.commit(joinParts(...parts, complete(turn)));
    isLive = true;
    for (const one of prepared) one.committed();
    await kms.records.waitFor(revision, deadline);
  };
  try {
    await (counted ? kms.records.quotas.add(counted, commit) : commit(NOTHING));
  } catch (error) {
    if (!isLive) for (const one of prepared) one.abandon();
    throw error;
  }
}

/** The id of material in the format that vaults import. */
export const deriveMaterialId = (
  key: KmsKeyId,
  spec: VaultKeySpec,
  material: Uint8Array,
): MaterialId =>
  isPairSpec(spec) ? importedPairId(key, deriveSpki(material)) : importedMaterialId(key, material);

/** The id of material that an HSM unwrapped. */
export function unwrappedMaterialId(
  key: KmsKeyId,
  { mac, publicKey }: Pick<UnwrappedKey, 'mac' | 'publicKey'>,
): MaterialId {
  if (publicKey) return importedPairId(key, publicKey);
  assert(mac, 'the HSM returns a MAC for secret material');
  return Buffer.from(mac).toString('hex') as MaterialId;
}
