// The places of one failure, and the runs that try them (docs/reference/verdicts.md). Pure.
import { usesCryptography } from '../../../protocol/keyspan/drill/call-kinds.js';
import type { FailureName, PlannedFailure, Target } from '../../../protocol/keyspan/drill/drill.js';
import {
  isSameKey,
  isSameProcess,
  type Site,
} from '../../../protocol/keyspan/drill/drill-sites.js';
import { chooseDuration, chooseNth, FAILURES, isWantedCall, type Normal } from '../failures.js';
import type { DrillPlan } from '../plan.js';
import { GroupedSites, type SiteGroup } from './grouping.js';
import { NAMINGS, SiteNames } from './site-names.js';
import { countStartUpCalls, listSites, type KnownSite } from './sites.js';

/** These hit the first use of something, even while a server starts. */
const AT_FIRST_USE: ReadonlySet<FailureName> = new Set([
  'not-yet-visible',
  'key-store-unavailable',
  'short-pages',
]);

function aimAt({ call, key, process, firstInProcess }: KnownSite, nth: number): Target {
  return { call, nth, site: { key, process, nthInProcess: firstInProcess } };
}

export class Places {
  readonly failure: FailureName;
  readonly names: SiteNames;
  readonly #normal: Normal;
  readonly #all: readonly KnownSite[];
  readonly #grouped: GroupedSites;

  constructor(failure: FailureName, normal: Normal) {
    this.failure = failure;
    this.#normal = normal;
    this.#all = listSites(failure, normal);
    this.names = new SiteNames(this.#all, normal);
    this.#grouped = new GroupedSites(this.#all);
  }

  /** one for each place */
  get sites(): readonly KnownSite[] {
    return this.#grouped.sites;
  }

  get groups(): readonly SiteGroup[] {
    return this.#grouped.groups;
  }

  /** The sites that `--place` and `--call` leave. The first may name one among many of a kind. */
  select({ places, calls }: DrillPlan): KnownSite[] {
    const isNamed = (site: KnownSite): boolean =>
      !site.isUnseen && NAMINGS.some((naming) => places?.includes(this.names.format(site, naming)));
    const sites = places ? this.#all.filter(isNamed) : this.sites;
    return sites.filter(({ call }) => isWantedCall(call, calls));
  }

  /** Says why no run can aim at a site, if none can. */
  findObstacle(site: KnownSite): 'unseen' | 'own-fault' | 'start-up' | undefined {
    if (site.isUnseen) return 'unseen';
    if (site.withOwnFault === site.count) return 'own-fault';
    const isOnlyInStartUp = countStartUpCalls(site, this.#normal) >= site.count;
    return isOnlyInStartUp && !AT_FIRST_USE.has(this.failure) ? 'start-up' : undefined;
  }

  /**
   * Orders sites by their names, because threads may use them in any order. Each call comes once
   * before any comes twice, so that a drill which ends early has tried as many calls as it could.
   * Cryptographic calls come first.
   */
  sort(sites: readonly KnownSite[]): KnownSite[] {
    const name = (site: KnownSite): string => this.names.format(site, 'by name');
    const calls = FAILURES[this.failure]
      .listCalls(this.#normal)
      .toSorted((a, b) => Number(usesCryptography(b)) - Number(usesCryptography(a)));
    const ranked = [...Map.groupBy(sites, ({ call }) => call).values()].flatMap((ofCall) =>
      ofCall
        .toSorted((a, b) => name(a).localeCompare(name(b), 'en', { numeric: true }))
        .map((site, turn) => ({ site, rank: turn * calls.length + calls.indexOf(site.call) })),
    );
    return ranked.sort((a, b) => a.rank - b.rank).map(({ site }) => site);
  }

  /** The number of the call at a site that the failure is to hit. */
  chooseNth(site: KnownSite): number {
    if (AT_FIRST_USE.has(this.failure) || site.withOwnFault !== undefined) return 1;
    const startUpCalls = countStartUpCalls(site, this.#normal);
    const usual = chooseNth(site.count, startUpCalls);
    // a request that fails anyway, such as the Verify of a bad signature, would show nothing
    const successes = site.successes?.filter((nth) => nth > startUpCalls) ?? [];
    return successes.find((nth) => nth >= usual) ?? successes.at(-1) ?? usual;
  }

  /** Whether the call that the failure is to hit at a site fails in the normal run too. */
  failsAnyway(site: KnownSite): boolean {
    return site.hasFailed === true && !site.successes?.includes(this.chooseNth(site));
  }

  planRun(
    sites: readonly KnownSite[],
    plan: DrillPlan,
    findNth = (site: KnownSite): number => this.chooseNth(site),
  ): PlannedFailure {
    return {
      name: this.failure,
      ms: chooseDuration(this.failure, plan),
      targets: sites.map((site) => aimAt(site, findNth(site))),
      knownIds: [...this.#listIds(sites)],
    };
  }

  /**
   * A pool hands its work to other processes in each run.
   * @returns a run for one site's key in any process of the same name, if the command has several
   */
  widenRun(planned: PlannedFailure): PlannedFailure | undefined {
    const [target, ...others] = planned.targets;
    const wanted = target?.site?.process;
    const isSibling = ({ process }: Site): boolean =>
      process?.name === wanted?.name && process?.id !== wanted?.id;
    if (!target?.site || !wanted || others.length > 0) return undefined;
    if (!this.#normal.sites?.some(isSibling)) return undefined;
    const site = { ...target.site, isInAnyProcess: true };
    return { ...planned, targets: [{ call: target.call, nth: 1, site }] };
  }

  /** Whether the call with this number can only have been at this site. */
  isOnlySiteAt(site: KnownSite, nth: number): boolean {
    const spans = ({ call, first, last }: KnownSite): boolean =>
      call === site.call && nth >= first && nth <= last;
    return spans(site) && this.#all.filter(spans).length === 1;
  }

  /** The ids of the normal run's processes, and of its keys at the calls of some sites. */
  #listIds(chosen: readonly Site[]): Set<string> {
    const calls = new Set(chosen.map(({ call }) => call));
    const sites = this.#normal.sites ?? [];
    const keys = sites.filter(({ call }) => calls.has(call)).map(({ key }) => key);
    const subjects = [...keys, ...sites.map(({ process }) => process)];
    return new Set(subjects.flatMap((subject) => subject?.id ?? []));
  }

  /** Finds the normal run's site that corresponds to one of another run. */
  locate(hit: Site): KnownSite | undefined {
    const ids = this.#listIds([hit]);
    const isKnown = (id: string): boolean => ids.has(id);
    const isResource = this.failure === 'not-yet-visible';
    const hasKey = (site: KnownSite): boolean =>
      isResource
        ? site.key?.id === hit.key?.id
        : site.call === hit.call && isSameKey(hit.key, site.key, isKnown);
    const matches = this.#all.filter(
      (site) => !site.isUnseen && hasKey(site) && isSameProcess(hit.process, site.process, isKnown),
    );
    return matches.find((site) => site.key?.id === hit.key?.id) ?? matches[0];
  }

  findRepresentative(site: KnownSite): KnownSite {
    return this.#grouped.findRepresentative(site);
  }
}
