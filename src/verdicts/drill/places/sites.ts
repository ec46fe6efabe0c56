// The sites of a normal run at which each failure can be injected. Pure.
import { sum } from '../../../core/counts.js';
import type { FailureName } from '../../../protocol/keyspan/drill/drill.js';
import { toSiteId, type CountedSite } from '../../../protocol/keyspan/drill/drill-sites.js';
import { FAILURES, type Normal } from '../failures.js';

/** A site of the normal run, or a stand-in for the calls whose sites Keyspan has not seen. */
export interface KnownSite extends CountedSite {
  /** set for the stand-in, whose calls found no room in the run's list of sites */
  readonly isUnseen?: true;
}

const createSite = (call: string, count: number): CountedSite => ({
  call,
  count,
  first: 1,
  last: count,
  firstInProcess: 1,
});

function listSitesOfCall(call: string, normal: Normal): KnownSite[] {
  const seen = (normal.sites ?? []).filter((site) => site.call === call);
  const drilledCalls = (normal.calls[call] ?? 0) - (normal.sparedCalls?.[call] ?? 0);
  const unseenCalls = drilledCalls - sum(seen.map(({ count }) => count));
  return unseenCalls > 0 ? [...seen, { ...createSite(call, unseenCalls), isUnseen: true }] : seen;
}

export function listSites(failure: FailureName, normal: Normal): readonly KnownSite[] {
  const calls = FAILURES[failure].listCalls(normal);
  switch (failure) {
    case 'not-yet-visible':
      return normal.firstUses ?? [];
    case 'key-store-unavailable':
      return (normal.sites ?? []).filter(({ usesKeyStore }) => usesKeyStore);
    case 'short-pages':
      // one run changes an action's lists for all keys and processes
      return calls.map((call) => createSite(call, 1));
    default:
      return calls.flatMap((call) => listSitesOfCall(call, normal));
  }
}

/** How many of a site's calls a server had made before it answered its first probe. */
export function countStartUpCalls(site: KnownSite, { probes }: Normal): number {
  if (site.isUnseen) return probes?.startUpCalls[site.call] ?? 0;
  const id = toSiteId(site);
  return probes?.startUpSites?.find((early) => toSiteId(early) === id)?.count ?? 0;
}
