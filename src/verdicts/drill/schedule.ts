// Chooses a drill's runs from its normal run, and lists what they leave untested. Pure.
import {
  FAILURE_NAMES,
  type FailureName,
  type PlannedFailure,
} from '../../protocol/keyspan/drill.js';
import { planFailure } from './failures.js';
import type { ObservedRun } from './observed-run.js';
import { isSevere, runsOnlyByName, type DrillPlan } from './plan.js';
import { nameCall, type DrillReport } from './rows.js';

export interface Schedule {
  /** a failure has no runs if it does not apply to the command's calls */
  readonly failures: readonly { name: FailureName; runs: readonly PlannedFailure[] }[];
  /** the runs of all failures, in order */
  readonly runs: readonly PlannedFailure[];
  readonly untested: Pick<DrillReport, 'notApplicable' | 'leftOut' | 'notHit' | 'untestedLists'>;
}

function runsWithoutOnly(name: FailureName, { also, severe }: DrillPlan): boolean {
  if (also?.includes(name)) return true;
  return isSevere(name) ? severe === true : !runsOnlyByName(name);
}

export function scheduleRuns(plan: DrillPlan, normal: ObservedRun): Schedule {
  const names = plan.only ?? FAILURE_NAMES.filter((name) => runsWithoutOnly(name, plan));
  const skipped = plan.only ? [] : FAILURE_NAMES.filter((name) => !names.includes(name));
  const failures = names.map((name) => ({ name, runs: planFailure(name, normal, plan) }));
  const runs = failures.flatMap((failure) => failure.runs);

  const applies = (name: FailureName): boolean => planFailure(name, normal, plan).length > 0;
  const hitCalls = new Set(runs.map(({ call }) => call));
  const otherCalls = names
    .flatMap((name) => planFailure(name, normal, { eachCall: true }))
    .filter(({ call }) => !hitCalls.has(call))
    .map(({ call }) => nameOwnCall(call, normal));
  const lists = skipped.includes('short-pages') ? (normal.lists ?? []) : [];
  const untested = {
    // a failure that the user has named gets a row instead
    notApplicable: plan.only ? [] : names.filter((name) => !applies(name)),
    leftOut: skipped.filter(isSevere).filter(applies),
    notHit: [...new Set(otherCalls)],
    ...(lists.length > 0 && { untestedLists: lists }),
  };
  return { failures, runs, untested };
}

export const nameOwnCall = (call: string, { jceCalls }: ObservedRun): string =>
  nameCall(call, { isJava: jceCalls.includes(call) });
