// Chooses the tests that a run with a failure needs. Pure.
import type { Places } from '../places/places.js';
import type { KnownSite } from '../places/sites.js';
import { findCall, listStretches, type LocatedCall, type LoggedRun } from './located-calls.js';

export interface TestChoice {
  /** sorted */
  readonly tests: readonly string[];
  /** the call that a run of the whole suite would hit at each site; none for `short-pages` */
  readonly aims: ReadonlyMap<KnownSite, LocatedCall>;
}

/** @returns undefined if one of the calls has no known test */
export function chooseTests(
  places: Places,
  sites: readonly KnownSite[],
  normal: LoggedRun,
): TestChoice | undefined {
  const calls = Object.keys(normal.testCalls?.stretches ?? {});
  const byCall = new Map(calls.map((call) => [call, listStretches(normal, call)]));
  const tests = new Set<string | undefined>();
  const aims = new Map<KnownSite, LocatedCall>();
  for (const site of sites) {
    const stretches = byCall.get(site.call) ?? [];
    if (places.failure === 'short-pages') {
      // it shortens every list of the action
      if (stretches.length === 0) return undefined;
      for (const { test } of stretches) tests.add(test);
      continue;
    }
    const atSite = stretches.filter((stretch) => stretch.site === site);
    const aim =
      places.failure === 'not-yet-visible'
        ? findCall(stretches, 'inRun', site.first)
        : findCall(atSite, 'atSite', places.chooseNth(site));
    if (!aim) return undefined;
    aims.set(site, aim);
    for (const test of [aim.test, ...findNeighbors(aim, stretches)]) tests.add(test);
    for (const test of findNextOfOtherCalls(aim, byCall, normal)) tests.add(test);
  }
  const names = [...tests].filter((test) => test !== undefined);
  return names.length === tests.size ? { tests: names.sort(), aims } : undefined;
}

/**
 * Finds the nearest other tests that make the same call. A dead session or a cached error harms the
 * next one. The previous one makes the first use of a client or a key, which often runs other code.
 */
function findNeighbors(aim: LocatedCall, stretches: readonly LocatedCall[]): string[] {
  const others = stretches.filter(({ test }) => test !== undefined && test !== aim.test);
  const earlier = others.filter(({ inRun }) => inRun < aim.inRun);
  const later = others.filter(({ inRun }) => inRun > aim.inRun);
  const previous =
    earlier.findLast(({ site }) => site === aim.site) ??
    earlier.findLast((call) => isInSameProcess(call, aim));
  return [previous?.test, chooseNextTest(aim, later)].filter((test) => test !== undefined);
}

/** Finds the next test for each other call, which a recovery such as a failover can break. */
function findNextOfOtherCalls(
  aim: LocatedCall,
  byCall: ReadonlyMap<string, readonly LocatedCall[]>,
  { testCalls }: LoggedRun,
): string[] {
  const all = testCalls?.tests.map(({ name }) => name) ?? [];
  const laterTests = new Set(all.slice(all.findIndex((test) => test === aim.test) + 1));
  const isLater = ({ test }: LocatedCall): boolean => test !== undefined && laterTests.has(test);
  return [...byCall]
    .filter(([call]) => call !== aim.call)
    .flatMap(([, stretches]) => chooseNextTest(aim, stretches.filter(isLater)) ?? []);
}

const chooseNextTest = (aim: LocatedCall, later: readonly LocatedCall[]): string | undefined =>
  (later.find((call) => isInSameProcess(call, aim)) ?? later[0])?.test;

const isInSameProcess = (first: LocatedCall, second: LocatedCall): boolean =>
  first.site?.process?.id === second.site?.process?.id;
