// Starts the migration from hsm1.medium to hsm2m.medium, and its rollback.
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { BackupId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import {
  dueAt,
  HSM1,
  HSM2,
  ROLLBACK_MS,
  shownHsmType,
  shownState,
} from '../records/cluster-states.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { RunningCluster } from '../running-cluster.js';
import type { BackupJobs } from './backup-jobs.js';
import { UNSUPPORTED } from './hsm-types.js';
import { refused } from './refusals.js';

interface MigrationOptions {
  readonly jobs: Pick<BackupJobs, 'create'>;
  /** throws if a backup is unusable */
  readonly checkBackup: (id: BackupId) => Promise<unknown>;
  /** see `SimulatedTime` */
  readonly steady: () => number;
  readonly timeScale: number;
}

/**
 * Records the start of a migration or a rollback. `finishRollback` does the rest of a rollback.
 * @throws KeyspanError CloudHsmInvalidRequestException
 */
export async function changeHsmType(
  cluster: RunningCluster,
  hsmType: string,
  options: MigrationOptions,
): Promise<void> {
  const { record, members } = cluster;
  const nowMs = options.steady();
  const state = shownState(record, nowMs);
  const isRollback = hsmType === record.formerHsmType && nowMs < (record.rollbackUntilMs ?? 0);
  const isCancelled = isRollback && state === 'MODIFY_IN_PROGRESS';
  if (state !== 'ACTIVE' && !isCancelled) {
    throw refused(`Cluster ${record.id} is in state ${state} and cannot be modified.`);
  }
  if (hsmType === record.hsmType) throw refused(`Cluster '${record.id}' already has that HsmType.`);
  if (!isRollback && !(record.hsmType === HSM1 && hsmType === HSM2)) throw refused(UNSUPPORTED);
  if (members.length >= LIMITS.hsms_per_cluster_max) {
    throw refused(`The HsmType of a cluster with ${members.length} HSMs cannot be changed.`);
  }
  const prepare = async (): Promise<BackupId | undefined> => {
    // nothing can change during a migration, so cancelling it has nothing to restore
    if (isCancelled) return undefined;
    return await (isRollback ? prepareRollback : backUp)(cluster, options);
  };
  const commit = async (rollbackBackup: BackupId | undefined): Promise<void> => {
    const times = schedule(cluster, hsmType, options);
    await cluster.changeRecord((now) => ({
      ...now,
      ...times,
      hsmType,
      rollbackBackup,
      state: isRollback ? 'ROLLBACK_IN_PROGRESS' : 'MODIFY_IN_PROGRESS',
      formerHsmType: isRollback ? null : now.hsmType,
      rollbackUntilMs: isRollback ? now.rollbackUntilMs : Math.floor(nowMs + ROLLBACK_MS),
    }));
  };
  // the gate limits writes from before the backup until the new state does
  await cluster.gate
    .whileClosed(() => new KeyspanError('HsmWritesLimited'), { prepare, commit })
    .catch((error: unknown) => {
      throw isKeyspanError(error, 'KeyspanRefused') ? notChanged(cluster, error) : error;
    });
}

const notChanged = ({ id }: RunningCluster, cause: Error): KeyspanError =>
  refused(`The HsmType of cluster '${id}' was not changed: ${cause.message}`, cause);

/** Gives a turn to each HSM that does not have the type yet. */
function schedule(
  { record, members }: RunningCluster,
  hsmType: string,
  { steady, timeScale }: MigrationOptions,
): Pick<ClusterRecord, 'dueMs' | 'typeDueMs'> {
  const nowMs = steady();
  const afterTurns = (turns: number): number => dueAt('modifyType', nowMs, timeScale, turns);
  const waiting = members.filter(({ id }) => shownHsmType(record, id, nowMs) !== hsmType);
  return {
    dueMs: afterTurns(Math.max(1, waiting.length)),
    typeDueMs: Object.fromEntries(waiting.map(({ id }, at) => [id, afterTurns(at + 1)])),
  };
}

/** @returns a backup with the cluster's present keys and users */
async function backUp(
  cluster: RunningCluster,
  { jobs }: MigrationOptions,
): Promise<BackupId | undefined> {
  if (cluster.members.length === 0) return cluster.record.restoreFrom ?? undefined;
  requireHsm(cluster);
  try {
    return (await jobs.create(cluster, { skipLost: false, needsGivenUp: true })).record.id;
  } catch (error) {
    throw isKeyspanError(error) ? notChanged(cluster, error) : error;
  }
}

/** @returns the backup to restore. A migration that began before Keyspan 0.6.0 has none */
async function prepareRollback(
  cluster: RunningCluster,
  options: MigrationOptions,
): Promise<BackupId | undefined> {
  const { rollbackBackup, restoreFrom } = cluster.record;
  if (rollbackBackup === undefined || rollbackBackup === restoreFrom) return undefined;
  requireHsm(cluster);
  await options.checkBackup(rollbackBackup);
  // the keys that are about to be lost can be recovered from this backup
  await backUp(cluster, options);
  return rollbackBackup;
}

function requireHsm({ id, isServing }: RunningCluster): void {
  if (!isServing) throw refused(`Cluster '${id}' needs an active HSM to change its HsmType.`);
}
