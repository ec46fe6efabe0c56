import type { ApplicationCall } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { Caller } from './process-order.js';

/**
 * Finds the requests that a fault of the command's own has hit. A test has sized its retries for
 * that fault, so the drill must add nothing, up to the first attempt that the fault lets through.
 */
export class OwnFaults {
  /** the calls that may be repeated next, by their names and processes */
  readonly #open = new BoundedMap<true>(LIMITS.drill_sites_max);
  readonly #calls = new WeakSet<ApplicationCall>();

  begin(call: ApplicationCall, { program }: Caller, { hasOwnFault = false }): void {
    const id = `${call.name} ${program}`;
    if (hasOwnFault || this.#open.has(id)) this.#calls.add(call);
    if (hasOwnFault) this.#open.set(id, true);
    else if (!call.isLengthQuery) this.#open.delete(id);
  }

  covers(call: ApplicationCall): boolean {
    return this.#calls.has(call);
  }
}
