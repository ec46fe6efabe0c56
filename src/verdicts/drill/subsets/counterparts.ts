// Compares the normal run of the whole suite with that of some of its tests. Pure.
import { sum, sumCounts } from '../../../core/counts.js';
import type { FailureName } from '../../../protocol/keyspan/drill/drill.js';
import type { CountedSite } from '../../../protocol/keyspan/drill/drill-sites.js';
import { listMissingWork } from '../judge/work.js';
import type { ObservedRun } from '../observed-run.js';
import { findCall, listStretches, type LocatedCall, type LoggedRun } from './located-calls.js';

export interface NormalPair<Run extends LoggedRun = LoggedRun> {
  readonly whole: Run;
  /** its sites are those of tests, and not of processes */
  readonly subset: Run;
}

/** The call of a subset's run that corresponds to one of the whole suite. */
export interface Counterpart {
  readonly site: CountedSite;
  /** its number at that site */
  readonly nth: number;
}

type JudgedRun = LoggedRun & Pick<ObservedRun, 'code' | 'loss' | 'completed'>;

const listTests = ({ testCalls }: LoggedRun): string[] =>
  testCalls?.tests.map(({ name }) => name) ?? [];

/** Whether the tests pass without the others, and do the same work. */
export function workAlone(tests: readonly string[], runs: NormalPair<JudgedRun>): boolean {
  const { whole, subset } = runs;
  if (subset.code !== 0 || subset.loss !== undefined) return false;
  const ran = new Set(listTests(subset));
  if (!tests.every((test) => ran.has(test))) return false;
  const chosen = new Set(tests);
  const usual = whole.testCalls?.tests.filter(({ name }) => chosen.has(name)) ?? [];
  const completed = sumCounts(usual.map((test) => test.completed));
  return listMissingWork({ completed: subset.completed }, [{ completed }]).length === 0;
}

/** Whether the runner has run every test, although it was told to leave some out. */
export function hasIgnoredChoice(tests: readonly string[], { whole, subset }: NormalPair): boolean {
  const all = listTests(whole).length;
  return tests.length < all && listTests(subset).length >= all;
}

/**
 * @param place the site or first use that the call stands for
 * @returns undefined if the call's test makes other calls when it runs without the rest
 */
export function findCounterpart(
  failure: FailureName,
  { place, aim }: { readonly place: CountedSite; readonly aim: LocatedCall },
  runs: NormalPair,
): Counterpart | undefined {
  const listOfTest = (run: LoggedRun) =>
    listStretches(run, aim.call).filter(({ test }) => test === aim.test);
  const [usual, stretches] = [listOfTest(runs.whole), listOfTest(runs.subset)];
  // a fixture that several tests share makes its calls in whichever test comes first
  if (countCalls(stretches) !== countCalls(usual)) return undefined;
  const call = findCall(stretches, 'inTest', aim.inTest);
  if (!call?.site) return undefined;
  if (failure === 'not-yet-visible') return findFirstUse(place, call, runs);

  // threads use their keys in any order
  const hasKey = ({ site }: LocatedCall): boolean => site?.key?.id === place.key?.id;
  const sameKey = hasKey(call) ? call : stretches.find(hasKey);
  if (sameKey?.site) return { site: sameKey.site, nth: sameKey.atSite };
  // the id of a new key differs in each run. A known one belongs to another place
  const { key } = call.site;
  const isOtherPlace = runs.whole.sites?.some((site) => site.key?.id === key?.id);
  return isOtherPlace ? undefined : { site: call.site, nth: call.atSite };
}

const countCalls = (stretches: readonly { readonly calls: number }[]): number =>
  sum(stretches.map(({ calls }) => calls));

/** One call can be the first use of several resources, such as a key and its alias. */
function findFirstUse(
  place: CountedSite,
  { call, inRun }: LocatedCall,
  { whole, subset }: NormalPair,
): Counterpart | undefined {
  const listAt = ({ firstUses = [] }: LoggedRun, nth: number): CountedSite[] =>
    firstUses.filter((use) => use.call === call && use.first === nth);
  const [usual, uses] = [listAt(whole, place.first), listAt(subset, inRun)];
  const site = uses.length === usual.length ? uses[usual.indexOf(place)] : undefined;
  return site && { site, nth: 1 };
}
