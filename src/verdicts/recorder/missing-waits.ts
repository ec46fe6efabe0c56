// The rule `missing-wait`. Unlike other findings, a later success withdraws this one.
import type { ApiCallEvent } from '../../audit/api-call.js';
import type { ActivationEvent } from '../../audit/events.js';
import { LIMITS } from '../../core/limits.js';
import type { CheckedRequest, RequestFinding } from '../../protocol/keyspan/request-check.js';
import { AWS_RULES } from '../../protocol/rules/aws-rules.js';
import { findPlace, joinSessions, nameAction } from './caller-counts.js';

/**
 * The requests that create, initialize or connect, with the parameters that say what they are meant
 * to achieve. A later attempt may differ in the others, such as a certificate or a password.
 */
const SET_UP_STEPS: Readonly<Partial<Record<string, readonly string[]>>> = {
  'cloudhsm:CreateCluster': ['SourceBackupId', 'SubnetIds'],
  'cloudhsm:CreateHsm': ['ClusterId', 'AvailabilityZone'],
  'cloudhsm:InitializeCluster': ['ClusterId'],
  'kms:CreateCustomKeyStore': ['CustomKeyStoreName'],
  'kms:ConnectCustomKeyStore': ['CustomKeyStoreId'],
  'kms:CreateKey': ['CustomKeyStoreId', 'XksKeyId', 'Description', 'Tags'],
};

/** Besides the request's resource, these tell the other requests of one action apart. */
const OTHER_PARAMS = ['CustomKeyStoreId', 'HsmId', 'EniId', 'EniIp', 'DestinationRegion'];

const ACTIVATE = 'ClusterActivate';

/** A text that is the same for all attempts to achieve one thing. */
function nameGoal(event: ApiCallEvent): string {
  const { caller, params = {}, key, resource } = event;
  const action = nameAction(event);
  const fields = SET_UP_STEPS[action];
  // after a request that creates something, its resource is the new one
  const target = fields ? undefined : (key ?? resource);
  const values = (fields ?? OTHER_PARAMS).map((field) => params[field]);
  return JSON.stringify([action, caller.principal.account, caller.region, target, values]);
}

function describeRefusal(firstCall: CheckedRequest): RequestFinding {
  const { kind, reason, advice } = AWS_RULES['missing-wait'];
  const common = { rule: 'missing-wait', kind, advice, count: 1, firstCall } as const;
  const { function: action } = firstCall;
  if (SET_UP_STEPS[action]) {
    const subject = `${action} was refused for a missing wait, and never succeeded`;
    return { ...common, subject, outcome: 'refused', reason };
  }
  return {
    ...common,
    subject: `${action} was refused during a slow operation, and never succeeded`,
    outcome: 'uncertain',
    reason: 'a wait may be missing, unless the program expects this error',
  };
}

/** Whether a request was refused for a missing wait. For a note, it is enough that it may be. */
export const lacksWait = (event: ApiCallEvent): boolean =>
  event.wasBlocked === true &&
  (event.detail?.kind === 'premature' || !SET_UP_STEPS[nameAction(event)]);

type Origin = Omit<CheckedRequest, 'time' | 'function'>;

/** The requests that were refused for a missing wait, and have not succeeded since. */
export class MissingWaits {
  /** grows whenever the findings change in more than a count */
  changes = 0;
  omittedNotes = 0;
  #omitted = 0;
  /** by their goals */
  readonly #refusals = new Map<string, { finding: RequestFinding; callers: Set<string> }>();

  /** One entry for each action. Subjects have no ids, so that a baseline fits every run. */
  get content(): { findings: RequestFinding[]; notes: RequestFinding[]; omitted: number } {
    const merged = new Map<string, RequestFinding>();
    for (const { finding } of this.#refusals.values()) {
      const known = merged.get(finding.subject);
      const count = finding.count + (known?.count ?? 0);
      merged.set(finding.subject, { ...(known ?? finding), count });
    }
    const all = [...merged.values()];
    return {
      findings: all.filter(({ outcome }) => outcome === 'refused'),
      notes: all.filter(({ outcome }) => outcome !== 'refused'),
      omitted: this.#omitted,
    };
  }

  get callersOfFindings(): Record<string, string[]> {
    const lists: Record<string, string[]> = {};
    for (const { finding, callers } of this.#refusals.values()) {
      lists[finding.subject] = [...new Set([...(lists[finding.subject] ?? []), ...callers])];
    }
    return lists;
  }

  noteRefusal(event: ApiCallEvent, origin: Origin): void {
    this.#add(nameGoal(event), { function: nameAction(event), ...origin });
  }

  noteSuccess(event: ApiCallEvent): void {
    if (this.#refusals.size > 0) this.#withdraw(nameGoal(event));
  }

  noteActivation({ cluster, requestId, isPremature }: ActivationEvent, test?: string): void {
    const goal = JSON.stringify([ACTIVATE, cluster]);
    if (!isPremature) return this.#withdraw(goal);
    this.#add(goal, { function: ACTIVATE, caller: 'admin', resource: cluster, requestId, test });
  }

  #add(goal: string, request: Omit<CheckedRequest, 'time'>): void {
    const known = this.#refusals.get(goal);
    if (!known && this.#refusals.size >= LIMITS.missing_waits_max) return this.#omit(request);
    const test = request.test?.slice(0, LIMITS.p11_check_test_name_max_chars);
    const finding = known
      ? { ...known.finding, count: known.finding.count + 1 }
      : describeRefusal({ time: new Date().toISOString(), ...request, test });
    const callers = known?.callers ?? new Set<string>();
    const caller = findPlace(callers, joinSessions(request.caller));
    if (!callers.has(caller)) this.changes += 1;
    this.#refusals.set(goal, { finding, callers: callers.add(caller) });
  }

  #omit({ function: action }: Pick<CheckedRequest, 'function'>): void {
    const count = SET_UP_STEPS[action] ? (this.#omitted += 1) : (this.omittedNotes += 1);
    if (count === 1) this.changes += 1;
  }

  #withdraw(goal: string): void {
    if (this.#refusals.delete(goal)) this.changes += 1;
  }
}
