import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import type { ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { backoff } from '../../core/tasks/backoff.js';
import { findObstacle } from '../backups/backup-rules.js';
import { isActivated } from '../records/cluster-states.js';
import type { RunningCluster } from '../running-cluster.js';
import { isFailing } from '../startup/readiness.js';
import { foreseeDoubt } from './backup-omissions.js';

interface Failure {
  /** how many backups in a row have failed */
  readonly count: number;
  readonly retryAt: Deadline;
  /** undefined if an HSM that may have keys was down, which is known without a backup */
  readonly reason: string | undefined;
}

const retryMs = backoff({
  firstMs: LIMITS.backup_retry_first_ms,
  maxMs: LIMITS.backup_retry_max_ms,
});

/** Knows why a cluster gets no automatic backups, and when to try again. */
export class BackupFailures {
  readonly #failures = new Map<ClusterId, Failure>();

  /** @param wasForeseen whether `foreseeDoubt` knew the reason when the backup was refused */
  note(cluster: RunningCluster, error: unknown, { wasForeseen = false } = {}): void {
    const count = this.#failures.get(cluster.id)?.count ?? 0;
    const message = isKeyspanError(error) ? error.message : 'See `keyspan logs`.';
    const isKnown = wasForeseen || foreseeDoubt(cluster) !== undefined;
    const reason = isKnown ? undefined : `the last one failed. ${message}`;
    this.#failures.set(cluster.id, {
      count: count + 1,
      retryAt: deadlineIn(retryMs(count)),
      reason,
    });
  }

  clear({ id }: RunningCluster): void {
    this.#failures.delete(id);
  }

  /** The back-off ends early once the missing keys are back, or have been given up. */
  mayRetry(cluster: RunningCluster): boolean {
    const failure = this.#failures.get(cluster.id);
    if (!failure || hasPassed(failure.retryAt)) return true;
    return failure.reason === undefined && !foreseeDoubt(cluster);
  }

  /** Says why a cluster's backups have stopped, if they have. One without HSMs needs none. */
  explain(cluster: RunningCluster): string | undefined {
    const { id, record, members, isServing } = cluster;
    if (!isActivated(record) || members.length === 0) return undefined;
    const isStarting = members.some((member) => member.supervisor.isExpected && !isFailing(member));
    if (!isServing && isStarting) return undefined;
    const reason = findObstacle(cluster) ?? foreseeDoubt(cluster) ?? this.#failures.get(id)?.reason;
    return reason?.replace(/\.?$/, '.');
  }
}
