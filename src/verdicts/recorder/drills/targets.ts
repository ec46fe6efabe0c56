// Decides at which calls a run's failure begins: once for each of its targets.
import type { ApplicationCall } from '../../../core/faults/application-faults.js';
import type { Target } from '../../../protocol/keyspan/drill/drill.js';
import type { Site } from '../../../protocol/keyspan/drill/drill-sites.js';
import type { Sites } from './sites.js';

/** @returns false if another installation of the run has already hit the target with this index */
export type Claim = (index: number) => boolean;

export class Targets {
  /** those that have not been hit, by their indexes */
  readonly #pending: Map<number, Target>;
  readonly #hits: (() => Site)[] = [];
  readonly #sites: Sites;
  readonly #claim: Claim;

  constructor(targets: readonly Target[], sites: Sites, claim: Claim) {
    this.#pending = new Map(targets.entries());
    this.#sites = sites;
    this.#claim = claim;
  }

  awaits(name: string): boolean {
    return [...this.#pending.values()].some(({ call }) => call === name);
  }

  /** A watched program tells a call's key only when the call has ended, so they are found late. */
  get hitSites(): Site[] {
    return this.#hits.map((find) => find());
  }

  /**
   * @param count the call's number among those with its name, for a target without a site
   * @returns whether the failure begins at this call
   */
  takeCall(call: ApplicationCall, count = Infinity): boolean {
    const isDue = ({ call: name, site, nth }: Target): boolean =>
      name === call.name && (site ? this.#sites.isAt(call, site, nth) : count >= nth);
    return this.#take(isDue, () => this.#sites.find(call) ?? { call: call.name });
  }

  /** @returns whether the failure begins at this first use of a new resource */
  takeResource(firstUse: Site): boolean {
    const isDue = ({ site }: Target): boolean => !site || this.#sites.isResource(firstUse, site);
    return this.#take(isDue, () => firstUse);
  }

  #take(isDue: (target: Target) => boolean, findSite: () => Site): boolean {
    for (const [index, target] of this.#pending) {
      if (!isDue(target)) continue;
      this.#pending.delete(index);
      if (!this.#claim(index)) continue;
      this.#hits.push(findSite);
      return true;
    }
    return false;
  }
}
