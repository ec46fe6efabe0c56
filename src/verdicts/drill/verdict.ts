// Decides what one run of a drill has shown (docs/guides/drill-your-program.md).
import type { PlannedFailure } from '../../protocol/keyspan/drill.js';
import { countSuccesses } from './comparison.js';
import type { DrillPlan } from './plan.js';
import type { ObservedRun } from './observed-run.js';
import type { Probes } from './probes/probing.js';
import { judgeRecovery, type Recovery } from './recovery.js';
import { hasIgnoredList, hasOnlyOnePage } from './unread-pages.js';

export interface Verdict {
  readonly result: 'passed' | 'failed' | 'hung' | 'not reached' | 'inconclusive';
  /** absent if no call failed, or if the run shows nothing about recovery */
  readonly recovery?: Recovery | undefined;
  /** what the reader needs to know to understand the result */
  readonly reason?: string | undefined;
  /** names what `reason` or a row's advice says in words. Saved reports do not have it */
  readonly symptom?: 'server exits' | 'fails after recovering' | undefined;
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
  'Other calls succeeded afterwards, but the program did not repeat the kind that had failed. ' +
  'Let the command use that operation again after the outage.';
const NOT_REPEATED =
  'The last probes passed, but the operation that failed has not succeeded again in that ' +
  'process. ' +
  'A cache may have answered them, or another worker. Make the cache expire sooner, run one ' +
  'worker, or raise --recover-within. If the row stays, the server has stopped making that call.';
const STILL_WAITING =
  'The command ended while the program may still have been waiting for the answer. ' +
  'Let it send requests for longer than the time limit of that program.';

export function findVerdict(failure: PlannedFailure, run: ObservedRun, demands: Demands): Verdict {
  const { name, ms = 0 } = failure;
  if (!run.fired) return { result: 'not reached' };
  if (run.unansweredRequest === 'overdue') {
    const reason = `It was still waiting after ${ms / 1_000} s, so Keyspan closed the connection.`;
    return { result: 'hung', reason };
  }
  if (name === 'short-pages' && hasOnlyOnePage(failure.call)) return { result: 'passed' };
  if (hasIgnoredList(run.unreadPages) && !run.isHung) return { result: 'failed' };
  if (run.probes) return judgeProbes(run, run.probes, demands);
  if (name === 'kms-away') return judgeOutage(failure, run, demands);
  return judgeExit(failure, run, demands);
}

function judgeExit(failure: PlannedFailure, run: ObservedRun, demands: Demands): Verdict {
  const { recovery, strict, isUnfinished, mustRecover } = demands;
  if (run.unansweredRequest === 'waiting' && run.code === 0) {
    return { result: 'inconclusive', reason: STILL_WAITING };
  }
  if (run.isHung) return { result: 'hung', recovery };
  if (run.code !== 0) return { result: 'failed', recovery };

  const result = strict && isUnfinished ? 'failed' : 'passed';
  if (!hasNotRecovered(recovery)) return { result, recovery };
  // kms-hangs holds only one request, so a program can recover before that failure has ended
  const hadNoTime = failure.name !== 'kms-hangs' && hasEndedEarly(failure, run);
  const reason = hadNoTime ? ENDED_EARLY : undefined;
  return { result: mustRecover ? 'failed' : result, recovery, reason };
}

function judgeProbes(run: ObservedRun, { ending, failed }: Probes, { strict }: Demands): Verdict {
  if (ending === 'server exited') {
    return { result: 'failed', symptom: 'server exits', reason: SERVER_EXITED };
  }
  const isTooLossy = strict && failed > 0;
  if (ending === 'not repeated') {
    return { result: isTooLossy ? 'failed' : 'inconclusive', reason: NOT_REPEATED };
  }
  const recovered = ending === 'passed';
  const recovery = { recovered, failedCalls: run.aftermath?.failedCalls ?? 0 };
  return { result: recovered && !isTooLossy ? 'passed' : 'failed', recovery };
}

/** Whether the program had something to recover from, and did not. */
export const hasNotRecovered = (recovery: Recovery | undefined): boolean =>
  recovery !== undefined && !recovery.recovered;

/** @returns undefined if the program had nothing to recover from */
export function findRecovery(
  { name, ms: outageMs }: PlannedFailure,
  run: ObservedRun,
  normal: ObservedRun,
): Recovery | undefined {
  const { fired, aftermath: after } = run;
  if (!fired || !after || name === 'short-pages') return undefined;
  if (fired.error === undefined) {
    // the call has failed over, but other calls may then miss their session keys
    if (after.errors.length === 0) return undefined;
    return keepIfTroubled(judgeRecovery(run, normal, { outageMs, isDone: true }));
  }
  const isDone = name === 'response-lost' && hasNoChangeLeft(fired.call, run, normal);
  const recovery = judgeRecovery(run, normal, { outageMs, isDone });
  return isDone && !after.worksIn ? keepIfTroubled(recovery) : recovery;
}

/**
 * A change whose response was lost has been made, so it counts. A program that has made 19 other
 * keys of the normal run's 20 needs no more, but one that has made 4 must go on creating keys.
 */
function hasNoChangeLeft(call: string, run: ObservedRun, normal: ObservedRun): boolean {
  const made = countSuccesses(run.completed, call) + 1;
  return run.hasContinued && made >= countSuccesses(normal.completed, call);
}

/** A program that had nothing to repeat is not said to have recovered. */
function keepIfTroubled(recovery: Recovery | undefined): Recovery | undefined {
  return hasNotRecovered(recovery) || recovery?.lastingError ? recovery : undefined;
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
  if (mustRecover || recovery?.shortfall) return { result: 'failed', recovery };
  const usesKms = later.some(({ call, error }) => call.startsWith('kms:') && !error);
  if (usesKms) return { result: 'inconclusive', reason: OTHER_CALLS };
  return { result: 'failed', recovery };
}

const hasEndedEarly = (
  { ms }: PlannedFailure,
  { firedAtMs = 0, endedAtMs }: ObservedRun,
): boolean => ms !== undefined && endedAtMs - firedAtMs < ms * RECOVERY_FACTOR;
