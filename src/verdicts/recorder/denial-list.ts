import type { ApiCallEvent } from '../../audit/api-call.js';
import { LIMITS } from '../../core/limits.js';
import { toDenialId, type Denial } from '../../protocol/keyspan/denial.js';
import { OTHERS } from '../../protocol/keyspan/record.js';
import { findCallerPlace, nameAction } from './caller-counts.js';
import { discloseDenial } from './disclosure.js';

/**
 * The denials of a record. Each pair of an action and a caller has a limit of its own, so that a
 * loop over the objects of a bucket leaves room for other denials.
 */
export class DenialList {
  /** the number of denied requests for which there was no room */
  unlisted = 0;
  readonly #byId = new Map<string, Denial>();
  /** the number of entries, by action and caller */
  readonly #sizes = new Map<string, number>();

  get size(): number {
    return this.#byId.size;
  }

  get entries(): Denial[] {
    return [...this.#byId.values()];
  }

  add(event: ApiCallEvent): void {
    const action = nameAction(event);
    const place = findCallerPlace(this.#sizes, `${action} ${event.caller.principal.arn}`);
    const denial = { action, caller: place.slice(`${action} `.length), ...discloseDenial(event) };
    const id = toDenialId(denial);
    const known = this.#byId.get(id);
    const size = this.#sizes.get(place) ?? 0;
    if (known) {
      this.#byId.set(id, { ...known, count: known.count + 1 });
    } else if (place === OTHERS || size >= LIMITS.record_denials_per_action_max) {
      this.unlisted += 1;
    } else {
      this.#byId.set(id, { ...denial, count: 1 });
      this.#sizes.set(place, size + 1);
    }
  }
}
