// Chooses a drill's runs from its normal run, and lists what they leave untested. Pure.
import {
  FAILURE_NAMES,
  type FailureName,
  type PlannedFailure,
} from '../../protocol/keyspan/drill.js';
import { nameOwnCall } from './call-names.js';
import { isWantedCall, planFailure, type Normal } from './failures.js';
import { Places } from './places/places.js';
import type { KnownSite } from './places/sites.js';
import { aimsAtPlaces, isSevere, runsOnlyByName, type DrillPlan } from './plan.js';
import type { DrillReport } from './rows.js';

export interface ScheduledRun {
  readonly failure: PlannedFailure;
  /** absent if the run hits a call by its number, whatever its key and process */
  readonly site?: KnownSite;
}

export interface Schedule {
  /** a failure has no runs if it does not apply to the command's calls */
  readonly failures: readonly { places: Places; runs: readonly ScheduledRun[] }[];
  /** the runs of all failures, in order */
  readonly runs: readonly PlannedFailure[];
  readonly untested: Pick<DrillReport, 'notApplicable' | 'leftOut' | 'notHit' | 'untestedLists'>;
}

function runsWithoutOnly(name: FailureName, { severe }: DrillPlan): boolean {
  return isSevere(name) ? severe === true : !runsOnlyByName(name);
}

function planRuns(places: Places, normal: Normal, plan: DrillPlan): ScheduledRun[] {
  if (!aimsAtPlaces(plan)) {
    return planFailure(places.failure, normal, plan).map((failure) => ({ failure }));
  }
  const named = plan.places?.flatMap((name) => places.findByName(name));
  return [...new Set(named ?? places.sites)]
    .filter(({ call }) => plan.calls === undefined || isWantedCall(call, plan.calls))
    .flatMap((site) => {
      const failure = places.planRun(site, plan);
      return failure ? { failure, site } : [];
    });
}

export function scheduleRuns(plan: DrillPlan, normal: Normal): Schedule {
  const names = plan.only ?? FAILURE_NAMES.filter((name) => runsWithoutOnly(name, plan));
  const skipped = plan.only ? [] : FAILURE_NAMES.filter((name) => !names.includes(name));
  const failures = names
    .map((name) => new Places(name, normal))
    .map((places) => ({ places, runs: planRuns(places, normal, plan) }));
  const runs = failures.flatMap((each) => each.runs.map(({ failure }) => failure));

  const applies = (name: FailureName): boolean =>
    planRuns(new Places(name, normal), normal, plan).length > 0;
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
