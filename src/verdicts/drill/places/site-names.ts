// The names of a drill's places. `--place` and baselines compare them, so they must stay.
import { printable } from '../../../core/text/printable-text.js';
import type { DrillObservation } from '../../../protocol/keyspan/drill/drill.js';
import type { Site } from '../../../protocol/keyspan/drill/drill-sites.js';
import { nameOwnCall } from '../call-names.js';

/**
 * A key whose alias or label differs from run to run is known by its number. For people, the
 * creation and the first use of a key have the name that its other calls give it.
 */
export const NAMINGS = ['by name', 'by number', 'for people'] as const;
export type KeyNaming = (typeof NAMINGS)[number];

function nameKey({ key, knownAs }: Site, naming: KeyNaming): string | undefined {
  if (naming === 'for people' && knownAs !== undefined) return knownAs;
  const name = naming === 'by number' ? undefined : key?.name;
  return key && printable(name ?? `key ${key.order}`);
}

const byStart = ({ process: first }: Site, { process: second }: Site): number =>
  (first?.started ?? 0) - (second?.started ?? 0) || (first?.order ?? 0) - (second?.order ?? 0);

/**
 * Numbers only the processes that nothing else tells apart, and in the order of their starts,
 * because parallel processes make their first calls in any order.
 */
function numberProcesses(sites: readonly Site[], naming: KeyNaming): Map<Site, number> {
  const alike = Map.groupBy(sites, (site) =>
    JSON.stringify([site.call, nameKey(site, naming), site.process?.name]),
  );
  const entries = [...alike.values()].flatMap((members) =>
    members.toSorted(byStart).map((site, at) => [site, at + 1] as const),
  );
  return new Map(entries);
}

export class SiteNames {
  readonly #normal: Pick<DrillObservation, 'jceCalls'>;
  readonly #numbers: Readonly<Record<KeyNaming, ReadonlyMap<Site, number>>>;

  constructor(sites: readonly Site[], normal: Pick<DrillObservation, 'jceCalls'>) {
    this.#normal = normal;
    this.#numbers = {
      'by name': numberProcesses(sites, 'by name'),
      'by number': numberProcesses(sites, 'by number'),
      'for people': numberProcesses(sites, 'for people'),
    };
  }

  describe(site: Site, naming: KeyNaming = 'by name'): { key?: string; process?: string } {
    const key = nameKey(site, naming);
    const number = this.#numbers[naming].get(site) ?? 1;
    const name = site.process && printable(site.process.name ?? '');
    const process = name && (number === 1 ? name : `${name} #${number}`);
    return { ...(key && { key }), ...(process && { process }) };
  }

  /** For example, `Encrypt with alias/orders in node job.js #2`. */
  format(site: Site, naming: KeyNaming): string {
    const { key, process } = this.describe(site, naming);
    const withKey = key ? ` with ${key}` : '';
    const inProcess = process ? ` in ${process}` : '';
    return nameOwnCall(site.call, this.#normal) + withKey + inProcess;
  }
}
