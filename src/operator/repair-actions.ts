import type { Events } from '../audit/events.js';
import type { BackupSearch, Holder } from '../cluster/backups/backup-search.js';
import { askFor, type Recovery } from '../cluster/control-plane/recovery.js';
import type { Clusters } from '../cluster/clusters.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import type { HsmKeyId } from '../core/ids.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import type { HoldingBackup, LostKey } from '../protocol/keyspan/repair-actions.js';
import { selectCluster } from './cluster-actions.js';
import type { NameLost } from './diagnosis/key-troubles.js';
import type { OperatorHandlers } from './server.js';

interface RepairParts {
  readonly clusters: Clusters;
  readonly search: BackupSearch;
  readonly recovery: Recovery;
  readonly events: Events;
  readonly status: () => Promise<InstallationStatus>;
  readonly nameLost: NameLost;
}

const toHolding = ({ id, deleteAt }: Holder): HoldingBackup => ({
  id,
  ...(deleteAt && { deleteAt }),
});

/** The actions that compare a cluster's HSMs with its ledger, and settle the differences. */
export function repairHandlers(parts: RepairParts) {
  const { clusters, search, recovery, events, status, nameLost } = parts;

  /** Adds each key's KMS keys, and the backup that has it. */
  async function describe(cluster: RunningCluster, lost: readonly LostKey[]): Promise<LostKey[]> {
    const wanted = lost.map(({ key }) => key as HsmKeyId);
    const { holders } = await search.search(askFor(cluster, wanted));
    const byAge = search.sortByAge(holders);
    return nameLost(lost).map((entry) => {
      const key = entry.key as HsmKeyId;
      const exact = holders.find(({ keys }) => keys.has(key));
      if (exact) return { ...entry, backup: toHolding(exact) };
      const outdated = byAge.find(({ earlier }) => earlier.has(key));
      return outdated ? { ...entry, earlierIn: toHolding(outdated) } : entry;
    });
  }

  return {
    ClusterCheck: async ({ cluster: id, repair }) => {
      const cluster = selectCluster(clusters, id);
      const check = await cluster.check(repair);
      if (!check.lostKeys) return check;
      return { ...check, lostKeys: await describe(cluster, check.lostKeys) };
    },
    ClusterDiscardUnknown: async ({ cluster: id, keys }) => {
      const cluster = selectCluster(clusters, id);
      const outcome = await cluster.unknown.discard(keys);
      for (const { hsm, key } of outcome.discarded) {
        events.keyEvent({ cluster: cluster.id, key, hsm, step: 'discarded' });
      }
      const target = keys?.length === 1 ? keys[0] : undefined;
      events.operatorEvent({ action: 'cluster discard-unknown', target });
      return outcome;
    },
    ClusterRecoverLost: async ({ cluster: id, ...request }) => {
      const cluster = selectCluster(clusters, id);
      const outcome = await recovery.recoverLost(cluster, request);
      for (const { key } of outcome.recovered) {
        events.operatorEvent({ action: 'cluster recover-lost', target: key });
      }
      const recovered = nameLost(outcome.recovered);
      return { ...outcome, recovered, lost: await describe(cluster, outcome.lost) };
    },
    ClusterDiscardLost: async ({ cluster: id }) => {
      const cluster = selectCluster(clusters, id);
      // the search for earlier versions needs the entries that are about to be deleted
      const { lostKeys = [] } = await cluster.check(false);
      const known = new Map((await describe(cluster, lostKeys)).map((lost) => [lost.key, lost]));
      const found = await describe(cluster, await cluster.membership.discardLost(cluster));
      const discarded = found.map((lost) => known.get(lost.key) ?? lost);
      for (const { key } of discarded) {
        events.operatorEvent({ action: 'cluster discard-lost', target: key });
      }
      return { discarded };
    },
    StoreAdopt: async ({ cluster }) => {
      await recovery.adoptStore(selectCluster(clusters, cluster));
      events.operatorEvent({ action: 'store adopt', target: cluster });
      return await status();
    },
  } satisfies Partial<OperatorHandlers>;
}
