// Decides what one run of a drill has shown (docs/guides/drill-your-program.md).
import type { FailureName, PlannedFailure } from '../../protocol/keyspan/drill/drill.js';
import { allowsStop, nameStoppingError } from '../../protocol/keyspan/drill/drill-errors.js';
import type { FailedAttempt } from '../../protocol/keyspan/drill/drill-tests.js';
import { countSuccesses } from './comparison.js';
import type { Damage } from './judge/damage.js';
import type { RefusedFallback } from './judge/fallback.js';
import type { DrillPlan } from './plan.js';
import type { ObservedRun } from './observed-run.js';
import type { Probes } from './probes/probing.js';
import { judgeRecovery, type Recovery } from './recovery.js';
import { hasIgnoredList, hasOnlyOnePage } from './judge/unread-pages.js';

export interface Verdict {
  readonly result: 'passed' | 'failed' | 'hung' | 'not reached' | 'inconclusive';
  /** absent if no call failed, or if the run shows nothing about recovery */
  readonly recovery?: Recovery | undefined;
  /** what the reader needs to know to understand the result */
  readonly reason?: string | undefined;
  /** set if it has passed with an exit code other than 0, because it has shown the error */
  readonly stoppedCleanly?: true | undefined;
  /** the rule by which it has failed, unless its exit code or its missing work says that */
  readonly violation?:
    | Damage['violation']
    | 'hidden error'
    | 'refused fallback'
    | 'unread state'
    | undefined;
  /** names what `reason` or a row's advice says in words. Saved reports do not have it */
  readonly symptom?: 'server exits' | 'fails after recovering' | undefined;
}

interface Demands extends Pick<DrillPlan, 'strict' | 'mustRecover'> {
  readonly isUnfinished: boolean;
  readonly recovery: Recovery | undefined;
  readonly damage?: Damage | undefined;
  readonly fallback?: RefusedFallback | undefined;
  /** if set, the run counts as one that has not exited with 0 */
  readonly failedAttempt?: FailedAttempt | undefined;
  /** whether the command's output shows the injected error */
  readonly showsError?: boolean;
  /** whether its test runner may have left the error out */
  readonly isTerse?: boolean;
  /** whether requests at the failure's place fail in the normal run too */
  readonly expectsErrors?: boolean;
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

const NEVER_LOOKED = 'The command never read the final state, so it could not notice the failure.';
const RUNNER_RETRIED =
  'The test that got the failure has failed, but the test runner exited with 0, as it does after ' +
  'a retry. In production, no runner repeats the work.';
const UNSEEN_FAILURE =
  'The test that got the failure has failed, but the test runner exited with 0, and its kit ' +
  "cannot see the test's error. Turn the runner's retries off for a drill.";
const EXPECTED_ERROR =
  'Such requests fail in the normal run too, so a test may only have expected another error. Let ' +
  'the command print the error that it gets.';
const TERSE_TEST =
  'A test failed without showing the error. The program may have hidden it, or the test may not ' +
  'print it. Let the test check and print the error first, and run pytest without --tb=no.';

export function findVerdict(failure: PlannedFailure, run: ObservedRun, demands: Demands): Verdict {
  const { name, ms = 0 } = failure;
  const { fired } = run;
  if (!fired) return { result: 'not reached' };
  // a request that is refused anyway, or that has nothing to do, begins no slow operation
  if (allowsStop(name) && fired.error !== nameStoppingError(name, fired.call))
    return { result: 'not reached' };
  if (run.unansweredRequest === 'overdue') {
    const reason = `It was still waiting after ${ms / 1_000} s, so Keyspan closed the connection.`;
    return { result: 'hung', reason };
  }
  if (name === 'short-pages' && run.hitSites?.every(({ call }) => hasOnlyOnePage(call)))
    return { result: 'passed' };
  if (hasIgnoredList(run.unreadPages) && !run.isHung) return { result: 'failed' };
  if (demands.damage && !run.isHung) return { result: 'failed', ...demands.damage };
  // no program can complete a request that is refused
  const strict = demands.strict && !allowsStop(name);
  if (run.probes) return judgeProbes(run, run.probes, { ...demands, strict });
  if (name === 'kms-away') return judgeOutage(failure, run, demands);
  if (allowsStop(name) && !demands.mustRecover) return judgeStop(failure, run, demands);
  return judgeExit(failure, run, { ...demands, strict });
}

/** A program may handle such a failure, or stop and say why. */
function judgeStop({ name }: PlannedFailure, run: ObservedRun, demands: Demands): Verdict {
  if (run.isHung) return { result: 'hung' };
  const { failedAttempt } = demands;
  if (run.code === 0 && !failedAttempt) {
    if (!demands.isUnfinished) return { result: 'passed' };
    if (name === 'request-refused' || run.hasReadState) return { result: 'failed' };
    return { result: 'failed', violation: 'unread state', reason: NEVER_LOOKED };
  }
  if (demands.fallback?.isBroken)
    return { result: 'failed', violation: 'refused fallback', reason: demands.fallback.reason };
  if (failedAttempt && failedAttempt.failure === undefined)
    return { result: 'inconclusive', reason: UNSEEN_FAILURE };
  if (demands.showsError) return { result: 'passed', stoppedCleanly: true };
  if (demands.expectsErrors) return { result: 'inconclusive', reason: EXPECTED_ERROR };
  if (demands.isTerse) return { result: 'inconclusive', reason: TERSE_TEST };
  return { result: 'failed', violation: 'hidden error' };
}

function judgeExit(failure: PlannedFailure, run: ObservedRun, demands: Demands): Verdict {
  const { recovery, isUnfinished, mustRecover } = demands;
  // the calls of the next attempt would look like a recovery
  if (demands.failedAttempt && !run.isHung) return { result: 'failed', reason: RUNNER_RETRIED };
  if (run.unansweredRequest === 'waiting' && run.code === 0) {
    return { result: 'inconclusive', reason: STILL_WAITING };
  }
  if (run.isHung) return { result: 'hung', recovery };
  if (run.code !== 0) return { result: 'failed', recovery };
  if (mustRecover) return judgeServer(failure, run, demands);
  if (isUnfinished) return { result: 'failed', recovery };
  // it has done all its work, so it had no need to repeat a read
  return { result: 'passed', recovery: hasNotRecovered(recovery) ? undefined : recovery };
}

/** Judges a server by its calls. It may lose the requests that the failure hits. */
function judgeServer(failure: PlannedFailure, run: ObservedRun, demands: Demands): Verdict {
  const { recovery, strict, isUnfinished } = demands;
  if (!hasNotRecovered(recovery))
    return { result: strict && isUnfinished ? 'failed' : 'passed', recovery };
  // kms-hangs holds only one request, so a program can recover before that failure has ended
  const hadNoTime = failure.name !== 'kms-hangs' && hasEndedEarly(failure, run);
  return { result: 'failed', recovery, reason: hadNoTime ? ENDED_EARLY : undefined };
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

/** With probes or `kms-away`, the exit code means nothing. */
export const claimsSuccess = (name: FailureName, { code, probes }: ObservedRun): boolean =>
  code === 0 && !probes && name !== 'kms-away';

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
  const made = countSuccesses(run.completed, call);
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
