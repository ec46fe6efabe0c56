import type { DrillObservation } from '../../protocol/keyspan/drill/drill.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import type { CommandRun } from '../runner/command-run.js';
import { describeFatalGaps } from '../analysis/record-text.js';
import type { CapturedRun } from '../runner/runner.js';
import type { Probes } from './probes/probing.js';

/** One run of a drill. */
export interface ObservedRun extends CommandRun, DrillObservation {
  readonly record?: RunRecord | undefined;
  /** why the run shows nothing, and the drill must stop */
  readonly loss?: string | undefined;
  readonly probes?: Probes | undefined;
}

const NOTHING: DrillObservation = {
  beganAtMs: 0,
  lastCallAtMs: 0,
  calls: {},
  completed: {},
  processes: 0,
  programs: [],
  jceCalls: [],
  hasContinued: false,
  later: [],
};

export const explainLoss = (loss: string): string => `The drill stops, because ${loss}.`;

export function observe(run: CapturedRun): ObservedRun {
  if (!run.record) return { ...run, ...NOTHING, loss: explainLoss(run.loss) };
  const gaps = describeFatalGaps(run.record);
  return { ...run, ...NOTHING, ...run.record.drill, loss: gaps && `The drill stops. ${gaps}` };
}
