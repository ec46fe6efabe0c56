import { LIMITS } from '../../../core/limits.js';
import {
  toSiteId,
  type CountedSite,
  type Subject,
} from '../../../protocol/keyspan/drill/drill-sites.js';
import type { CallKey } from './pkcs11-keys.js';

const NUMBER_CHARS = 8;

interface SiteCall {
  readonly call: string;
  readonly key: CallKey | undefined;
  readonly process: Subject | undefined;
  /** its number among all calls with its name */
  readonly nth: number;
}

/** Counts calls by their sites, and numbers each process's keys in the order of their first use. */
export class SiteCounts {
  readonly #sites = new Map<string, CountedSite>();
  /** by call and process */
  readonly #totals = new Map<string, { calls: number; keys: number }>();
  /** how many keys have one name, by call, process and name */
  readonly #namesakes = new Map<string, number>();
  /** the numbers of each site's first calls that have succeeded */
  readonly #successes = new Map<CountedSite, number[]>();

  /** in the order of their first calls */
  get all(): CountedSite[] {
    return [...this.#sites.values()].map((site) => ({
      ...site,
      ...(site.hasFailed && { successes: this.#successes.get(site)?.toSorted((a, b) => a - b) }),
    }));
  }

  /** @param nth the call's number at the site */
  noteSuccess(site: CountedSite, nth: number): void {
    const successes = this.#successes.get(site) ?? [];
    if (successes.length < LIMITS.drill_nth_max) successes.push(nth);
    this.#successes.set(site, successes);
  }

  countInProcess(call: string, process: Subject | undefined): number {
    return this.#totals.get(toSiteId({ call, process }))?.calls ?? 0;
  }

  countKeys(call: string, process: Subject | undefined): number {
    return this.#totals.get(toSiteId({ call, process }))?.keys ?? 0;
  }

  /** @returns undefined if the list has no room for a new site */
  add({ call, key, process, nth }: SiteCall): CountedSite | undefined {
    const totalsId = toSiteId({ call, process });
    const totals = this.#totals.get(totalsId) ?? { calls: 0, keys: 0 };
    const unnamed = key && { id: key.id, order: totals.keys + 1 };
    const id = toSiteId({ call, process, key: unnamed });
    let site = this.#sites.get(id);
    if (!site) {
      if (this.#sites.size >= LIMITS.drill_sites_max) return undefined;
      const named = unnamed && { ...unnamed, name: key.name && this.#name(totalsId, key.name) };
      const numbers = { count: 0, first: nth, last: nth, firstInProcess: totals.calls + 1 };
      site = { call, process, key: named, ...numbers };
      this.#sites.set(id, site);
      if (key) totals.keys += 1;
    }
    site.count += 1;
    site.last = nth;
    totals.calls += 1;
    this.#totals.set(totalsId, totals);
    return site;
  }

  /** Numbers the keys that share a name, such as an alias in two regions. */
  #name(totalsId: string, given: string): string {
    const name = given.slice(0, LIMITS.drill_name_chars_max - NUMBER_CHARS);
    const number = (this.#namesakes.get(`${totalsId} ${name}`) ?? 0) + 1;
    this.#namesakes.set(`${totalsId} ${name}`, number);
    return number === 1 ? name : `${name} #${number}`;
  }
}
