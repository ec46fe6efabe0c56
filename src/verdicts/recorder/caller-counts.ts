import type { ApiCallEvent } from '../../audit/api-call.js';
import { LIMITS } from '../../core/limits.js';
import { lacksPermission } from '../../protocol/aws/denial-codes.js';
import { DIRECT_USER_AGENT, SET_UP_USER_AGENT } from '../../protocol/keyspan/key-actions.js';
import { OTHERS, type CallerCounts } from '../../protocol/keyspan/record.js';

export const nameAction = ({ service, action }: ApiCallEvent): string => `${service}:${action}`;

/** The endpoints through which Keyspan calls KMS itself. */
export const INTERNAL: ReadonlySet<string> = new Set(['seed', 's3', 'load']);

/** Whether a request comes from one of Keyspan's set-up commands, or from a hook. */
export const isSetUp = ({ door, caller: { origin } }: ApiCallEvent): boolean =>
  door === 'operator'
    ? origin?.userAgent !== DIRECT_USER_AGENT
    : origin?.userAgent === SET_UP_USER_AGENT || origin?.isSetUp === true;

export const isDenied = ({ code, detail }: ApiCallEvent): boolean =>
  code !== undefined && lacksPermission(code) && detail?.kind !== 'injected';

/** Once a list is full, all new names share one entry. */
export const findPlace = (
  list: Pick<ReadonlySet<string>, 'has' | 'size'>,
  name: string,
  max: number = LIMITS.record_entries_max,
): string => (list.has(name) || list.size < max ? name : OTHERS);

/** The name of all sessions of a role. SDKs name each session anew, so they would fill any list. */
export const joinSessions = (arn: string): string =>
  arn.replace(/(:assumed-role\/[^/]+\/).+/, '$1*');

/** Sessions have entries of their own while there is room, and as many more are kept for roles. */
export function findCallerPlace(list: ReadonlyMap<string, unknown>, name: string): string {
  if (findPlace(list, name) === name) return name;
  return findPlace(list, joinSessions(name), 2 * LIMITS.record_entries_max);
}

/** Counts requests by caller and action. All unknown actions of a service share one name. */
export class CallerCounter {
  /** the number of pairs of a caller and an action */
  size = 0;
  readonly #callers = new Map<string, Record<string, number>>();

  get counts(): CallerCounts {
    return Object.fromEntries(this.#callers);
  }

  add(event: ApiCallEvent): void {
    const [caller, action] = [
      findCallerPlace(this.#callers, event.caller.principal.arn),
      nameAction(event),
    ];
    const counts = this.#callers.get(caller) ?? {};
    if (counts[action] === undefined) this.size += 1;
    counts[action] = (counts[action] ?? 0) + 1;
    this.#callers.set(caller, counts);
  }
}
