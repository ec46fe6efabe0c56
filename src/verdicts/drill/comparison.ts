// Measures how a run with a failure differs from the normal run. `recovery.ts` judges that. Pure.
import { sum, sumCounts, type Counts } from '../../core/counts.js';
import {
  isOperation,
  LOST_SESSION,
  nameInit,
  nameOperation,
} from '../../protocol/keyspan/drill/call-kinds.js';
import type {
  CallsAfterFailure,
  DrillObservation,
  ErrorSeries,
} from '../../protocol/keyspan/drill/drill.js';
import { measureFinalPace, type FinalPace, type TimedRun } from './final-pace.js';

export type ComparedRun = TimedRun &
  Pick<DrillObservation, 'calls' | 'completed' | 'completedLater' | 'processes'> &
  Pick<DrillObservation, 'fired' | 'aftermath'>;

export interface Circumstances {
  /** how long the failure lasts, if it does. Requests may be refused until then */
  readonly outageMs?: number | undefined;
  /** whether the failed call has had its effect, so that the program need not repeat it */
  readonly isDone?: boolean;
}

/** An operation that succeeded less often than in the normal run. */
export interface Shortfall {
  readonly call: string;
  /** how often it succeeded in this run, and in the normal one */
  readonly succeeded: number;
  readonly of: number;
}

export interface Comparison {
  readonly failedCalls: number;
  /** whether the failed operation had to succeed again, and has not */
  readonly isStillFailing: boolean;
  /** whether the failed operation first succeeded again in a new process */
  readonly wasRestarted: boolean;
  /** whether any process was started in place of the one that got the failure */
  readonly wasReplaced: boolean;
  readonly hadOutage: boolean;
  /** the operations that have succeeded since the failure */
  readonly successes: number;
  readonly largestShortfall: Shortfall | undefined;
  /** the size of the largest shortfall */
  readonly missing: number;
  /** a missing operation that got a new error, and has not succeeded since */
  readonly stalled: Shortfall | undefined;
  /** the errors that the normal run did not have */
  readonly newErrors: readonly ErrorSeries[];
  /** the new errors that went on until the end */
  readonly lastingErrors: readonly ErrorSeries[];
  readonly finalPace: FinalPace;
}

/** An error lasts if it occurs in this last share of the operations. */
const END_SHARE = { always: 1 / 10, afterEqualPauses: 1 / 3 };
/** A pause is nothing new for an error if it is no longer than so many of its average ones. */
const USUAL_PAUSES_MAX = 5;

/** @returns undefined if no failure was injected */
export function compareRuns(
  run: ComparedRun,
  normal: ComparedRun,
  { outageMs, isDone = false }: Circumstances,
): Comparison | undefined {
  const { aftermath: after, fired, completedLater = {} } = run;
  if (!after || !fired) return undefined;

  const worksInLaterInstallation = countSuccesses(completedLater, fired.call) > 0;
  const worksIn = after.worksIn ?? (worksInLaterInstallation ? 'new process' : undefined);
  const wasRestarted = worksIn === 'new process';
  const wasReplaced = wasRestarted || run.processes > normal.processes;

  const shortfalls = listShortfalls(run, normal);
  const [largestShortfall] = shortfalls;
  const missing = largestShortfall ? countMissing(largestShortfall) : 0;
  const laterOperations = countOperations(completedLater);
  const successes = after.successes + sum(Object.values(laterOperations));

  const newErrors = after.errors.filter((series) => isNew(series, normal));
  const lastingErrors = newErrors.filter((series) => {
    // the work of other processes does not show that an error is over, unless one has taken over
    const countsOthers = wasReplaced || series.lastAt > after.successesInItsTime;
    const end = countsOthers ? successes : after.successesInItsTime;
    return lastsUntilEnd(series, { end, missing });
  });
  const stalled = shortfalls
    .filter(({ call }) => !laterOperations[call])
    .find(({ call }) => hasStalled(call, newErrors, after));

  return {
    failedCalls: after.failedCalls,
    isStillFailing: worksIn === undefined && !isDone,
    wasRestarted,
    wasReplaced,
    hadOutage: outageMs !== undefined,
    successes,
    largestShortfall,
    missing,
    stalled,
    newErrors,
    lastingErrors,
    finalPace: measureFinalPace(run, normal, outageMs),
  };
}

/** How often a call's operation has succeeded, whether at once or in parts. */
export function countSuccesses(completed: Counts, call: string): number {
  const isSame = ([name]: [string, number]): boolean => nameOperation(name) === nameOperation(call);
  return sum(
    Object.entries(completed)
      .filter(isSame)
      .map(([, count]) => count),
  );
}

/** Leaves out the calls that only prepare or clean up. */
function countOperations(completed: Counts): Counts {
  const operations = Object.entries(completed).filter(([call]) => isOperation(call));
  return sumCounts(operations.map(([call, count]) => ({ [nameOperation(call)]: count })));
}

const countMissing = ({ of, succeeded }: Shortfall): number => of - succeeded;

/** The largest shortfall comes first. */
function listShortfalls(run: ComparedRun, normal: ComparedRun): Shortfall[] {
  const done = countOperations(run.completed);
  return Object.entries(countOperations(normal.completed))
    .map(([call, of]) => ({ call, succeeded: done[call] ?? 0, of }))
    .filter(({ succeeded, of }) => succeeded < of)
    .toSorted((a, b) => countMissing(b) - countMissing(a));
}

function hasStalled(
  call: string,
  newErrors: readonly ErrorSeries[],
  { stalled }: CallsAfterFailure,
): boolean {
  const kind = nameInit(call);
  return stalled.includes(kind) && newErrors.some((series) => nameInit(series.call) === kind);
}

/** The normal run's errors are known only by the names of their calls. */
function isNew({ call, error, count }: ErrorSeries, normal: ComparedRun): boolean {
  if (LOST_SESSION.test(error)) return true;
  const usualErrors = (normal.calls[call] ?? 0) - (normal.completed[call] ?? 0);
  return count > usualErrors;
}

/**
 * A quiet end shows that an error is over, unless the error has had such pauses before. Of 90
 * operations, a quiet end of 8 is always too short, and one of 30 is always long enough.
 * @param run `end`: how many operations had succeeded at the end
 */
function lastsUntilEnd(series: ErrorSeries, run: { end: number; missing: number }): boolean {
  const { count, unavoidable, relapses: repetitions, firstAt, lastAt, longestGap } = series;
  if (count - unavoidable < 2) return false;
  const quiet = run.end - lastAt;
  const due = run.end + run.missing;
  if (quiet < due * END_SHARE.always) return true;
  if (quiet >= due * END_SHARE.afterEqualPauses) return false;
  const averageGap = repetitions > 1 ? (lastAt - firstAt) / (repetitions - 1) : 0;
  return quiet <= Math.max(longestGap, USUAL_PAUSES_MAX * averageGap);
}
