import type { Call } from '../../../core/call.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { PreparedKey } from '../../../core/vault.js';
import type { StoredKey, KeyRecord } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { rememberPart } from './imported-materials.js';
import { copyKeys } from './key-copies.js';
import { keyUnchanged } from './key-change.js';
import { isHeld, putMaterial } from './materials.js';
import { relatedKeys } from './related-keys.js';

/** What a new replica needs besides its record, and the HSM keys that go with it. */
export interface ReplicaMaterials {
  readonly prepared: readonly PreparedKey[];
  readonly part: CommitPart;
}

/**
 * Gives a new replica the materials of its primary key. If a related key uses the same vault, they
 * are already there. For imported materials, the replica gets only their records.
 * @throws StoreConflict while the last related key in that vault is being removed;
 * LimitExceededException
 */
export async function replicaMaterials(
  kms: KmsContext,
  primary: StoredKey,
  replica: KeyRecord,
  call: Call,
): Promise<ReplicaMaterials> {
  const { records } = kms;
  const { sharedVault: to, account, id } = replica;
  if (to === undefined) {
    return { prepared: [], part: rememberPart([replica], records.materials(primary)) };
  }
  const sharing = [primary, ...relatedKeys(records, primary)].find((one) => one.sharedVault === to);
  if (!sharing) return await copiedMaterials(kms, primary, { ...replica, sharedVault: to }, call);
  if (!records.key(account, sharing.region, id)) throw new KeyspanError('StoreConflict');
  return { prepared: [], part: keyUnchanged(sharing) };
}

async function copiedMaterials(
  kms: KmsContext,
  primary: StoredKey,
  replica: KeyRecord & { readonly sharedVault: string },
  call: Call,
): Promise<ReplicaMaterials> {
  const materials = kms.records.materials(primary);
  const { kms_copied_materials_max: max } = LIMITS;
  if (materials.length > max) {
    const message = `At most ${max} materials can be copied into another cluster: ${primary.arn}`;
    throw new KeyspanError('LimitExceededException', message);
  }
  const vault = replica.sharedVault;
  const held = materials.filter(isHeld);
  const copies = held.map((from) => ({ from, to: vault }));
  const prepared = await copyKeys(kms, copies, call);
  const hsmKeys = new Map(held.map(({ id }, at) => [id, prepared[at]?.id]));
  const parts = materials.map((material) =>
    putMaterial(replica, { ...material, vault, hsmKey: hsmKeys.get(material.id) }),
  );
  return { prepared, part: joinParts(...parts) };
}
