import { assert } from '../../../core/assert.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { changeKeyPart } from '../records/due-keys.js';
import type { RecordCache } from '../cache/record-cache.js';
import { goneAtMs, type StoredKey, type KeyRecord, type SharedFields } from '../records/records.js';
import { daysAfter } from './rotation-schedule.js';

type KeyReader = Pick<RecordCache, 'key' | 'storedKey'>;

/** The primary key of a multi-Region key, which may be the key itself. */
export function findPrimary<K extends KeyRecord>(records: KeyReader, key: K): K | StoredKey {
  const { primaryRegion = key.region } = key;
  const primary =
    primaryRegion === key.region ? key : records.storedKey(key.account, primaryRegion, key.id);
  assert(primary, 'a primary key is deleted after its replicas');
  return primary;
}

/**
 * The same multi-Region key in other regions, the primary key first. Includes keys that are past
 * their deletion date and not yet removed.
 */
export function relatedKeys(records: KeyReader, key: KeyRecord): StoredKey[] {
  const { region: primaryRegion, replicaRegions = [] } = findPrimary(records, key);
  const others = [primaryRegion, ...replicaRegions].filter((region) => region !== key.region);
  return others.map((region) => {
    const related = records.storedKey(key.account, region, key.id);
    assert(related, 'a replica and its entry in the primary key were committed together');
    return related;
  });
}

/** The regions where a multi-Region key has replicas at the current simulated time, sorted. */
export const listReplicaRegions = (records: KeyReader, key: StoredKey): string[] =>
  (findPrimary(records, key).replicaRegions ?? []).filter((region) =>
    records.key(key.account, region, key.id),
  );

/**
 * The part of a commit that changes shared fields in a key and all its replicas. Each must be
 * unchanged since it was read.
 * @param key must not be a replica
 */
export function changeWithReplicas(
  records: KeyReader,
  key: StoredKey,
  changes: Partial<SharedFields>,
): CommitPart {
  const all = [key, ...relatedKeys(records, key)];
  return joinParts(...all.map((one) => changeKeyPart(one, { ...one, ...changes })));
}

/** The other vaults in which replicas keep copies of a key's shared materials, sorted. */
export const otherVaults = (records: KeyReader, key: KeyRecord): string[] =>
  [...new Set(relatedKeys(records, key).flatMap(({ sharedVault }) => sharedVault ?? []))]
    .filter((vault) => vault !== key.sharedVault)
    .sort();

/**
 * Builds the record of a new replica. Material that was imported into the primary key must be
 * imported into each replica as well.
 * @param own the record that an ordinary new key would have in the replica's region
 */
export const buildReplica = (
  primary: KeyRecord,
  own: Omit<KeyRecord, 'currentMaterial'>,
): KeyRecord => ({
  ...own,
  primaryRegion: primary.region,
  replicaRegions: undefined,
  currentMaterial: primary.currentMaterial,
  rotation: primary.rotation,
  onDemandRotations: primary.onDemandRotations,
  pendingRotation: primary.pendingRotation,
  ...(primary.origin === 'EXTERNAL' && { imported: { isComplete: false } }),
});

type PendingDeletion = Required<Pick<KeyRecord, 'deletionDate'>> &
  Pick<KeyRecord, 'state' | 'pendingWindowDays'>;

/** @param pendingWindowDays the waiting period, which begins after the last replica's deletion */
export function pendingDeletion(
  { replicaRegions = [] }: Pick<StoredKey, 'replicaRegions'>,
  deletionDate: number,
  pendingWindowDays: number,
): PendingDeletion {
  if (replicaRegions.length === 0) return { state: 'PendingDeletion', deletionDate };
  return { state: 'PendingReplicaDeletion', deletionDate, pendingWindowDays };
}

/**
 * Returns a primary key's record after one of its replicas was deleted. Once the last replica is
 * gone, the primary key's own waiting period runs from the latest deletion date among the replicas.
 */
export function withoutReplica(
  primary: KeyRecord,
  { region, deletionDate: replicasDate = 0 }: KeyRecord,
): KeyRecord {
  const replicaRegions = (primary.replicaRegions ?? []).filter((one) => one !== region);
  if (primary.state !== 'PendingReplicaDeletion') return { ...primary, replicaRegions };
  const { deletionDate = 0, pendingWindowDays = 0 } = primary;
  const date = Math.max(deletionDate, daysAfter(replicasDate, pendingWindowDays));
  const pending = pendingDeletion({ replicaRegions }, date, pendingWindowDays);
  return { ...primary, replicaRegions, pendingWindowDays: undefined, ...pending };
}

/**
 * When a key will be deleted, in simulated milliseconds; Infinity if never. A primary key that
 * waits for its replicas has the date that their removal will give it.
 */
export function foreseeDeletion(records: KeyReader, key: StoredKey): number {
  if (key.state !== 'PendingReplicaDeletion') return key.goneAtMs;
  const ending = relatedKeys(records, key).filter((replica) => replica.goneAtMs < Infinity);
  return goneAtMs(ending.reduce<KeyRecord>(withoutReplica, key));
}
