// Treats many sites of one kind, such as a loop over 500 keys, as a few. Pure.
import { LIMITS } from '../../../core/limits.js';
import type { KnownSite } from './sites.js';

/** Many sites, of which a few count as places. */
export interface SiteGroup {
  readonly call: string;
  /** what differs between them */
  readonly of: 'keys' | 'processes';
  readonly count: number;
  readonly places: number;
}

interface GroupingRule {
  readonly of: SiteGroup['of'];
  readonly findKind: (site: KnownSite) => readonly unknown[];
  readonly sizeMax: number;
}

const UUID = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/gi;
const WORD = /[a-z\d]+/gi;

/** `alias/tenant-17` and `alias/tenant-18` are of one kind, and `alias/master` is not. */
function findKeyKind({ key }: KnownSite): string | undefined {
  const name = key && (key.name ?? '').replaceAll(UUID, '*');
  // only numbers and hexadecimal ids vary within a kind, so `orders1` differs from `mail1`
  return name?.replaceAll(WORD, (word) =>
    /^[\da-f]+$/i.test(word) && /\d/.test(word) ? '*' : word.replaceAll(/\d+/g, '*'),
  );
}

const RULES: readonly GroupingRule[] = [
  {
    of: 'keys',
    findKind: (site) => [site.process?.id, findKeyKind(site)],
    sizeMax: LIMITS.drill_similar_sites_max,
  },
  // names that show no pattern
  { of: 'keys', findKind: (site) => [site.process?.id], sizeMax: LIMITS.drill_call_sites_max },
  {
    of: 'processes',
    findKind: (site) => [site.process?.name, findKeyKind(site), site.key?.order],
    sizeMax: LIMITS.drill_similar_sites_max,
  },
  {
    of: 'processes',
    findKind: (site) => [site.process?.name, site.key?.order],
    sizeMax: LIMITS.drill_call_sites_max,
  },
];

function divide(sites: readonly KnownSite[], { findKind }: GroupingRule): KnownSite[][] {
  const kinds = Map.groupBy(sites, (site) =>
    JSON.stringify([site.call, site.isUnseen, ...findKind(site)]),
  );
  return [...kinds.values()];
}

/** The first, the second, the middle and the last site of each large group count as places. */
export class GroupedSites {
  readonly groups: SiteGroup[] = [];
  /** the sites that count, in their original order */
  readonly sites: readonly KnownSite[];
  readonly #representatives = new Map<KnownSite, KnownSite>();

  constructor(all: readonly KnownSite[]) {
    let sites = all;
    for (const rule of RULES) {
      for (const members of divide(sites, rule)) this.#shrink(members, rule);
      sites = sites.filter((site) => !this.#representatives.has(site));
    }
    this.sites = sites;
  }

  /** The site that counts in place of this one. */
  findRepresentative(site: KnownSite): KnownSite {
    const representative = this.#representatives.get(site);
    return representative ? this.findRepresentative(representative) : site;
  }

  #shrink(members: readonly KnownSite[], { of, sizeMax }: GroupingRule): void {
    const middle = members[Math.floor(members.length / 2)];
    if (members.length <= sizeMax || !middle) return;
    const kept = new Set([members[0], members[1], middle, members.at(-1)]);
    for (const site of members) if (!kept.has(site)) this.#representatives.set(site, middle);
    this.groups.push({ call: middle.call, of, count: members.length, places: kept.size });
  }
}
