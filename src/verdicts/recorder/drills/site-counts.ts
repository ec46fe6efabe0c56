import { LIMITS } from '../../../core/limits.js';
import { toSiteId, type CountedSite, type Subject } from '../../../protocol/keyspan/drill-sites.js';
import type { CallKey } from './pkcs11-keys.js';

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

  /** in the order of their first calls */
  get all(): CountedSite[] {
    return [...this.#sites.values()].map((site) => ({ ...site }));
  }

  countInProcess(call: string, process: Subject | undefined): number {
    return this.#totals.get(toSiteId({ call, process }))?.calls ?? 0;
  }

  /** @returns undefined if the list has no room for a new site */
  add({ call, key, process, nth }: SiteCall): CountedSite | undefined {
    const totalsId = toSiteId({ call, process });
    const totals = this.#totals.get(totalsId) ?? { calls: 0, keys: 0 };
    const name = key?.name?.slice(0, LIMITS.drill_name_chars_max);
    const found = { call, process, key: key && { id: key.id, name, order: totals.keys + 1 } };
    let site = this.#sites.get(toSiteId(found));
    if (!site) {
      if (this.#sites.size >= LIMITS.drill_sites_max) return undefined;
      site = { ...found, count: 0, first: nth, last: nth, firstInProcess: totals.calls + 1 };
      this.#sites.set(toSiteId(found), site);
      if (key) totals.keys += 1;
    }
    site.count += 1;
    site.last = nth;
    totals.calls += 1;
    this.#totals.set(totalsId, totals);
    return site;
  }
}
