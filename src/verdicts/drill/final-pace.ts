// Compares the end of a run with that of the normal run, by the clock. Pure.
import type { ObservedRun } from './observed-run.js';

export type TimedRun = Pick<ObservedRun, 'timeline' | 'endedAtMs' | 'firedAtMs'>;

/** In a shorter time, or with fewer operations, the pace is a matter of chance. */
const WINDOW_MIN_MS = 500;
const OPERATIONS_MIN = 8;
/** The window is this share of the time in which the normal run worked, or since the outage. */
const WINDOW_SHARE_MAX = { ofWork: 1 / 4, sinceOutage: 1 / 2 };
/** These two are shares of the normal run's. */
const PACE_MIN = 2 / 3;
const LENGTH_MIN = 0.9;

const countAt = ({ timeline = [] }: TimedRun, ms: number): number =>
  timeline.findLast(([atMs]) => atMs <= ms)?.[1] ?? 0;

const findStart = ({ timeline = [], endedAtMs }: TimedRun): number =>
  timeline.find(([, count]) => count > 0)?.[0] ?? endedAtMs;

/**
 * Looks at the last quarter of the time in which the normal run worked, but not at an outage.
 * @param outageMs how long the failure lasts, if it does
 * @returns undefined if the runs do not show it
 */
export function keepsPace(run: TimedRun, normal: TimedRun, outageMs = 0): boolean | undefined {
  const total = countAt(normal, Infinity);
  const [lastMs] = normal.timeline?.find(([, count]) => count === total) ?? [];
  if (!run.timeline || lastMs === undefined) return undefined;
  // a script may go on for a while after its last request
  const idleMs = Math.max(0, normal.endedAtMs - lastMs);
  const sinceOutageMs = run.endedAtMs - idleMs - (run.firedAtMs ?? 0) - outageMs;
  const windowMs = Math.min(
    (lastMs - findStart(normal)) * WINDOW_SHARE_MAX.ofWork,
    sinceOutageMs * WINDOW_SHARE_MAX.sinceOutage,
  );
  const countLast = (one: TimedRun): number =>
    countAt(one, Infinity) - countAt(one, one.endedAtMs - idleMs - windowMs);
  if (windowMs < WINDOW_MIN_MS || countLast(normal) < OPERATIONS_MIN) return undefined;
  if (countLast(run) < PACE_MIN * countLast(normal)) return false;
  // without pauses between its requests, a run that skips some only ends sooner
  const lengthOf = (one: TimedRun): number => one.endedAtMs - findStart(one);
  return lengthOf(run) >= LENGTH_MIN * lengthOf(normal) || undefined;
}
