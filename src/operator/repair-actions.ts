import type { Events } from '../audit/events.js';
import type { BackupSearch } from '../cluster/backups/backup-search.js';
import { isBackupOf, type Recovery } from '../cluster/control-plane/recovery.js';
import type { Clusters } from '../cluster/clusters.js';
import { parsePurpose } from '../cluster/partitions/catalog.js';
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

/** If the lost key is a token's own file, lists the objects that depend on it. */
function listObjects({ ledger }: RunningCluster, { kind, token }: LostKey): HsmKeyId[] {
  if (kind !== 'token') return [];
  return [...ledger.all()].flatMap(([id, { purpose }]) => {
    const file = parsePurpose(purpose);
    return file && !file.info && file.serial === token?.serial ? id : [];
  });
}

/** The actions that compare a cluster's HSMs with its ledger, and settle the differences. */
export function repairHandlers(parts: RepairParts) {
  const { clusters, search, recovery, events, status, nameLost } = parts;

  /** Adds each key's KMS keys, and the backup that has it. */
  async function describe(cluster: RunningCluster, lost: readonly LostKey[]): Promise<LostKey[]> {
    const objects = lost.map((entry) => listObjects(cluster, entry));
    const wanted = [...lost.map(({ key }) => key as HsmKeyId), ...objects.flat()];
    const { holders } = await search.search({ wanted, isCandidate: isBackupOf(cluster) });
    const findHolder = (ids: readonly HsmKeyId[]): HoldingBackup | undefined => {
      const { id, deleteAt } = holders.find(({ keys }) => ids.some((key) => keys.has(key))) ?? {};
      return id && { id, ...(deleteAt && { deleteAt }) };
    };
    return nameLost(lost).map((entry, at) => {
      const backup = findHolder([entry.key as HsmKeyId]);
      if (backup) return { ...entry, backup };
      const objectsIn = findHolder(objects[at] ?? []);
      return objectsIn ? { ...entry, objectsIn } : entry;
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
    ClusterRecoverLost: async ({ cluster: id, backup }) => {
      const cluster = selectCluster(clusters, id);
      const outcome = await recovery.recoverLost(cluster, backup);
      for (const { key } of outcome.recovered) {
        events.operatorEvent({ action: 'cluster recover-lost', target: key });
      }
      const recovered = nameLost(outcome.recovered);
      return { ...outcome, recovered, lost: await describe(cluster, outcome.lost) };
    },
    ClusterDiscardLost: async ({ cluster: id }) => {
      const cluster = selectCluster(clusters, id);
      const discarded = await describe(cluster, await cluster.membership.discardLost(cluster));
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
