import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { count } from '../analysis/record-text.js';
import { CAUSES } from './advice/causes.js';
import { describeExchange, type ReportedExchange } from './exchange.js';
import { ALL_ROUTES } from './kms-calls.js';
import type { Load } from './load.js';
import type { Advice, Problem } from './outcomes.js';
import type { Probe } from './probe.js';
import { findSlowRequest } from './timing/late-requests.js';
import { isOverloaded, type Tally } from './timing/tally.js';
import { hideSecrets } from '../../protocol/xks/secrets.js';

/** How a proxy kept up with a load. Times in milliseconds. Only a failure has advice. */
export interface LatencyReport extends Load, Partial<Advice> {
  /** 0 if it was not measured */
  readonly requests: number;
  /** requests that got an error, or no response in time */
  readonly failed: number;
  /** those of them that were only late */
  readonly late: number;
  /** A proxy may throttle, so these have not failed. */
  readonly throttled: number;
  /** requests that are left out of the other numbers, because the check itself was stalled */
  readonly dropped: number;
  readonly median: number;
  readonly p99: number;
  readonly max: number;
  /** whether at least 99% of the requests were answered within the time that KMS allows */
  readonly passed: boolean;
  /** why it failed. Absent if it passed, or was not tested */
  readonly reason?: string | undefined;
  /** a request that shows the failure */
  readonly exchange?: ReportedExchange | undefined;
}

const findPercentile = (times: readonly number[], share: number): number =>
  Math.round((times.toSorted((a, b) => a - b)[Math.ceil(times.length * share) - 1] ?? 0) * 10) / 10;

/** The load has no health checks and no new keys, but KMS allows those no more time. */
function findSlowness({ unanswered, answers }: Probe): Problem | undefined {
  const [first] = unanswered;
  if (first) {
    const requests = count(unanswered.length, 'request');
    const reason = `${requests} timed out, the first was ${first.reason}`;
    return { ...first, reason };
  }
  for (const operation of ALL_ROUTES) {
    const own = answers.filter(
      (answer) => answer.operation === operation && answer.status === 200 && !answer.isDisturbed,
    );
    const median = findPercentile(
      own.map(({ ms }) => ms),
      0.5,
    );
    if (median <= XKS_BOUNDS.answer_ms) continue;
    const reason = `half of the answers to ${operation} took ${median} ms or more`;
    const exchange = own.find(({ ms }) => ms > XKS_BOUNDS.answer_ms)?.exchange;
    return { reason, advice: CAUSES.slow, exchange };
  }
  return undefined;
}

function describeOverload({ late, errors, firstError, isMachineBusy }: Tally): Problem {
  if (isMachineBusy) {
    const reason = `${count(late, 'answer')} came late while this machine kept stalling the check`;
    return { reason, advice: CAUSES.busyMachine, exchange: undefined };
  }
  const reasons: string[] = [];
  if (late > 0)
    reasons.push(`${count(late, 'answer')} came late, which a busy machine can cause too`);
  if (firstError)
    reasons.push(`${count(errors, 'request')} failed, the first because ${firstError.reason}`);
  return { advice: CAUSES.slow, exchange: undefined, ...firstError, reason: reasons.join('; ') };
}

async function findProblem(proxy: Probe, tally: Tally): Promise<Problem | undefined> {
  const problem =
    findSlowness(proxy) ?? (isOverloaded(tally) ? describeOverload(tally) : undefined);
  return problem ?? (tally.times.length > 0 ? await findSlowRequest(proxy) : undefined);
}

export async function reportLatency(
  proxy: Probe,
  load: Load,
  tally: Tally,
): Promise<LatencyReport> {
  const { times, throttled, late, errors, dropped } = tally;
  const failed = errors + late;
  const problem = await findProblem(proxy, tally);
  const [median = 0, p99 = 0, max = 0] = [0.5, 0.99, 1].map((share) =>
    findPercentile(times, share),
  );
  const counts = { requests: times.length + throttled, failed, late, throttled, dropped };
  const measured = { ...load, ...counts, median, p99, max };
  if (!problem) return { ...measured, passed: times.length > 0 };
  const reason = hideSecrets(problem.reason, proxy.plan);
  const exchange = problem.exchange && describeExchange(problem.exchange, proxy.plan);
  return { ...measured, passed: false, reason, exchange, ...problem.advice };
}
