// The three rules by which a program has not recovered (docs/reference/verdicts.md). Pure.
// Calls do not show whether a request was answered, so the rules have thresholds.
import { sumCounts } from '../../core/counts.js';
import { LOST_SESSION, nameInit } from '../../protocol/keyspan/drill/call-kinds.js';
import type { ErrorSeries } from '../../protocol/keyspan/drill/drill.js';
import {
  compareRuns,
  type Circumstances,
  type ComparedRun,
  type Comparison,
  type Shortfall,
} from './comparison.js';

export interface Recovery {
  readonly recovered: boolean;
  /** the calls that failed until the operation worked again, and later ones in lost sessions */
  readonly failedCalls: number;
  /** set if the process exited, and another with the same name succeeded */
  readonly restarted?: true | undefined;
  /** set if other sessions work, but the program keeps returning to one that it has lost */
  readonly keepsDeadSession?: true | undefined;
  /** an error that the normal run did not have, and that went on until the end */
  readonly lastingError?: Pick<ErrorSeries, 'call' | 'error' | 'count'> | undefined;
  /** the operation that fell furthest behind, if that is why the program has not recovered */
  readonly shortfall?: Shortfall | undefined;
}

/** What the report says about a rule that a run has broken. */
type Violation = Pick<Recovery, 'shortfall'>;

/** A program keeps up if it loses no more than one operation in so many repeated errors. */
const REPETITIONS_PER_LOSS_MIN = 20;
/** The shares of the operations that may be missing without an error. */
const SKIPPED_SHARE_MAX = { always: 3 / 4, ofMany: 1 / 3 };
/** Fewer missing operations may all belong to the one request that the failure hit. */
const MANY_SKIPPED_MIN = 20;

/** @returns undefined if no failure was injected */
export function judgeRecovery(
  run: ComparedRun,
  normal: ComparedRun,
  circumstances: Circumstances = {},
): Recovery | undefined {
  const comparison = compareRuns(run, normal, circumstances);
  if (!comparison) return undefined;
  const violation =
    neverSucceedsAgain(comparison) ??
    losesOperationsToLastingError(comparison) ??
    turnsRequestsAway(comparison);
  return {
    recovered: violation === undefined,
    failedCalls: comparison.failedCalls,
    ...(comparison.wasRestarted && { restarted: true }),
    ...describeLastingErrors(comparison),
    ...violation,
  };
}

/**
 * Rule 1. The 10th of 40 signatures fails, and no later one succeeds. Or signing fails over, but
 * encrypting then gets a new error, and stops at 10 of the normal run's 40.
 */
function neverSucceedsAgain(comparison: Comparison): Violation | undefined {
  const { isStillFailing, stalled, lastingErrors, largestShortfall } = comparison;
  if (isStillFailing) return {};
  if (!stalled) return undefined;
  return { shortfall: lastingErrors.length > 0 ? largestShortfall : stalled };
}

/**
 * Rule 2. A pool returns to its dead session 40 times. If 40 signatures are missing, each error has
 * cost a request. If only 2 are missing, the server has repeated them in another session.
 */
function losesOperationsToLastingError(comparison: Comparison): Violation | undefined {
  const { lastingErrors, missing, largestShortfall } = comparison;
  if (lastingErrors.length === 0) return undefined;
  const repetitions = Math.max(...lastingErrors.map((series) => series.relapses));
  // the request that the failure hit may have had several operations
  const tolerated = Math.max(countExplained(comparison), repetitions / REPETITIONS_PER_LOSS_MIN);
  if (missing <= tolerated && missing < repetitions) return undefined;
  return { shortfall: largestShortfall };
}

/**
 * Rule 3. After the failure, 60 signatures were due and 30 were made. Errors explain only one of
 * the missing ones, so the program has refused 29 requests without a call. That is over a third.
 */
function turnsRequestsAway(comparison: Comparison): Violation | undefined {
  const { hadOutage, finalPace, wasReplaced, largestShortfall: shortfall } = comparison;
  // a program may refuse requests for a while, if it is back to normal at the end
  if (finalPace === 'usual') return undefined;
  // an outage explains any number of refused requests, unless the program never works again
  if (hadOutage && finalPace !== 'stopped') return undefined;
  const { count, share } = measureSkipped(comparison);
  if (share > SKIPPED_SHARE_MAX.always) return { shortfall };
  // requests are also lost while a new process starts
  if (wasReplaced) return undefined;
  if (count >= MANY_SKIPPED_MIN && share > SKIPPED_SHARE_MAX.ofMany) return { shortfall };
  return undefined;
}

/** The missing operations that no error explains, and their share of all that were due. */
function measureSkipped(comparison: Comparison): { count: number; share: number } {
  const { lastingErrors, missing, successes } = comparison;
  // rule 2 has judged these operations
  if (lastingErrors.length > 0) return { count: 0, share: 0 };
  const count = missing - countExplained(comparison);
  return { count, share: count / (successes + missing) };
}

/** How many operations may have been lost to errors, apart from the repetitions of lasting ones. */
function countExplained({ newErrors, lastingErrors }: Comparison): number {
  // one lost request may have had errors in several kinds of calls
  const byKind = sumCounts(
    newErrors.map((series) => ({
      [nameInit(series.call)]: lastingErrors.includes(series) ? series.unavoidable : series.count,
    })),
  );
  // the first call that the failure hit is not among the errors
  return 1 + Math.max(0, ...Object.values(byKind));
}

function describeLastingErrors({
  isStillFailing,
  lastingErrors,
}: Comparison): Pick<Recovery, 'keepsDeadSession' | 'lastingError'> {
  const [worst] = lastingErrors.toSorted((a, b) => b.relapses - a.relapses);
  if (isStillFailing || !worst) return {};
  const keepsDeadSession = lastingErrors.some(({ error }) => LOST_SESSION.test(error));
  return {
    ...(keepsDeadSession && { keepsDeadSession }),
    lastingError: { call: worst.call, error: worst.error, count: worst.count },
  };
}
