import type { Events } from '../../audit/events.js';
import type { Clusters } from '../../cluster/clusters.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { KeyspanError } from '../../core/errors.js';
import type { InstallationStatus } from '../../protocol/keyspan/admin.js';
import type { AdminHandlers } from './admin.js';

/**
 * The cluster that backs KMS.
 * @throws KeyspanError KeyspanRefused if there is none
 */
export function requireOwnCluster({ own }: Clusters): RunningCluster {
  if (own) return own;
  throw new KeyspanError('KeyspanRefused', 'This installation has no cluster of its own.');
}

/** The actions of `keyspan cluster` and `keyspan store`. */
export function clusterHandlers(
  clusters: Clusters,
  events: Events,
  status: () => Promise<InstallationStatus>,
): Pick<AdminHandlers, 'ClusterCheck' | 'ClusterDiscardUnknown' | 'StoreAdopt'> {
  return {
    ClusterCheck: ({ repair }) => requireOwnCluster(clusters).check(repair),
    ClusterDiscardUnknown: async ({ keys }) => {
      const cluster = requireOwnCluster(clusters);
      const outcome = await cluster.unknown.discard(keys);
      for (const { hsm, key } of outcome.discarded) {
        events.keyEvent({ cluster: cluster.id, key, hsm, step: 'discarded' });
      }
      const target = keys?.length === 1 ? keys[0] : undefined;
      events.operatorEvent({ action: 'cluster discard-unknown', target });
      return outcome;
    },
    StoreAdopt: async () => {
      await requireOwnCluster(clusters).adoptStore();
      events.operatorEvent({ action: 'store adopt' });
      return await status();
    },
  };
}
