// Whether a program has recovered from a failure (docs/reference/verdicts.md). Pure.
import { sum, sumCounts, type Counts } from '../../core/counts.js';
import type { Aftermath, DrillObservation, ErrorSeries } from '../../protocol/keyspan/drill.js';
import {
  isOperation,
  LOST_SESSION,
  nameInit,
  nameOperation,
} from '../../protocol/keyspan/call-kinds.js';
import { keepsPace, type TimedRun } from './final-pace.js';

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
  /** set if that would not count without the run's slow end, which a busy machine causes too */
  readonly isByClock?: true | undefined;
}

interface Shortfall {
  readonly call: string;
  /** how often it succeeded in this run, and in the normal one */
  readonly succeeded: number;
  readonly of: number;
}

type Run = TimedRun &
  Pick<DrillObservation, 'calls' | 'completed' | 'completedLater' | 'processes'> &
  Pick<DrillObservation, 'fired' | 'aftermath'>;

// Calls do not show whether a request was answered, so these judge it. `--probe` needs none.
/** The shares of the operations that may be missing without an error. */
const SKIPPED_SHARE_MAX = { always: 3 / 4, ofMany: 1 / 3, atSlowPace: 1 / 5 };
/** Fewer missing operations may all belong to the one request that the failure hit. */
const MANY_SKIPPED_MIN = 20;
/** An error lasts if it occurs in this last share of the operations. */
const END_SHARE = { always: 1 / 10, afterEqualPauses: 1 / 3 };
/** A pause is nothing new for an error if it is no longer than so many of its average ones. */
const USUAL_PAUSES_MAX = 5;
/** A program keeps up if it loses no more than one operation in so many relapses. */
const RELAPSES_PER_LOSS_MIN = 20;

/** How often each operation has succeeded. */
export const countOperations = (completed: Counts): Counts =>
  sumCounts(Object.entries(completed).map(([call, count]) => ({ [nameOperation(call)]: count })));

interface Circumstances {
  /** how long the failure lasts, if it does. Requests may be refused until then */
  readonly outageMs?: number | undefined;
  /** whether the struck call has had its effect, so that the program need not repeat it */
  readonly isDone?: boolean;
}

export function judgeRecovery(
  run: Run,
  normal: Run,
  { outageMs, isDone }: Circumstances = {},
): Recovery | undefined {
  const { aftermath, fired, completedLater = {} } = run;
  if (!aftermath || !fired) return undefined;
  const { failedCalls, successesInItsTime } = aftermath;
  const later = pickOperations(completedLater);
  const worksLater = (countOperations(completedLater)[nameOperation(fired.call)] ?? 0) > 0;
  const worksIn = aftermath.worksIn ?? (worksLater ? 'new process' : undefined);
  if (!worksIn && !isDone) return { recovered: false, failedCalls };

  const base = { failedCalls, restarted: worksIn === 'new process' || undefined };
  const shortfalls = listShortfalls(run, normal);
  const [shortfall] = shortfalls;
  const missing = shortfall ? countMissing(shortfall) : 0;
  const errors = aftermath.errors.filter((series) => isNew(series, normal));
  const successes = aftermath.successes + sum(Object.values(later));
  // the work of another process shows nothing, unless it was started to replace the struck one
  const isReplaced = base.restarted === true || run.processes > normal.processes;
  const findEnd = ({ lastAt }: ErrorSeries): number =>
    isReplaced || lastAt > successesInItsTime ? successes : successesInItsTime;
  const lasting = errors.filter((one) => lastsUntilEnd(one, { successes: findEnd(one), missing }));
  const [worst] = lasting.toSorted((a, b) => b.relapses - a.relapses);
  const stalled = shortfalls.find((one) => !later[one.call] && hasStalled(one, errors, aftermath));
  if (!worst) {
    if (stalled) return { ...base, recovered: false, shortfall: stalled };
    // a program can also turn requests away without making a call
    const skipped = missing - countExplained(errors, []);
    const share = skipped / (successes + missing);
    const pace = keepsPace(run, normal, outageMs);
    const { always, ofMany, atSlowPace } = SKIPPED_SHARE_MAX;
    const isMany = share > always || (!isReplaced && skipped >= MANY_SKIPPED_MIN && share > ofMany);
    const isByCount = !pace && outageMs === undefined && isMany;
    const isByClock = (!isByCount && pace === false && share > atSlowPace) || undefined;
    if (isByCount || isByClock) return { ...base, recovered: false, shortfall, isByClock };
    return { ...base, recovered: true };
  }
  const recovered = !stalled && keepsUp(missing, errors, lasting);
  return {
    ...base,
    recovered,
    keepsDeadSession: lasting.some(({ error }) => LOST_SESSION.test(error)) || undefined,
    lastingError: { call: worst.call, error: worst.error, count: worst.count },
    shortfall: recovered ? undefined : shortfall,
  };
}

const pickOperations = (completed: Counts): Counts =>
  countOperations(
    Object.fromEntries(Object.entries(completed).filter(([call]) => isOperation(call))),
  );

const countMissing = ({ of, succeeded }: Shortfall): number => of - succeeded;

/** The largest comes first. */
function listShortfalls(run: Run, normal: Run): Shortfall[] {
  const done = pickOperations(run.completed);
  return Object.entries(pickOperations(normal.completed))
    .map(([call, of]) => ({ call, succeeded: done[call] ?? 0, of }))
    .filter(({ succeeded, of }) => succeeded < of)
    .toSorted((a, b) => countMissing(b) - countMissing(a));
}

/** Any operation can be the one that never works again, and not only the one that was struck. */
const hasStalled = ({ call }: Shortfall, errors: readonly ErrorSeries[], { stalled }: Aftermath) =>
  stalled.includes(nameInit(call)) && errors.some((one) => nameInit(one.call) === nameInit(call));

/** The normal run's errors are known only by their calls. */
const isNew = ({ call, error, count }: ErrorSeries, { calls, completed }: Run): boolean =>
  LOST_SESSION.test(error) || count > (calls[call] ?? 0) - (completed[call] ?? 0);

/** A quiet end shows that an error is over, unless the error has had such pauses before. */
function lastsUntilEnd(
  { count, unavoidable, relapses, firstAt, lastAt, longestGap }: ErrorSeries,
  { successes, missing }: Pick<Aftermath, 'successes'> & { readonly missing: number },
): boolean {
  if (count - unavoidable < 2) return false;
  const quiet = successes - lastAt;
  const due = successes + missing;
  if (quiet < due * END_SHARE.always) return true;
  const usualGap = relapses > 1 ? (lastAt - firstAt) / (relapses - 1) : 0;
  return (
    quiet < due * END_SHARE.afterEqualPauses &&
    quiet <= Math.max(longestGap, USUAL_PAUSES_MAX * usualGap)
  );
}

/**
 * Whether the lasting errors cost no operations. Those that are missing must be few enough to have
 * been lost to the other errors, and too few for each relapse to have cost one.
 */
function keepsUp(
  missing: number,
  errors: readonly ErrorSeries[],
  lasting: readonly ErrorSeries[],
): boolean {
  const relapses = Math.max(...lasting.map((one) => one.relapses));
  const others = countExplained(errors, lasting);
  // the request that the failure hit may have had several operations
  return missing <= Math.max(others, relapses / RELAPSES_PER_LOSS_MIN) && missing < relapses;
}

/** How many operations may have been lost to the errors, without the relapses of lasting ones. */
function countExplained(errors: readonly ErrorSeries[], lasting: readonly ErrorSeries[]): number {
  // one lost request may have had errors in several kinds of calls
  const byKind = sumCounts(
    errors.map((one) => ({
      [nameInit(one.call)]: lasting.includes(one) ? one.unavoidable : one.count,
    })),
  );
  // the first call that the failure hit is not among the errors
  return 1 + Math.max(0, ...Object.values(byKind));
}
