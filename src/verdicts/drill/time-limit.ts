// When a run of a drill has hung.
import { sum } from '../../core/counts.js';
import { LIMITS } from '../../core/limits.js';
import type { DrillObservation, PlannedFailure } from '../../protocol/keyspan/drill/drill.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import type { ObservedRun } from './observed-run.js';
import { takesDuration } from './plan.js';

/** With fewer calls, Keyspan's own time for each error does not matter. */
const BUSY_CALLS_MIN = 1_000;
/** in each second. A program that pauses between its attempts makes fewer */
const BUSY_RATE_MIN = 100;

export const chooseUsualLimit = (normal: ObservedRun): number =>
  LIMITS.drill_slowdown_factor * normal.ms + LIMITS.drill_grace_ms;

export function chooseLimit(failure: PlannedFailure, normal: ObservedRun): number {
  const { name, ms = 0, targets } = failure;
  const usual = chooseUsualLimit(normal) + (targets.length - 1) * LIMITS.drill_place_grace_ms;
  // a program that doubles its pauses may sleep for as long again as the outage has lasted
  return takesDuration(name) ? usual + 2 * ms : usual;
}

const countCalls = (run: DrillObservation | undefined): number =>
  sum(Object.values(run?.calls ?? {}));

/**
 * A watched call that fails takes much longer than one that succeeds, because it is reported.
 * @returns a test for each second: is the run still working through the normal run's calls?
 */
export function watchProgress(normal: DrillObservation): (all: readonly RunRecord[]) => boolean {
  const usual = countCalls(normal);
  let before = 0;
  return (records) => {
    const made = sum(records.map(({ drill }) => countCalls(drill)));
    const isAdvancing = made - before >= BUSY_RATE_MIN;
    before = made;
    return usual >= BUSY_CALLS_MIN && isAdvancing && made <= 2 * usual;
  };
}
