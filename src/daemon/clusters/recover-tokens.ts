// `keyspan up --recover`, during a start and in a running daemon.
import type { Recovery } from '../../cluster/recovery/recovery.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import type { ReadyOptions } from '../../cluster/startup/readiness.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { RECOVERY_WITH_ETCD } from '../../core/recovery/recovery-advice.js';
import type { ExportedBackup } from '../../protocol/keyspan/repair-actions.js';
import type { DaemonConfig } from '../config.js';
import type { DaemonContext } from '../context.js';
import type { ClusterServices } from './cluster-services.js';

/** @throws KeyspanError KeyspanConfig */
export function requireRecoverable({ recover, adoptStore }: DaemonConfig, isShared: boolean): void {
  if (adoptStore && !recover)
    throw new KeyspanError('KeyspanConfig', '--adopt-store needs --recover.');
  if (!recover || !isShared) return;
  const message = `--recover does not work with etcd. ${RECOVERY_WITH_ETCD}`;
  throw new KeyspanError('KeyspanConfig', message);
}

export const getReadyOptions = ({ config, ending }: DaemonContext): ReadyOptions => ({
  timeoutMs: config.startTimeoutSeconds * 1_000,
  settleMs: LIMITS.start_settle_ms,
  signal: ending.signal,
});

/** The log has each change too, because the command that waits for them may be killed. */
function noteChange({ log, recoveryChanges }: DaemonContext, message: string): void {
  log.warn(message);
  recoveryChanges.push(message);
}

export async function importBackupFile(
  context: DaemonContext,
  { ownBackups }: Recovery,
  file: ExportedBackup,
): Promise<void> {
  const { id, cluster } = await ownBackups.importFile(file);
  context.events.operatorEvent({ action: 'backup import', target: id });
  noteChange(context, `The file was imported as ${id} of ${cluster}.`);
}

/** Like `cluster.ready`, but replaces the HSMs if all their tokens are missing or damaged. */
export async function startOrRestore(
  context: DaemonContext,
  { hsms }: Recovery,
  cluster: RunningCluster,
): Promise<void> {
  const isStarting = context.state() === 'STARTING';
  const backup = await hsms.startOrRestore(cluster, {
    ...getReadyOptions(context),
    adoptStore: isStarting && context.config.adoptStore,
    isFatal: isStarting && cluster.record.origin === 'installation',
    changed: (message) => noteChange(context, message),
  });
  if (backup) context.events.operatorEvent({ action: 'up --recover', target: backup });
}

/** @returns what was changed, and a warning for each cluster that is still out of service */
export async function recoverRunning(
  daemon: DaemonContext,
  { recovery, clusters }: ClusterServices,
  file: ExportedBackup | undefined,
): Promise<string[]> {
  const messages: string[] = [];
  const context = { ...daemon, recoveryChanges: messages };
  if (file) await importBackupFile(context, recovery, file);
  // the tokens may be on other machines
  if (daemon.store.isShared) return messages;
  for (const cluster of clusters.all) {
    if (cluster.members.some(({ channel }) => channel)) continue;
    await startOrRestore(context, recovery, cluster).catch((error: unknown) => {
      messages.push(`Warning: ${(error as Error).message}`);
    });
  }
  return messages;
}
