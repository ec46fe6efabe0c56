import type { ClusterRecord } from '../records/cluster.js';
import { isActivated } from '../records/cluster-states.js';

/**
 * Finds the cluster whose tokens local applications see: the default cluster, or else
 * the first activated one.
 */
export function findTokenCluster<Cluster extends { readonly record: ClusterRecord }>(
  clusters: readonly Cluster[],
): Cluster | undefined {
  const own = clusters.find(({ record }) => record.origin === 'installation');
  return own ?? clusters.find(({ record }) => isActivated(record));
}
