import { joinParts, type CommitPart } from '../../../core/commit.js';
import type { Call } from '../../../core/call.js';
import { LIMITS } from '../../../core/limits.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { changeKeyPart, duePath, deleteKeyPart, type DueKey } from '../records/due-keys.js';
import { removeAlias } from '../actions/aliases.js';
import { grantRemovals } from '../actions/grants.js';
import {
  isReplica,
  materialScope,
  type StoredKey,
  type StoredMaterial,
} from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { keyUnchanged } from '../keys/key-change.js';
import { findPrimary, relatedKeys, withoutReplica } from '../keys/related-keys.js';
import { destroyHsmKey } from '../keys/materials.js';
import { buildDeletionEventData, listBackingKeys } from '../key-stores/key-store-events.js';

/**
 * Deletes a key that is past its deletion date, along with its materials on every HSM, its aliases
 * and its grants. If these do not fit into one commit, they are deleted in batches, with the key's
 * record last. After the first batch no request finds the key, even if the daemon restarts or the
 * clock moves back. Materials shared with related keys stay until the last of those keys is
 * deleted.
 * @throws the errors of the vaults and the store; StoreConflict if something changed in the
 * meantime
 */
export async function removeKey(kms: KmsContext, due: DueKey, call: Call): Promise<void> {
  for (let isAll = false; !isAll;) {
    await kms.records.catchUp(call.deadline);
    const key = kms.records.storedKey(due.account, due.region, due.id);
    if (!key || duePath(key) !== due.path) return;
    const additional = keyStoreData(kms, key);
    const primary = isReplica(key) ? findPrimary(kms.records, key) : undefined;
    const batch = await nextBatch(kms, key);
    ({ isAll } = batch);
    const end = isAll ? deleteKeyPart(key) : changeKeyPart(key, { ...key, isGoing: true });
    const related = primary ? [primaryPart(primary, key, { isAll })] : [];
    const revision = await kms.records.commit(joinParts(end, ...related, ...batch.parts));
    if (isAll) kms.events.serviceEvent({ action: 'DeleteKey', key, additional });
    await kms.records.waitFor(revision, call.deadline);
    if (isAll) kms.usage.forget(key.path);
    await kms.step?.(isAll ? 'removal.done' : 'removal.portion');
  }
}

/**
 * The CloudTrail details for a key in a custom key store. If the key store is not connected, its
 * owner has to delete the HSM key.
 */
function keyStoreData(
  kms: KmsContext,
  key: StoredKey,
): Readonly<Record<string, string>> | undefined {
  const data = buildDeletionEventData(kms.records, key);
  if (!data) return undefined;
  const deletionStatus = kms.connections.isOpen(data.customKeyStoreId) ? 'SUCCESS' : 'FAILURE';
  const statuses = listBackingKeys(kms.records, key).map((backingKey) => ({
    ...backingKey,
    deletionStatus,
  }));
  return { ...data, backingKeysDeletionStatus: JSON.stringify(statuses) };
}

/**
 * Requires that no related key was created or removed in the meantime, since it may share the
 * materials.
 */
const primaryPart = (
  primary: StoredKey,
  replica: StoredKey,
  { isAll }: { readonly isAll: boolean },
): CommitPart =>
  isAll ? changeKeyPart(primary, withoutReplica(primary, replica)) : keyUnchanged(primary);

/** As many parts as fit into one commit. */
async function nextBatch(
  kms: KmsContext,
  key: StoredKey,
): Promise<{ parts: readonly CommitPart[]; isAll: boolean }> {
  const parts: CommitPart[] = [];
  let capacity = LIMITS.kms_removal_writes_max;
  for await (const part of removalParts(kms, key)) {
    capacity -= Math.max(part.compares.length, part.writes.length);
    if (capacity < 0) return { parts, isAll: false };
    parts.push(part);
  }
  return { parts, isAll: true };
}

/**
 * The parts that delete everything that belongs to a key. Nothing can be added to it while its
 * deletion is pending.
 */
async function* removalParts(kms: KmsContext, key: StoredKey): AsyncGenerator<CommitPart> {
  const place = materialScope(key);
  const isShared = relatedKeys(kms.records, key).some((one) => materialScope(one) === place);
  for (const material of isShared ? [] : kms.records.materials(key)) {
    yield await materialRemoval(kms, key, material);
  }
  yield* grantRemovals(kms, key);
  yield* kms.records.findAliases(key).map(removeAlias);
}

async function materialRemoval(
  kms: KmsContext,
  key: StoredKey,
  material: StoredMaterial,
): Promise<CommitPart> {
  const path = KEYSPACE.kmsMaterial(key.account, materialScope(key), key.id, material.id);
  const gone: CommitPart = { compares: [], writes: [{ op: 'delete', key: path }] };
  return joinParts(await destroyHsmKey(kms, material), gone);
}
