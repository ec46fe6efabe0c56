// Chooses the places that a drill is to try, from its normal run. Pure.
import { usesCryptography } from '../../protocol/keyspan/drill/call-kinds.js';
import { FAILURE_NAMES, type FailureName } from '../../protocol/keyspan/drill/drill.js';
import { allowsStop } from '../../protocol/keyspan/drill/drill-errors.js';
import type { Normal } from './failures.js';
import { Places } from './places/places.js';
import type { FailurePlaces } from './places/run-queue.js';
import type { KnownSite } from './places/sites.js';
import { isForServer, isSevere, type DrillPlan } from './plan.js';
import type { DrillReport } from './rows.js';

export interface Schedule {
  /** a failure has no places if it does not apply to the command's calls */
  readonly failures: readonly FailurePlaces<Places, KnownSite>[];
  /** whether the options select any place, even one that the command's own faults occupy */
  readonly applies: boolean;
  readonly untested: Pick<DrillReport, 'notApplicable' | 'leftOut'>;
}

const selectSites = (places: Places, plan: DrillPlan): KnownSite[] =>
  places
    .select(plan)
    .filter((site) => [undefined, 'own-fault'].includes(places.findObstacle(site)));

/**
 * A program that may stop gets no further than the first place. A server's recovery is measured
 * from one failure, and a second one could repair what the first has broken.
 */
function sharesRuns(name: FailureName, plan: DrillPlan): boolean {
  if (plan.exhaustive || isForServer(plan)) return false;
  return !allowsStop(name) && !isSevere(name);
}

export function scheduleRuns(plan: DrillPlan, normal: Normal): Schedule {
  const names = plan.only ?? FAILURE_NAMES.filter((name) => plan.severe || !isSevere(name));
  const skipped = plan.only ? [] : FAILURE_NAMES.filter((name) => !names.includes(name));
  const applies = (name: FailureName): boolean =>
    selectSites(new Places(name, normal), plan).length > 0;
  const failures = names.map((name) => {
    const places = new Places(name, normal);
    const sites = selectSites(places, plan).filter((site) => !places.findObstacle(site));
    const sorted = places.sort(sites);
    const first = sorted.filter(({ call }) => usesCryptography(call));
    return { failure: places, places: sorted, first, isShared: sharesRuns(name, plan) };
  });
  const untested = {
    // a failure that the user has named gets a row instead
    notApplicable: plan.only ? [] : names.filter((name) => !applies(name)),
    leftOut: skipped.filter(applies),
  };
  return { failures, applies: names.some(applies), untested };
}
