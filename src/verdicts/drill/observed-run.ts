import type { DrillObservation } from '../../protocol/keyspan/drill.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import type { CommandRun } from '../runner/command-run.js';
import { UNANSWERED } from '../runner/lost-daemon.js';
import type { CapturedRun } from '../runner/runner.js';

/** One run of a drill. */
export interface ObservedRun extends CommandRun, DrillObservation {
  readonly record?: RunRecord | undefined;
  /** why the run shows nothing */
  readonly loss?: string | undefined;
}

const NOTHING: DrillObservation = {
  calls: {},
  completed: {},
  jceCalls: [],
  hasContinued: false,
  later: [],
};

export function observe(run: CapturedRun): ObservedRun {
  const hasMissed = run.record?.gaps.some(({ kind }) => kind === 'missed-failures');
  return { ...run, ...(run.record?.drill ?? NOTHING), loss: hasMissed ? UNANSWERED : run.loss };
}
