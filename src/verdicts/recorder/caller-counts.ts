import type { ApiCallEvent } from '../../audit/api-call.js';
import { LIMITS } from '../../core/limits.js';
import type { CallerCounts } from '../../protocol/keyspan/record.js';

export const nameAction = ({ service, action }: ApiCallEvent): string => `${service}:${action}`;

/** Once a list is full, all new names share one entry. */
export const findPlace = (list: ReadonlyMap<string, unknown>, name: string): string =>
  list.has(name) || list.size < LIMITS.record_entries_max ? name : 'others';

/** Counts requests by caller and action. All unknown actions of a service share one name. */
export class CallerCounter {
  readonly #callers = new Map<string, Record<string, number>>();

  get counts(): CallerCounts {
    return Object.fromEntries(this.#callers);
  }

  add(event: ApiCallEvent): void {
    const [caller, action] = [
      findPlace(this.#callers, event.caller.principal.arn),
      nameAction(event),
    ];
    const counts = this.#callers.get(caller) ?? {};
    counts[action] = (counts[action] ?? 0) + 1;
    this.#callers.set(caller, counts);
  }
}
