import type { ApiCallEvent } from '../../audit/api-call.js';
import type { BreachEvent, RuleWatcher } from '../../audit/events.js';
import type { RuleBreach } from '../../core/call.js';
import type { ClientSocket } from '../../core/faults/application-faults.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { findSocketOwner } from './socket-owner.js';
import { AWS_RULES, type AwsRuleId } from '../../protocol/aws/rules.js';
import { FindingList } from '../../pkcs11/check/finding-list.js';
import type { ProgramFilter } from '../../protocol/keyspan/program-filter.js';
import type {
  CheckedRequest,
  Leniencies,
  RequestFinding,
  RequestReport,
} from '../../protocol/keyspan/request-check.js';
import type { RunningTests } from '../../testing/server/running-tests.js';
import { findUncertainties } from './request-rules.js';

/** The endpoints through which Keyspan calls KMS itself. */
const INTERNAL: ReadonlySet<string> = new Set(['seed', 's3', 'load']);

/** A request that is still running after this many others is checked after all. */
const IGNORED_MAX = 10_000;

/** Counts the requests that AWS would refuse. During `keyspan check`, it also lists them. */
export class RequestCheck implements RuleWatcher {
  readonly #tests: RunningTests;
  readonly #leniencies: Leniencies | undefined;
  readonly #findings = new FindingList<RequestFinding>();
  /** bounded, because all unknown actions of a service share one name */
  readonly #actions = new Map<string, number>();
  /** the ids of the newest requests of the programs that `--program` leaves out */
  readonly #ignored = new BoundedMap<true>(IGNORED_MAX);
  #programs: ProgramFilter | undefined;
  #isListing = false;
  #failed = 0;

  constructor(tests: RunningTests, leniencies: Leniencies | undefined) {
    this.#tests = tests;
    this.#leniencies = leniencies;
  }

  get report(): RequestReport {
    const requests = [...this.#actions.values()].reduce((sum, count) => sum + count, 0);
    const actions = Object.fromEntries(this.#actions);
    return { requests, failedRequests: this.#failed, actions, ...this.#findings.content };
  }

  startListing(programs?: ProgramFilter): void {
    this.#programs = programs;
    this.#findings.clear();
    this.#actions.clear();
    this.#failed = 0;
    this.#isListing = true;
  }

  noteArrival(requestId: string, socket: ClientSocket): void {
    if (this.#programs && !this.#programs.admits(findSocketOwner(socket)?.programName))
      this.#ignored.set(requestId, true);
  }

  noteRequest(event: ApiCallEvent): void {
    const isRefused = event.breaches?.some(({ isUncertain }) => !isUncertain);
    if (isRefused && this.#leniencies) this.#leniencies.requests += 1;
    if (this.#isListing && this.#isSelected(event)) this.#list(event);
  }

  noteBreach({ breach, action, ...request }: BreachEvent): void {
    if (!this.#isListing || this.#ignored.has(request.requestId)) return;
    this.#add(breach, { function: action, ...request, test: this.#tests.findName() });
  }

  #isSelected({ door, requestId, caller }: ApiCallEvent): boolean {
    // ReplicateKey, for example, has a second record in the other region
    if (caller.origin?.viaService === 'kms') return false;
    // Keyspan's own commands do not arrive over the network
    if (door === 'operator') return this.#programs?.admits('keyspan') ?? true;
    return !this.#ignored.has(requestId);
  }

  #list(event: ApiCallEvent): void {
    const { requestId, resource, breaches = [] } = event;
    const { arn: caller, account } = event.caller.principal;
    const name = `${event.service}:${event.action}`;
    if (!INTERNAL.has(event.door)) {
      this.#actions.set(name, (this.#actions.get(name) ?? 0) + 1);
      if (event.code !== undefined && event.code !== 'DryRunOperationException') this.#failed += 1;
    }
    const uncertainties = event.code === undefined ? findUncertainties(event) : [];
    for (const breach of [...breaches, ...uncertainties]) {
      const test = this.#tests.findNameByAccount(account);
      this.#add(breach, { function: name, caller, resource, requestId, test });
    }
  }

  #add(breach: RuleBreach, request: Omit<CheckedRequest, 'time'>): void {
    const rule = breach.rule as AwsRuleId;
    const {
      kind,
      subject,
      outcome = 'refused',
      reason,
      advice,
    } = { ...AWS_RULES[rule], ...breach };
    this.#findings.add({ subject, outcome }, () => {
      const test = request.test?.slice(0, LIMITS.p11_check_test_name_max_chars);
      const firstCall = { time: new Date().toISOString(), ...request, test };
      return { rule, kind, subject, outcome, reason, advice, count: 1, firstCall };
    });
  }
}
