// Compares the end of a run with that of the normal run, by the clock. Pure.
import type { ObservedRun } from './observed-run.js';

export type TimedRun = Pick<ObservedRun, 'timeline' | 'endedAtMs' | 'firedAtMs'>;
/** A lower pace counts as `unknown`, because a busy machine can cause it. */
export type FinalPace = 'usual' | 'stopped' | 'unknown';

/** In a shorter time, or with fewer operations, the pace is a matter of chance. */
const WINDOW_MIN_MS = 500;
const OPERATIONS_MIN = 8;
/**
 * The window is the final stretch of a run, whose operations are counted. It is at most a quarter
 * of the normal run's working time, and at most half of the time since the outage ended.
 */
const WINDOW_SHARE_MAX = { ofWork: 1 / 4, sinceOutage: 1 / 2 };
/** To count as usual, a run must reach these fractions of the normal run's pace and length. */
const PACE_MIN = 2 / 3;
const LENGTH_MIN = 0.9;

const countAt = ({ timeline = [] }: TimedRun, ms: number): number =>
  timeline.findLast(([atMs]) => atMs <= ms)?.[1] ?? 0;

const findStart = ({ timeline = [], endedAtMs }: TimedRun): number =>
  timeline.find(([, count]) => count > 0)?.[0] ?? endedAtMs;

const measureLength = (run: TimedRun): number => run.endedAtMs - findStart(run);

const countFinal = (run: TimedRun, lastMs: number): number =>
  countAt(run, Infinity) - countAt(run, run.endedAtMs - lastMs);

/**
 * Looks at the last quarter of the time in which the normal run worked, but not at an outage.
 * @param outageMs how long the failure lasts, if it does
 */
export function measureFinalPace(run: TimedRun, normal: TimedRun, outageMs = 0): FinalPace {
  const total = countAt(normal, Infinity);
  const [lastOperationAtMs] = normal.timeline?.find(([, count]) => count === total) ?? [];
  if (!run.timeline || lastOperationAtMs === undefined) return 'unknown';

  // a script may go on for a while after its last request
  const idleMs = Math.max(0, normal.endedAtMs - lastOperationAtMs);
  const sinceOutageMs = run.endedAtMs - idleMs - (run.firedAtMs ?? 0) - outageMs;
  const windowMs = Math.min(
    (lastOperationAtMs - findStart(normal)) * WINDOW_SHARE_MAX.ofWork,
    sinceOutageMs * WINDOW_SHARE_MAX.sinceOutage,
  );
  if (windowMs < WINDOW_MIN_MS) return 'unknown';

  const usualCount = countFinal(normal, idleMs + windowMs);
  if (usualCount < OPERATIONS_MIN) return 'unknown';
  const finalCount = countFinal(run, idleMs + windowMs);
  if (finalCount === 0) return 'stopped';
  if (finalCount < PACE_MIN * usualCount) return 'unknown';
  // a program that skips requests and never pauses keeps its pace, but ends early
  if (measureLength(run) < LENGTH_MIN * measureLength(normal)) return 'unknown';
  return 'usual';
}
