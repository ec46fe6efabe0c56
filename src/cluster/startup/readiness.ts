import { deadlineIn, hasPassed } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { timedOut } from '../../core/errors/timeout.js';
import { LIMITS } from '../../core/limits.js';
import { type Condition } from '../../core/tasks/condition.js';
import type { ClusterRecord } from '../records/cluster.js';
import { type Member, formatReasons } from '../records/member.js';

/** How many times longer startup waits when too few HSMs are active to create keys. */
const TOO_FEW_HSMS_WAIT_FACTOR = 3;

/** After this many consecutive failures, startup no longer waits for an HSM. */
const HOPELESS_FAILURES = 3;

export const isFailing = ({ supervisor }: Member): boolean =>
  supervisor.failures >= HOPELESS_FAILURES;

export interface ReadyOptions {
  readonly timeoutMs: number;
  readonly settleMs: number;
  readonly signal: AbortSignal;
}

/** Whether an HSM is alive and merely slow. Copying keys is not waited for, as they may be many. */
const isOnItsWay = ({ supervisor: { state, failures, pid }, copied }: Member): boolean =>
  (state === 'STARTING' || state === 'JOINING') && pid !== undefined && failures + copied === 0;

/**
 * Waits until every HSM that should be running is active, or for at most `settleMs` once enough
 * are and no other is on its way. HSMs that hang or fail repeatedly are not waited for. It returns
 * even if too few are active to create keys, because existing keys are still usable.
 * @throws KeyspanError KeyspanDeadlineExceeded if no HSM is active by the deadline;
 * KeyspanRefused if all fail repeatedly or `signal` is aborted
 */
export async function waitUntilReady(
  cluster: { readonly members: readonly Member[]; readonly record: ClusterRecord },
  progress: Condition,
  options: ReadyOptions,
): Promise<void> {
  const { timeoutMs, settleMs, signal } = options;
  const deadline = deadlineIn(timeoutMs);
  let settled = Infinity;
  for (;;) {
    const wanted = cluster.members.filter(({ supervisor }) => supervisor.intent === 'run');
    const active = wanted.filter((member) => member.channel).length;
    if (active === wanted.length) return;
    const hasTooFew = active < cluster.record.availability;
    // a cluster that has no key yet must generate one, which requires enough HSMs
    if (active > 0 && !(hasTooFew && cluster.record.clusterKey === null)) {
      const isGivenUp = (member: Member): boolean =>
        isFailing(member) || member.supervisor.state === 'HUNG';
      if (wanted.every((member) => member.channel ?? isGivenUp(member))) return;
      const waitMs = hasTooFew ? TOO_FEW_HSMS_WAIT_FACTOR * settleMs : settleMs;
      settled = Math.min(settled, deadlineIn(waitMs));
      if (hasPassed(wanted.some(isOnItsWay) ? deadline : settled)) return;
    }
    if (wanted.every(isFailing)) {
      const message = `No HSM could be brought into service. ${formatReasons(wanted)}`;
      throw new KeyspanError('KeyspanRefused', message, withKind('no-hsm-started'));
    }
    if (hasPassed(deadline)) {
      const what = 'the HSMs did not come up (startTimeoutSeconds)';
      throw timedOut('KeyspanDeadlineExceeded', { what, limitMs: timeoutMs });
    }
    await progress.wait(LIMITS.hsm_recheck_ms);
    if (signal.aborted) throw new KeyspanError('KeyspanRefused', 'The start was cancelled.');
  }
}
