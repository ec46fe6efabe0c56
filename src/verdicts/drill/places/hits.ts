// Finds the places of the normal run that another run has hit. Pure.
import type { Site } from '../../../protocol/keyspan/drill/drill-sites.js';
import type { Places } from './places.js';
import type { KnownSite } from './sites.js';

/** Where a row's failure was, or was to be, injected. */
export interface RowPlace {
  readonly name: string;
  /** whether the call with this number, among those with its name, can only have been here */
  readonly isOnlyPlaceAt: (nth: number) => boolean;
}

export interface Hit {
  readonly site: KnownSite;
  /** whether the key had another alias or label in the normal run */
  readonly isRenamed: boolean;
}

/** @param widened the planned site, if the run has let any worker stand in for its process */
export function locateHits(places: Places, hitSites: readonly Site[], widened?: KnownSite): Hit[] {
  return hitSites.flatMap((hit) => {
    const site = widened ?? places.locate(hit);
    return site ? { site, isRenamed: site.key?.name !== hit.key?.name } : [];
  });
}

export const describePlace = (places: Places, { site, isRenamed }: Hit): RowPlace => ({
  name: places.names.format(site, isRenamed ? 'by number' : 'by name'),
  isOnlyPlaceAt: (nth) => places.isOnlySiteAt(site, nth),
});
