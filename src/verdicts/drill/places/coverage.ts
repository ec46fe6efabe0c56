// Which places a drill has tried, and why it has not tried the others. Pure.
import type { FailureName } from '../../../protocol/keyspan/drill/drill.js';
import { nameOwnCall } from '../call-names.js';
import { FAILURES, isWantedCall, type Normal } from '../failures.js';
import type { DrillPlan } from '../plan.js';
import type { SiteGroup } from './grouping.js';
import type { Hit } from './hits.js';
import type { Places } from './places.js';
import type { KeyNaming } from './site-names.js';
import type { KnownSite } from './sites.js';

/** docs/reference/verdicts.md says what each means. */
export type UntriedReason =
  | 'no-run'
  // no saved report has this one
  | 'after-failure'
  | 'not-reached'
  | 'inconclusive'
  | 'start-up'
  | 'unseen'
  | 'own-fault'
  | 'kit'
  | 'set-up'
  | 'no-failure';

export interface UntriedPlace {
  /** absent if the reason holds for every failure */
  readonly failure?: FailureName | undefined;
  readonly call: string;
  readonly key?: string | undefined;
  readonly process?: string | undefined;
  /** set if the JCE provider made the call */
  readonly java?: true | undefined;
  readonly reason: UntriedReason;
}

export interface CoverageReport {
  readonly places: {
    readonly tried: number;
    readonly total: number;
    readonly grouped: readonly SiteGroup[];
    /** set if the calls of different processes may have counted as one place */
    readonly hasUnknownProcesses?: true | undefined;
  };
  readonly untried: readonly UntriedPlace[];
  /** how many places of each failure had a run, and passed. Saved reports do not have it */
  readonly tallies?: ReadonlyMap<FailureName, { passed: number; total: number }> | undefined;
}

/** Where several rows concern one place, the result that comes first here counts. */
const RESULTS = ['failed', 'passed', 'inconclusive', 'not-reached'] as const;
type Result = (typeof RESULTS)[number];

/** The lists that `short-pages` leaves alone. */
const OTHER_LISTS =
  /^(?:(?:s3|iam):List|ec2:Describe|logs:(?:Describe|(?:Filter|Get)LogEvents)|cloudtrail:Lookup)/;

export class Coverage {
  readonly #places: readonly Places[];
  readonly #normal: Normal;
  readonly #plan: DrillPlan;
  /** by failure; a site without an entry has had no run */
  readonly #results = new Map<Places, Map<KnownSite, Result>>();
  readonly #stopped = new Set<Places>();
  /** whether each key that a run has hit had another name there, by its id */
  readonly #isRenamed = new Map<string | undefined, boolean>();

  /** @param places those of the chosen failures */
  constructor(places: readonly Places[], normal: Normal, plan: DrillPlan = {}) {
    this.#places = places;
    this.#normal = normal;
    this.#plan = plan;
  }

  /** Counts the places that a row has really hit, which may not be the planned ones. */
  noteRow(
    places: Places,
    { planned, hit }: Readonly<Record<'planned' | 'hit', readonly KnownSite[]>>,
    result: Result,
  ): void {
    for (const site of planned) this.#note(places, site, 'not-reached');
    for (const site of hit) this.#note(places, site, result);
  }

  /** Notes that a failure gets no more runs, because it has failed the drill. */
  noteStop(places: Places): void {
    this.#stopped.add(places);
  }

  noteKeys(hits: readonly Hit[]): void {
    for (const { site, isRenamed } of hits) {
      if (!this.#isRenamed.get(site.key?.id)) this.#isRenamed.set(site.key?.id, isRenamed);
    }
  }

  /** The name of a place in the text of a report. */
  name({ names }: Places, site: KnownSite): string {
    return names.format(site, this.#chooseNaming(site));
  }

  /** If some names change from run to run, so may that of a key that no run has hit. */
  #chooseNaming({ key, knownAs }: KnownSite): KeyNaming {
    const isRenamed = this.#isRenamed.get(key?.id) ?? this.#isRenamed.values().some(Boolean);
    return isRenamed && knownAs === undefined ? 'by number' : 'for people';
  }

  #note(places: Places, site: KnownSite, result: Result): void {
    const results = this.#results.getOrInsert(places, new Map());
    const counted = places.findRepresentative(site);
    const earlier = results.get(counted) ?? result;
    if (RESULTS.indexOf(result) <= RESULTS.indexOf(earlier)) results.set(counted, result);
  }

  get report(): CoverageReport {
    const results = this.#places.flatMap((places) => {
      const sites = new Set(
        places.select(this.#plan).map((site) => places.findRepresentative(site)),
      );
      return [...sites].map((site) => ({ places, site, result: this.#judge(places, site) }));
    });
    const missed = results.flatMap(({ places, site, result }) =>
      result === 'passed' || result === 'failed' ? [] : this.#describe(places, site, result),
    );
    const others = [...this.#listKitLists(), ...this.#listSetUp(), ...this.#listUnhittable()];
    const untried = [...missed, ...others.filter(({ call }) => this.#isWanted(call))];
    const tallies = new Map<FailureName, { passed: number; total: number }>();
    for (const { places, result } of results) {
      const tally = tallies.getOrInsert(places.failure, { passed: 0, total: 0 });
      if (RESULTS.some((judged) => judged === result)) tally.total += 1;
      if (result === 'passed') tally.passed += 1;
    }
    const tried = results.length - missed.length;
    const groups = this.#places
      .flatMap((places) => places.groups)
      .filter(({ call }) => this.#isWanted(call));
    const grouped = [...new Map(groups.map((group) => [JSON.stringify(group), group])).values()];
    const hasUnknownProcesses = this.#normal.sites?.some(({ process }) => !process) || undefined;
    return {
      places: { tried, total: tried + untried.length, grouped, hasUnknownProcesses },
      untried,
      tallies,
    };
  }

  /** Whether the options leave all places of a call. */
  #isWanted(call: string): boolean {
    return this.#plan.places === undefined && isWantedCall(call, this.#plan.calls);
  }

  #judge(places: Places, site: KnownSite): Result | UntriedReason {
    const withoutRun = this.#stopped.has(places) ? 'after-failure' : 'no-run';
    return this.#results.get(places)?.get(site) ?? places.findObstacle(site) ?? withoutRun;
  }

  #describe({ failure, names }: Places, site: KnownSite, reason: UntriedReason): UntriedPlace {
    const described = names.describe(site, this.#chooseNaming(site));
    return { failure, ...this.#describeCall(site.call), ...described, reason };
  }

  #describeCall(call: string): Pick<UntriedPlace, 'call' | 'java'> {
    const hasJavaName = nameOwnCall(call, this.#normal) !== nameOwnCall(call, { jceCalls: [] });
    return { call, ...(hasJavaName && { java: true }) };
  }

  #listKitLists(): UntriedPlace[] {
    if (!this.#places.some(({ failure }) => failure === 'short-pages')) return [];
    const { kitLists = [] } = this.#normal;
    return kitLists.map((call) => ({ failure: 'short-pages', call, reason: 'kit' }));
  }

  #listSetUp(): UntriedPlace[] {
    const calls = Object.keys(this.#normal.sparedCalls ?? {}).sort();
    return calls.map((call) => ({ ...this.#describeCall(call), reason: 'set-up' }));
  }

  #listUnhittable(): UntriedPlace[] {
    const hittable = new Set(
      Object.values(FAILURES).flatMap(({ listCalls }) => listCalls(this.#normal)),
    );
    return Object.keys(this.#normal.calls)
      .filter((call) => !hittable.has(call))
      .map((call) => ({
        ...(OTHER_LISTS.test(call) && { failure: 'short-pages' }),
        ...this.#describeCall(call),
        reason: 'no-failure',
      }));
  }
}
