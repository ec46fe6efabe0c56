import { pause } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { backoff } from '../../core/tasks/backoff.js';
import type { Store } from '../../store/store.js';
import type { Backups } from '../backups/backups.js';
import type { OpenedBackup } from '../backups/restoring.js';
import { findPendingRollback } from '../records/cluster-states.js';
import { USERS } from '../records/new-cluster.js';
import type { Secrets } from '../records/secrets.js';
import type { RunningCluster } from '../running-cluster.js';
import type { BackupJobs } from './backup-jobs.js';
import { KeyRestore } from './key-restore.js';

interface RollbackOptions {
  readonly backups: Backups;
  readonly jobs: Pick<BackupJobs, 'request'>;
  readonly store: Store;
  readonly secrets: Secrets;
  readonly log: Logger;
  /** aborted when the daemon stops; the next daemon resumes the rollback */
  readonly signal: AbortSignal;
}

const retryMs = backoff({ firstMs: 100, maxMs: LIMITS.request_timeout_ms });

/**
 * Gives a cluster the users and keys that it had before its migration. Each step can be repeated,
 * and the cluster stays in limited-write mode until all have succeeded.
 */
export async function finishRollback(
  cluster: RunningCluster,
  options: RollbackOptions,
): Promise<void> {
  const { backups, jobs, log, signal } = options;
  const id = findPendingRollback(cluster.record);
  if (id === undefined) return;
  for (let retries = 0; !signal.aborted; retries += 1) {
    try {
      const backup = await backups.read(id);
      await restoreUsers(cluster, backup, options);
      await restoreKeys(cluster, backup, options);
      await cluster.changeRecord((record) => ({ ...record, rollbackBackup: undefined }));
      return jobs.request(cluster.id);
    } catch (error) {
      log.warn({ err: error, cluster: cluster.id }, 'a rollback failed and will be retried');
      await pause(retryMs(retries), signal);
    }
  }
}

async function restoreUsers(
  { id, users }: RunningCluster,
  { head }: OpenedBackup,
  { store, secrets }: RollbackOptions,
): Promise<void> {
  await users.restoreUsers(head.users, [], async (part) => void (await store.commit(part)));
  if (head.adminPassword) await secrets.replacePassword(id, USERS.admin, head.adminPassword);
}

async function restoreKeys(
  cluster: RunningCluster,
  { keys }: OpenedBackup,
  { store }: RollbackOptions,
): Promise<void> {
  const { ledger } = cluster;
  const earlier = new Map(
    [...keys].map(([id, key]) => [id, { ...key, revision: key.entry.revision }]),
  );
  using restore = new KeyRestore(cluster, earlier);
  await ledger.refresh();
  const live = [...ledger.all()].filter(([, { state }]) => state === 'live');
  const present = new Map(live.map(([id, entry]) => [id, { entry }]));
  const { added, deleted } = restore.differences(present);
  await restore.prepare(deleted);
  for (const id of [...added, ...deleted]) {
    await store.commit(restore.part(id));
    restore.committed(id);
  }
  await restore.revertRecords(present);
  // the HSMs must have dropped the lost keys before the cluster shows as active
  await ledger.refresh();
  await cluster.check(true);
}
