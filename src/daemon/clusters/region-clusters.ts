import { decodeRecord } from '../../aws/kms/records/records.js';
import { getFamily, type ClusterRecord } from '../../cluster/records/cluster.js';
import { listClusterRecords } from '../../cluster/records/cluster-records.js';
import { KeyspanError } from '../../core/errors.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { scan } from '../../store/scan.js';
import type { Store } from '../../store/store.js';

/**
 * Checks the clusters configured to hold a region's KMS keys. It must be possible to copy keys to
 * them from the default cluster.
 * @param regions the setting, which maps regions to cluster ids
 * @throws KeyspanError KeyspanConfig
 */
export async function requireRelated(
  store: Store,
  regions: Readonly<Record<string, string>>,
): Promise<void> {
  const given = Object.entries(regions);
  if (given.length === 0) return;
  const records = await listClusterRecords(store);
  const own = records.find(({ origin }) => origin === 'installation');
  for (const [region, id] of given) {
    const fault = findProblem(
      records.find((record) => record.id === id),
      own,
    );
    if (fault === undefined) continue;
    throw new KeyspanError('KeyspanConfig', `The setting regions.${region}: ${id} ${fault}.`);
  }
}

/**
 * Lists the clusters that hold KMS keys besides the default cluster. KMS never moves a key, so one
 * that the setting no longer names must still serve and protect those that it has.
 */
export async function listRegionalClusters(
  store: Store,
  regions: Readonly<Record<string, string>>,
): Promise<Set<string>> {
  const regional = new Set(Object.values(regions));
  const records = await listClusterRecords(store);
  const own = records.find(({ origin }) => origin === 'installation');
  const candidates = records.filter(
    (record) => record !== own && !regional.has(record.id) && !findProblem(record, own),
  );
  // most installations need not read their materials
  if (candidates.length === 0) return regional;
  for await (const entry of scan(store, KEYSPACE.allKmsMaterials)) {
    const material = decodeRecord(entry);
    const holder = candidates.find(({ id }) => 'vault' in material && material.vault === id);
    if (holder) regional.add(holder.id);
  }
  return regional;
}

function findProblem(
  cluster: ClusterRecord | undefined,
  own: ClusterRecord | undefined,
): string | undefined {
  if (!cluster) return 'does not exist';
  if (own && getFamily(cluster) === getFamily(own)) return undefined;
  const which = own ? ` ${own.id}` : ', which does not exist';
  return `was not created from a backup of the default cluster${which}`;
}
