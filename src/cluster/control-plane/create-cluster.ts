import { newClusterId, type BackupId } from '../../core/ids.js';
import { markPremature } from '../../core/tasks/required-waits.js';
import { retryOnConflict } from '../../store/change.js';
import { shownBackupState, type BackupRecord } from '../backups/backup-record.js';
import { dueAt, HSM1 } from '../records/cluster-states.js';
import { createCallerCluster, createFromBackup } from './initial-records.js';
import type { OpenedBackup } from '../backups/restoring.js';
import type { RunningCluster } from '../running-cluster.js';
import { checkHsmType } from './hsm-types.js';
import { listCounted, type CreationContext } from './options.js';
import type { ClusterSubnets } from './placement.js';
import { refused } from './refusals.js';
import { readSourceBackup } from './source-backup.js';

/** The parameters of CreateCluster. */
export interface NewClusterRequest extends ClusterSubnets {
  readonly hsmType: string;
  readonly retentionDays: number;
  /** by default FIPS, or the mode of the source backup */
  readonly mode?: 'FIPS' | 'NON_FIPS' | undefined;
  /** the backup to create the cluster from */
  readonly source?: BackupRecord | undefined;
}

/** @throws KeyspanError CloudHsmInvalidRequestException */
export async function createCluster(
  wanted: NewClusterRequest,
  context: CreationContext,
): Promise<RunningCluster> {
  const { clusters, store, secrets, quotas, simulated, steady, timeScale } = context;
  checkHsmType(wanted, context.allowsHsm1);
  const { source } = wanted;
  const opened = source && (await openSourceBackup(wanted, source, context));
  if (listCounted(wanted, context).length >= quotas.clusters) {
    throw refused(
      `The account has reached its quota of ${quotas.clusters} clusters in ${wanted.region}.`,
    );
  }
  const id = newClusterId();
  const { account, region, hsmType, mode = 'FIPS', networkType, retentionDays } = wanted;
  const of = {
    id,
    account,
    region,
    hsmType,
    mode,
    networkType,
    retentionDays,
    nowMs: simulated(),
    origin: 'caller',
    state: 'CREATE_IN_PROGRESS',
    dueMs: dueAt('createCluster', steady(), timeScale),
  } as const;
  await retryOnConflict(async () => {
    using placed = await (await context.placement()).placeCluster(id, wanted);
    const creation = { fields: { ...of, ...placed.place }, part: placed.part };
    if (opened) await createFromBackup(store, secrets, creation, opened);
    else await createCallerCluster(store, secrets, creation);
  });
  const cluster = await clusters.openCluster(id);
  await cluster.start();
  return cluster;
}

/** Checks that the requested cluster can be created from the backup, and opens the backup. */
async function openSourceBackup(
  { hsmType, mode }: NewClusterRequest,
  source: BackupRecord,
  context: CreationContext,
): Promise<{ readonly id: BackupId; readonly backup: OpenedBackup }> {
  const { id } = source;
  const state = shownBackupState(source, context.steady());
  if (state !== 'READY') {
    const error = refused(`Backup '${id}' is in state ${state}.`);
    throw state === 'CREATE_IN_PROGRESS' ? markPremature(error) : error;
  }
  if (mode !== undefined && mode !== source.mode) {
    throw refused(`Backup '${id}' can be restored in mode ${source.mode} only.`);
  }
  if (hsmType === HSM1 && source.hsmType !== HSM1) {
    throw refused(`Backup '${id}' can be restored on HsmType ${source.hsmType} only.`);
  }
  return { id, backup: await readSourceBackup(context.backups, id) };
}
