// Runs a drill's command once, without a failure or with one.
import type { PlannedFailure } from '../../protocol/keyspan/drill/drill.js';
import type { Runner } from '../runner/runner.js';
import { observe, type ObservedRun } from './observed-run.js';
import type { DrillPlan } from './plan.js';
import { Prober } from './probes/probing.js';
import { chooseLimit, chooseUsualLimit, watchProgress } from './time-limit.js';

export interface Drill extends DrillPlan {
  readonly runner: Runner;
  /** the only tests that its runs need */
  readonly tests?: readonly string[];
}

type RunOptions = Parameters<Runner['runCaptured']>[1];

/** @param first the first normal run, which sets the time limit of the others */
export const runNormally = (drill: Drill, first?: ObservedRun): Promise<ObservedRun> =>
  runOnce(drill, undefined, { limitMs: first && chooseUsualLimit(first) });

export function runWithFailure(
  drill: Drill,
  failure: PlannedFailure,
  normal: ObservedRun,
): Promise<ObservedRun> {
  const defaultLimit = { limitMs: chooseLimit(failure, normal), isBusy: watchProgress(normal) };
  return runOnce(drill, failure, defaultLimit);
}

async function runOnce(
  drill: Drill,
  failure: PlannedFailure | undefined,
  defaultLimit: RunOptions,
): Promise<ObservedRun> {
  const { runner, programs, timeout, tests, includeSetUp: includesSetUp } = drill;
  const request = { programs, drill: { failure, isByTest: tests !== undefined, includesSetUp } };
  if (drill.probe) {
    const prober = new Prober(drill, failure);
    const run = await runner.runCaptured(request, { drive: (server) => prober.drive(server) });
    const { result, unreadPages } = prober;
    return { ...observe(run), probes: result, ...(unreadPages && { unreadPages }) };
  }
  const limit = timeout ? { limitMs: timeout * 1_000 } : defaultLimit;
  return observe(await runner.runCaptured(request, { ...limit, tests }));
}
