import type { ApiCallEvent } from '../../audit/api-call.js';
import { LIMITS } from '../../core/limits.js';
import type { CallerCounts } from '../../protocol/keyspan/record.js';

export const nameAction = ({ service, action }: ApiCallEvent): string => `${service}:${action}`;

/** Counts requests by caller and action. All unknown actions of a service share one name. */
export class CallerCounter {
  readonly #callers = new Map<string, Record<string, number>>();

  get counts(): CallerCounts {
    return Object.fromEntries(this.#callers);
  }

  add(event: ApiCallEvent): void {
    const { arn } = event.caller.principal;
    const hasRoom = this.#callers.has(arn) || this.#callers.size < LIMITS.record_entries_max;
    const [caller, action] = [hasRoom ? arn : 'others', nameAction(event)];
    const counts = this.#callers.get(caller) ?? {};
    counts[action] = (counts[action] ?? 0) + 1;
    this.#callers.set(caller, counts);
  }
}
