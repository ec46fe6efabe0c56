// Which places a drill has tried, and why it has not tried the others. Pure.
import type { FailureName } from '../../../protocol/keyspan/drill/drill.js';
import { nameOwnCall } from '../call-names.js';
import { FAILURES, type Normal } from '../failures.js';
import type { SiteGroup } from './grouping.js';
import type { Places } from './places.js';
import type { KnownSite } from './sites.js';

/** docs/reference/verdicts.md says what each means. */
export type UntriedReason =
  | 'no-run'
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
}

/** Where a row's failure was, or was to be, injected. */
export interface RowPlace {
  readonly name: string;
  /** whether the call with this number, among those with its name, can only have been here */
  readonly isOnlyPlaceAt: (nth: number) => boolean;
}

/** The lists that `short-pages` leaves alone. */
const OTHER_LISTS =
  /^(?:(?:s3|iam):List|ec2:Describe|logs:(?:Describe|(?:Filter|Get)LogEvents)|cloudtrail:Lookup)/;

export class Coverage {
  readonly #places: readonly Places[];
  readonly #normal: Normal;
  /** by failure; a site without an entry has had no run */
  readonly #results = new Map<Places, Map<KnownSite, 'tried' | UntriedReason>>();

  /** @param places those of the chosen failures */
  constructor(places: readonly Places[], normal: Normal) {
    this.#places = places;
    this.#normal = normal;
    for (const each of places) this.#results.set(each, new Map());
  }

  /** Counts the places that a row has really hit, which may not be the planned ones. */
  noteRow(
    places: Places,
    { planned, hit }: Readonly<Record<'planned' | 'hit', readonly KnownSite[]>>,
    result: 'tried' | 'inconclusive',
  ): void {
    for (const site of planned) this.#note(places, site, 'not-reached');
    for (const site of hit) this.#note(places, site, result);
  }

  #note(places: Places, site: KnownSite, result: 'tried' | UntriedReason): void {
    const results = this.#results.get(places);
    const counted = places.findRepresentative(site);
    if (results?.get(counted) !== 'tried') results?.set(counted, result);
  }

  get report(): CoverageReport {
    const results = this.#places.flatMap((places) =>
      places.sites.map((site) => ({ places, site, result: this.#judge(places, site) })),
    );
    const missed = results.flatMap(({ places, site, result }) =>
      result === 'tried' ? [] : this.#describe(places, site, result),
    );
    const untried = [
      ...missed,
      ...this.#listKitLists(),
      ...this.#listSetUp(),
      ...this.#listUnhittable(),
    ];
    const tried = results.length - missed.length;
    const groups = this.#places.flatMap((places) => places.groups);
    const grouped = [...new Map(groups.map((group) => [JSON.stringify(group), group])).values()];
    const hasUnknownProcesses = this.#normal.sites?.some(({ process }) => !process) || undefined;
    return {
      places: { tried, total: tried + untried.length, grouped, hasUnknownProcesses },
      untried,
    };
  }

  #judge(places: Places, site: KnownSite): 'tried' | UntriedReason {
    return this.#results.get(places)?.get(site) ?? places.findObstacle(site) ?? 'no-run';
  }

  #describe({ failure, names }: Places, site: KnownSite, reason: UntriedReason): UntriedPlace {
    return { failure, ...this.#describeCall(site.call), ...names.describe(site), reason };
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
