// Deleted clusters, which DescribeClusters still lists for a while.
import { LIMITS } from '../../core/limits.js';
import { divideWrites } from '../../store/conditional-commit.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { readAll } from '../../store/scan.js';
import type { Store } from '../../store/store.js';
import { decodeCluster, encodeCluster, type ClusterRecord } from './cluster.js';

const toKey = ({ id }: ClusterRecord): string => KEYSPACE.deletedClusters + id;
const deletedAt = ({ dueMs }: ClusterRecord): number => dueMs ?? 0;

const readRecords = async (store: Store): Promise<ClusterRecord[]> =>
  (await readAll(store, KEYSPACE.deletedClusters)).map(({ value }) => decodeCluster(value));

/** Finds a deleted cluster's last record, even if it is no longer listed. */
export async function findDeletedCluster(
  store: Store,
  id: string,
): Promise<ClusterRecord | undefined> {
  const entry = await store.get(KEYSPACE.deletedClusters + id);
  return entry && decodeCluster(entry.value);
}

/** Keeps the last record of a cluster. The oldest records make room for it. */
export async function keepDeletedCluster(store: Store, record: ClusterRecord): Promise<void> {
  const others = (await readRecords(store)).filter(({ id }) => id !== record.id);
  const oldest = others
    .sort((a, b) => deletedAt(b) - deletedAt(a))
    .slice(LIMITS.deleted_clusters_max - 1);
  const parts = divideWrites([
    { op: 'put', key: toKey(record), value: encodeCluster(record) },
    ...oldest.map((one) => ({ op: 'delete' as const, key: toKey(one) })),
  ]);
  for (const part of parts) await store.commit(part);
}

/** @param nowMs steady time. Before Keyspan 0.7.0 it could be set back to before a deletion */
export async function listDeletedClusters(store: Store, nowMs: number): Promise<ClusterRecord[]> {
  return (await readRecords(store))
    .filter((record) => Math.abs(nowMs - deletedAt(record)) < LIMITS.deleted_cluster_listed_ms)
    .map((record) => ({ ...record, dueMs: null }));
}
