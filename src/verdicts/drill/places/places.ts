// The places of one failure, and the runs that try them (docs/reference/verdicts.md). Pure.
import type { FailureName, PlannedFailure } from '../../../protocol/keyspan/drill.js';
import {
  isSameKey,
  isSameProcess,
  type Site,
  type SiteTarget,
} from '../../../protocol/keyspan/drill-sites.js';
import { chooseDuration, chooseNth, type Normal } from '../failures.js';
import type { DrillPlan } from '../plan.js';
import { GroupedSites, type SiteGroup } from './grouping.js';
import { SiteNames } from './site-names.js';
import { countStartUpCalls, listSites, type KnownSite } from './sites.js';

/** These hit the first use of something, even while a server starts. */
const AT_FIRST_USE: ReadonlySet<FailureName> = new Set([
  'not-yet-visible',
  'key-store-unavailable',
  'short-pages',
]);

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

  /** Finds the sites that `--place` names, also among the many of one kind. */
  findByName(name: string): KnownSite[] {
    const hasName = (site: KnownSite): boolean =>
      this.names.format(site, 'by name') === name || this.names.format(site, 'by number') === name;
    return this.#all.filter((site) => site.unseen !== 'others' && hasName(site));
  }

  /** Whether a server has made all of a site's calls before it answered its first probe. */
  isOnlyInStartUp(site: KnownSite): boolean {
    return !AT_FIRST_USE.has(this.failure) && countStartUpCalls(site, this.#normal) >= site.count;
  }

  /** @returns undefined if no run can aim at this site */
  planRun(site: KnownSite, plan: DrillPlan): PlannedFailure | undefined {
    if (site.unseen === 'others' || this.isOnlyInStartUp(site)) return undefined;
    const run = { name: this.failure, call: site.call, ms: chooseDuration(this.failure, plan) };
    if (this.failure === 'short-pages') return run;
    const nth = AT_FIRST_USE.has(this.failure)
      ? 1
      : chooseNth(site.count, countStartUpCalls(site, this.#normal));
    if (site.unseen) return { ...run, nth };
    const aimed = { ...run, site: this.#aimAt(site, nth) };
    return AT_FIRST_USE.has(this.failure) ? aimed : { ...aimed, nth: 1 };
  }

  /**
   * A pool hands its work to other processes in each run.
   * @returns a run for the site's key in any process of the same name, if the command has several
   */
  widenRun(planned: PlannedFailure): PlannedFailure | undefined {
    const { site } = planned;
    const isSibling = ({ process }: Site): boolean =>
      process?.name === site?.process?.name && process?.id !== site?.process?.id;
    if (!site?.process || !this.#normal.sites?.some(isSibling)) return undefined;
    return { ...planned, site: { ...site, nth: 1, isInAnyProcess: true } };
  }

  /** Whether the call with this number can only have been at this site. */
  isOnlySiteAt(site: KnownSite, nth: number): boolean {
    const spans = ({ call, first, last }: KnownSite): boolean =>
      call === site.call && nth >= first && nth <= last;
    return spans(site) && this.#all.filter(spans).length === 1;
  }

  #aimAt(site: KnownSite, nth: number): SiteTarget {
    const { key, process, firstInProcess } = site;
    const otherIds = this.#listIds(site);
    otherIds.delete(key?.id ?? '');
    otherIds.delete(process?.id ?? '');
    return { key, process, otherIds: [...otherIds], nth, nthInProcess: firstInProcess };
  }

  /** The ids of the normal run's processes, and of its keys at a site's call. */
  #listIds({ call }: Site): Set<string> {
    const sites = this.#normal.sites ?? [];
    const keys = sites.filter((site) => site.call === call).map(({ key }) => key);
    const subjects = [...keys, ...sites.map(({ process }) => process)];
    return new Set(subjects.flatMap((subject) => subject?.id ?? []));
  }

  /** Finds the normal run's site that corresponds to one of another run. */
  locate(hit: Site): KnownSite | undefined {
    const ids = this.#listIds(hit);
    const isKnown = (id: string): boolean => ids.has(id);
    const isResource = this.failure === 'not-yet-visible';
    const hasKey = (site: KnownSite): boolean =>
      isResource
        ? site.key?.id === hit.key?.id
        : site.call === hit.call && isSameKey(hit.key, site.key, isKnown);
    const matches = this.#all.filter(
      (site) => !site.unseen && hasKey(site) && isSameProcess(hit.process, site.process, isKnown),
    );
    return matches.find((site) => site.key?.id === hit.key?.id) ?? matches[0];
  }

  /** Finds the site of a call that a run has hit without seeing its key or process. */
  locateCall(call: string): KnownSite | undefined {
    const isWhole = (site: KnownSite): boolean =>
      site.unseen === 'one' || this.failure === 'short-pages';
    return this.#all.find((site) => site.call === call && isWhole(site));
  }

  findRepresentative(site: KnownSite): KnownSite {
    return this.#grouped.findRepresentative(site);
  }
}
