// Decides what one run of a drill has shown (docs/guides/drill-your-program.md).
import type { PlannedFailure } from '../../protocol/keyspan/drill.js';
import type { DrillPlan } from './plan.js';
import type { ObservedRun } from './observed-run.js';
import type { Probes } from './probing.js';
import { judgeRecovery, type Recovery } from './recovery.js';

export interface Verdict {
  readonly result: 'passed' | 'failed' | 'hung' | 'not reached' | 'inconclusive';
  /** absent if no call failed, or if the run shows nothing about recovery */
  readonly recovery?: Recovery | undefined;
  /** what the reader needs to know to understand the result */
  readonly reason?: string | undefined;
}

interface Demands extends Pick<DrillPlan, 'strict' | 'mustRecover'> {
  readonly isUnfinished: boolean;
  readonly recovery: Recovery | undefined;
}

/** A command that ends just after an outage has had no chance to try again. */
const RECOVERY_FACTOR = 1.1;

export const SERVER_EXITED = 'The server exited.';
const ENDED_EARLY =
  'The command ended before the program had time to recover. Let it send requests for longer.';
const OTHER_CALLS =
  'Other calls succeeded afterwards, but the program did not repeat the kind that had failed.';
const STILL_WAITING =
  'The command ended while the program may still have been waiting for the answer. ' +
  'Let it send requests for longer than the time limit of that program.';

export function findVerdict(failure: PlannedFailure, run: ObservedRun, demands: Demands): Verdict {
  const { name, ms = 0 } = failure;
  if (!run.fired) return { result: 'not reached' };
  if (run.probes && run.unansweredRequest !== 'overdue')
    return judgeProbes(run, run.probes, demands);
  if (name === 'kms-away') return judgeOutage(failure, run, demands);
  if (run.unansweredRequest === 'overdue') {
    const reason = `It was still waiting after ${ms / 1_000} s, so Keyspan closed the connection.`;
    return { result: 'hung', reason };
  }
  if (run.unansweredRequest === 'waiting' && run.code === 0)
    return { result: 'inconclusive', reason: STILL_WAITING };
  const { recovery } = demands;
  if (run.isHung) return { result: 'hung', recovery };
  const isBroken = recovery?.recovered === false;
  const isRefused = (demands.strict && demands.isUnfinished) || (demands.mustRecover && isBroken);
  const isEarly = isBroken && run.code === 0 && name !== 'kms-hangs' && hasEndedEarly(failure, run);
  const result = run.code === 0 && !isRefused ? 'passed' : 'failed';
  return { result, recovery, reason: isEarly ? ENDED_EARLY : undefined };
}

function judgeProbes(run: ObservedRun, { ending, failed }: Probes, { strict }: Demands): Verdict {
  if (ending === 'server exited') return { result: 'failed', reason: SERVER_EXITED };
  const recovered = ending === 'passed';
  const recovery = { recovered, failedCalls: run.aftermath?.failedCalls ?? 0 };
  return { result: recovered && !(strict && failed > 0) ? 'passed' : 'failed', recovery };
}

/** @returns undefined if the program had nothing to recover from */
export function findRecovery(
  { name, ms: outageMs }: PlannedFailure,
  run: ObservedRun,
  normal: ObservedRun,
): Recovery | undefined {
  const { fired, aftermath, hasContinued } = run;
  // a call that fails over succeeds, but others may then miss their session keys
  const hasFailed = fired?.error !== undefined;
  if (!hasFailed && !aftermath?.errors.length) return undefined;
  const isDone = !hasFailed || (name === 'response-lost' && hasContinued);
  const recovery = judgeRecovery(run, normal, { outageMs, isDone });
  const isIdle = !hasFailed || (isDone && !aftermath?.worksIn);
  return isIdle && recovery?.recovered && !recovery.lastingError ? undefined : recovery;
}

/** Requests must fail while KMS is away, so the exit code does not count. */
function judgeOutage(
  failure: PlannedFailure,
  run: ObservedRun,
  { mustRecover, recovery }: Demands,
): Verdict {
  const { isHung, later } = run;
  if (recovery?.recovered) return { result: isHung ? 'hung' : 'passed', recovery };
  if (hasEndedEarly(failure, run)) return { result: 'inconclusive', reason: ENDED_EARLY };
  if (isHung) return { result: 'hung', recovery };
  const usesKms = later.some(({ call, error }) => call.startsWith('kms:') && !error);
  if (usesKms && !mustRecover && !recovery?.shortfall)
    return { result: 'inconclusive', reason: OTHER_CALLS };
  return { result: 'failed', recovery };
}

const hasEndedEarly = (
  { ms }: PlannedFailure,
  { firedAtMs = 0, endedAtMs }: ObservedRun,
): boolean => ms !== undefined && endedAtMs - firedAtMs < ms * RECOVERY_FACTOR;
