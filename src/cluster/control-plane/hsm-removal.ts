import { deadlineIn, hasPassed, pause } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { BackupId, HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import type { Store } from '../../store/store.js';
import type { BackupJobs } from './backup-jobs.js';
import { planRemoval } from '../repair/removal-plan.js';
import { findPendingRollback } from '../records/cluster-states.js';
import type { ClusterRecord } from '../records/cluster.js';
import { unfounded } from '../records/new-cluster.js';
import type { RunningCluster } from '../running-cluster.js';

/** the longest single sleep, because the simulated clock can be moved */
const POLL_MS = 500;

interface RemovalOptions {
  readonly jobs: Pick<BackupJobs, 'takeComplete'>;
  readonly store: Store;
  /** see `SimulatedTime` */
  readonly steady: () => number;
  readonly log: Logger;
  /** aborted when the daemon stops; the next daemon resumes the removal */
  readonly signal: AbortSignal;
}

/** Removes an HSM whose deletion is scheduled, once it is due. If that fails, the HSM stays. */
export async function removeHsmWhenDue(
  cluster: RunningCluster,
  id: HsmId,
  options: RemovalOptions,
): Promise<void> {
  const { steady, signal, log } = options;
  const leaving = cluster.member(id);
  // `--require-waits` can bring the time forward
  const remainingMs = (): number => (leaving.record.leaveMs ?? 0) - steady();
  for (let leftMs = remainingMs(); leftMs > 0 && !signal.aborted; leftMs = remainingMs()) {
    await pause(Math.min(leftMs, POLL_MS), signal);
  }
  const deadline = deadlineIn(LIMITS.hsm_step_timeout_ms);
  while (!signal.aborted) {
    try {
      return await removeNow(cluster, id, options);
    } catch (error) {
      if (!cluster.members.some((member) => member.id === id)) return;
      await noteRefusal(cluster, id, error).catch((err: unknown) => {
        log.warn({ err, hsm: id }, 'the reason why an HSM stays could not be stored');
      });
      // retry until the deadline, because other HSMs may be restarting or still missing keys
      if (hasPassed(deadline)) {
        log.warn({ err: error, hsm: id }, 'an HSM could not be deleted and remains in the cluster');
        return await cancelRemoval(cluster, id);
      }
      await pause(POLL_MS, signal);
    }
  }
}

async function removeNow(
  cluster: RunningCluster,
  id: HsmId,
  options: RemovalOptions,
): Promise<void> {
  const { membership, members, record } = cluster;
  const leaving = cluster.member(id).record;
  const plan = planRemoval({ cluster: record, leaving, hsmCount: members.length });
  switch (plan.keysKeptBy) {
    case 'nothing':
      return await removeFirst(cluster, id, options.store);
    case 'other-hsms':
      return await membership.remove(id);
    case 'source-backup':
      return await membership.retire(id, async () => plan.backup);
    case 'complete-backup':
      return await membership.retire(id, () => takeLastBackup(cluster, options));
  }
}

async function takeLastBackup(
  cluster: RunningCluster,
  { jobs }: RemovalOptions,
): Promise<BackupId> {
  // a rollback cannot finish without an HSM, and no HSM can be added until it has
  if (findPendingRollback(cluster.record)) {
    throw new KeyspanError('KeyspanRefused', 'The cluster is being rolled back.');
  }
  return await jobs.takeComplete(cluster);
}

/** Stores the reason for the HSM's StateMessage. */
async function noteRefusal(cluster: RunningCluster, id: HsmId, error: unknown): Promise<void> {
  const why = isKeyspanError(error, 'KeyspanRefused') ? error.message : 'See keyspan logs.';
  const removalRefusal = why.slice(0, LIMITS.hsm_state_message_max_chars);
  const member = cluster.member(id);
  if (member.record.removalRefusal === removalRefusal) return;
  member.record = await cluster.clusterRecords.changeHsm(id, (hsm) => ({ ...hsm, removalRefusal }));
}

async function cancelRemoval(cluster: RunningCluster, id: HsmId): Promise<void> {
  const member = cluster.member(id);
  member.record = await cluster.clusterRecords.changeHsm(id, (hsm) => ({ ...hsm, leaveMs: null }));
}

/**
 * Removes the first HSM of an unactivated cluster. The cluster's key goes with it, so the cluster
 * must be claimed again.
 */
async function removeFirst(cluster: RunningCluster, id: HsmId, store: Store): Promise<void> {
  const { clusterKey } = cluster.record;
  const reset = (record: ClusterRecord): ClusterRecord => ({
    ...record,
    state: 'UNINITIALIZED',
    dueMs: null,
    ...unfounded(),
  });
  await cluster.membership.removeLast(id, reset);
  if (clusterKey === null || cluster.record.clusterKey === clusterKey) return;
  await store.commit(cluster.ledger.tombstone(clusterKey));
}
