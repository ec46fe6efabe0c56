import type { Events } from '../audit/events.js';
import type { Recovery } from '../cluster/recovery/recovery.js';
import type { Clusters } from '../cluster/clusters.js';
import type { BackupJobs } from '../cluster/control-plane/backup-jobs.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import { KeyspanError } from '../core/errors.js';
import type { HsmKeyId } from '../core/ids.js';
import { requireHomeInPlace } from '../core/files/home-guard.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import type { LostKey, UnknownObjectFiles } from '../protocol/keyspan/repair-actions.js';
import { selectCluster } from './cluster-actions.js';
import type { NameLost } from './diagnosis/key-troubles.js';
import type { OperatorHandlers } from './server.js';
import { listUnavailable } from '../cluster/repair/lost-keys.js';

interface RepairParts {
  readonly clusters: Clusters;
  readonly jobs: BackupJobs;
  readonly recovery: Recovery;
  readonly events: Events;
  readonly status: () => Promise<InstallationStatus>;
  readonly nameLost: NameLost;
  /** undefined while the daemon starts */
  readonly findObjectFiles: () => UnknownFileSource | undefined;
}

export interface UnknownFileSource {
  countUnknownFiles(): Promise<UnknownObjectFiles | undefined>;
  discardUnknownFiles(): Promise<UnknownObjectFiles | undefined>;
  claimDirectory(): Promise<void>;
}

async function claimDirectory(files: UnknownFileSource | undefined): Promise<void> {
  if (!files) {
    const message = "S3's directory can be claimed only for the default cluster, once it runs.";
    throw new KeyspanError('KeyspanRefused', message);
  }
  await files.claimDirectory();
}

/** The actions that compare a cluster's HSMs with its ledger, and settle the differences. */
export function repairHandlers(parts: RepairParts) {
  const { clusters, jobs, recovery, events, status, nameLost } = parts;

  const describe = (cluster: RunningCluster, lost: readonly LostKey[]): Promise<LostKey[]> =>
    recovery.losses.locate(cluster, nameLost(lost));

  /** S3's files count as the default cluster's, if there is one. */
  const findFiles = (cluster: RunningCluster): UnknownFileSource | undefined =>
    (clusters.own ?? cluster) === cluster ? parts.findObjectFiles() : undefined;

  return {
    ClusterCheck: async ({ cluster: id, repair }) => {
      const cluster = selectCluster(clusters, id);
      // the HSMs would take their missing files for damage
      requireHomeInPlace('KeyspanRefused');
      const keys = await cluster.check(repair);
      // the check of the keys must not depend on S3's directory
      const files = await findFiles(cluster)
        ?.countUnknownFiles()
        .catch(() => undefined);
      const check = { ...keys, ...(files && { unknownObjectFiles: files }) };
      if (check.lost === 0) return check;
      // the check lists only the first keys, but the plan must hold for all
      const unavailable = await listUnavailable(cluster).catch(() => undefined);
      const plan = unavailable
        ? await recovery.losses.plan(cluster, unavailable)
        : ({ step: 'confirm-loss' } as const);
      const lostKeys = check.lostKeys && (await describe(cluster, check.lostKeys));
      return { ...check, plan, ...(lostKeys && { lostKeys }) };
    },
    PendingWork: async () => {
      const busy = clusters.all.filter((cluster) => cluster.isBusy || jobs.isPending(cluster));
      return { clusters: busy.map(({ id }) => id) };
    },
    ClusterDiscardUnknown: async ({ cluster: id, keys, claimS3Directory }) => {
      const cluster = selectCluster(clusters, id);
      // a refused claim must leave the keys too
      if (claimS3Directory) await claimDirectory(findFiles(cluster));
      const outcome = await cluster.unknown.discard(keys);
      for (const { hsm, key } of outcome.discarded) {
        events.keyEvent({ cluster: cluster.id, key, hsm, step: 'discarded' });
      }
      const target = keys?.length === 1 ? keys[0] : undefined;
      events.operatorEvent({ action: 'cluster discard-unknown', target });
      const files = keys ? undefined : await findFiles(cluster)?.discardUnknownFiles();
      return { ...outcome, ...(files && { unknownObjectFiles: files }) };
    },
    ClusterRecoverLost: async ({ cluster: id, ...request }) => {
      const cluster = selectCluster(clusters, id);
      const outcome = await recovery.keys.recoverLost(cluster, request);
      for (const { key } of outcome.recovered) {
        events.operatorEvent({ action: 'cluster recover-lost', target: key });
      }
      const recovered = nameLost(outcome.recovered);
      if (outcome.lost.length === 0) return { ...outcome, recovered };
      const lostIds = outcome.lost.map(({ key }) => key as HsmKeyId);
      const plan = await recovery.losses.plan(cluster, lostIds);
      return { ...outcome, recovered, lost: await describe(cluster, outcome.lost), plan };
    },
    StoreAdopt: async ({ cluster }) => {
      await recovery.ownBackups.adoptStore(selectCluster(clusters, cluster));
      events.operatorEvent({ action: 'store adopt', target: cluster });
      return await status();
    },
  } satisfies Partial<OperatorHandlers>;
}
