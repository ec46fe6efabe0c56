import type { ApiCallEvent, RefusedCall } from '../../audit/api-call.js';
import type { ActivationEvent, BreachEvent, CallWatcher } from '../../audit/events.js';
import { UNSIGNED } from '../../auth/callers/caller-keys.js';
import { SEED_ACTION, type RuleBreach } from '../../core/call.js';
import { sum, sumCounts } from '../../core/counts.js';
import type { ClientSocket } from '../../core/faults/application-faults.js';
import { maskChosenIds } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { FindingList } from '../../pkcs11/check/finding-list.js';
import { lacksValidSignature } from '../../protocol/aws/credential-advice.js';
import { AWS_RULES } from '../../protocol/rules/aws-rules.js';
import { FIPS_RULES } from '../../protocol/rules/call-rules.js';
import { SEED_RULES } from '../../protocol/rules/check-rules.js';
import type { Denial } from '../../protocol/keyspan/denial.js';
import type { CheckTarget } from '../../protocol/keyspan/pkcs11-trace.js';
import { OTHERS, OWN_PROGRAM, UNKNOWN_CALLER, type Gap } from '../../protocol/keyspan/record.js';
import {
  toFailureId,
  type CheckedRequest,
  type FailedRequests,
  type RequestFinding,
  type RequestReport,
  type Unauthenticated,
} from '../../protocol/keyspan/request-check.js';
import type { RunningTests } from './running-tests.js';
import {
  CallerCounter,
  findPlace,
  INTERNAL,
  isDenied,
  isSetUp,
  joinSessions,
  nameAction,
} from './caller-counts.js';
import { DenialList } from './denial-list.js';
import { discloseAccessKeyId, shortenName } from './disclosure.js';
import { lacksWait, MissingWaits } from './missing-waits.js';
import type { ProgramFilter } from './program-filter.js';
import { findUncertainties } from './request-rules.js';
import { findSocketOwner } from './socket-owner.js';

/** The requests of HSM users can also break the rules of FIPS mode. */
const REQUEST_RULES = { ...AWS_RULES, ...FIPS_RULES, ...SEED_RULES };

/** The actions that change what no snapshot restores. */
const LASTING = /^cloudhsm:(?!Describe|Get|List)|^kms:\w+CustomKeyStore$/;

/** The actions whose work goes on after the response on AWS. */
const SLOW = new RegExp(
  '^(?:cloudhsm:(?:(?:Create|Delete)(?:Cluster|Hsm)|InitializeCluster|CopyBackupToRegion)|' +
    'kms:(?:(?:C|Disc)onnectCustomKeyStore|RotateKeyOnDemand))$',
);

/** A refused request may have an action or a region of any length. */
const NAME_MAX_CHARS = 128;

/** The first product in a User-Agent header, without its version. */
const nameClient = (userAgent = ''): string => /^[^/ ]{0,64}/.exec(userAgent)?.[0] ?? '';

/** A request that is still running after this many others is checked after all. */
const IGNORED_MAX = 10_000;

/** The part of a record that is about AWS requests. */
export class RequestLog implements CallWatcher {
  hasLastingChange = false;
  readonly #tests: RunningTests;
  readonly #programs: ProgramFilter | undefined;
  readonly #target: CheckTarget | undefined;
  readonly #findings = new FindingList<RequestFinding>();
  readonly #waits = new MissingWaits();
  readonly #callers = new CallerCounter();
  /** the ids of the newest requests of the programs that `--program` leaves out */
  readonly #ignored = new BoundedMap<true>(IGNORED_MAX);
  readonly #denials = new DenialList();
  readonly #failures = new Map<string, FailedRequests>();
  /** the ids of those failures. Each set has its own limit, so neither crowds out the other */
  readonly #failureIds = { keyless: new Set<string>(), others: new Set<string>() };
  /** the callers whose requests have succeeded */
  readonly #answered = new Set<string>();
  readonly #servedClients = new Set<string>();
  /** how often each slow action has succeeded */
  readonly slowSteps = new Map<string, number>();
  readonly #unserved = new Map<string, number>();
  readonly #callersOfFindings = new Map<string, Set<string>>();
  /** the sum of the sizes of those sets */
  #namedCallers = 0;
  #failed = 0;
  #setUp = 0;

  constructor(tests: RunningTests, programs: ProgramFilter | undefined, target?: CheckTarget) {
    this.#tests = tests;
    this.#programs = programs;
    this.#target = target;
  }

  get report(): RequestReport {
    const callers = this.#callers.counts;
    const actions = sumCounts(Object.values(callers));
    const requests = sum(Object.values(actions));
    const counts = { requests, failedRequests: this.#failed, setUpRequests: this.#setUp };
    const failures = [...this.#failures.values()];
    const [lasting, waits] = [this.#findings.content, this.#waits.content];
    const findings = [...lasting.findings, ...waits.findings];
    const notes = [...lasting.notes, ...waits.notes];
    const omitted = lasting.omitted + waits.omitted;
    const servedClients = [...this.#servedClients];
    return { ...counts, failures, servedClients, actions, callers, findings, notes, omitted };
  }

  /** grows whenever the record gains more than a count */
  get size(): number {
    const entries = this.#findings.size + this.#callers.size + this.#denials.size;
    const gaps = this.#unserved.size + this.slowSteps.size + Math.sign(this.#denials.unlisted);
    const successes = this.#answered.size + this.#servedClients.size;
    const outcomes = this.#failures.size + successes + this.#waits.changes;
    return entries + gaps + this.#namedCallers + outcomes;
  }

  /** Leaves out set-up commands, and the requests that were refused without an access key. */
  get hasProgramRequests(): boolean {
    return this.#answered.size + this.#failureIds.others.size > 0;
  }

  get callersOfFindings(): Record<string, string[]> {
    const lasting = [...this.#callersOfFindings].map(
      ([key, all]) => [key, Array.from(all)] as const,
    );
    return { ...Object.fromEntries(lasting), ...this.#waits.callersOfFindings };
  }

  get omittedNotes(): number {
    return this.#findings.omittedNotes + this.#waits.omittedNotes;
  }

  get denials(): Denial[] {
    return this.#denials.entries;
  }

  get gaps(): Gap[] {
    const unserved = [...this.#unserved].map(([subject, count]): Gap => {
      return { kind: 'unserved-request', subject, count };
    });
    return [...unserved, { kind: 'unlisted-denials', subject: '', count: this.#denials.unlisted }];
  }

  /** Whether `--program` leaves out a request that has arrived over the network. */
  readonly isIgnored = (requestId: string): boolean => this.#ignored.has(requestId);

  noteArrival(requestId: string, socket: ClientSocket): void {
    const owner = this.#programs && findSocketOwner(socket);
    if (this.#programs && !this.#programs.admits(owner?.programName, owner?.otherNames))
      this.#ignored.set(requestId, true);
  }

  noteRequest(event: ApiCallEvent): void {
    this.hasLastingChange ||= !event.isReadOnly && LASTING.test(nameAction(event));
    // the work is done, even if a program that `--program` leaves out has done it
    if (event.code === undefined) this.#waits.noteSuccess(event);
    if (this.#isSelected(event)) this.#list(event);
  }

  noteActivation(event: ActivationEvent): void {
    this.#waits.noteActivation(event, this.#tests.findSender(event));
  }

  noteUnserved(requestId: string, name: string): void {
    if (this.#ignored.has(requestId)) return;
    const subject = findPlace(this.#unserved, name);
    this.#unserved.set(subject, (this.#unserved.get(subject) ?? 0) + 1);
  }

  noteRefusal(call: RefusedCall, error: string): void {
    const { requestId, service, action, accessKeyId } = call;
    const isKeyless = accessKeyId === undefined;
    // browsers and health checks have no access key either, but ask for nothing that needs one
    if ((isKeyless && !lacksValidSignature(error)) || this.#ignored.has(requestId)) return;
    const name = `${service}:${action}`.slice(0, NAME_MAX_CHARS);
    const ids = this.#failureIds[isKeyless ? 'keyless' : 'others'];
    const cause = lacksValidSignature(error) && { unauthenticated: this.#describeSigner(call) };
    this.#addFailure({ action: name, error, caller: UNKNOWN_CALLER, ...cause }, ids);
  }

  noteBreach({ breach, wasEnforced, action, ...request }: BreachEvent): void {
    if (this.#ignored.has(request.requestId)) return;
    if (breach.rule in FIPS_RULES && this.#target !== 'cloudhsm-fips') return;
    const test = this.#tests.findSender(request);
    this.#add({ ...breach, wasEnforced }, { function: action, ...request, test });
  }

  #describeSigner(call: RefusedCall): Unauthenticated {
    const { requestId, accessKeyId, region } = call;
    const { fault = accessKeyId === undefined ? 'unsigned' : 'credentials' } = call;
    return {
      fault,
      accessKeyId: accessKeyId && discloseAccessKeyId(accessKeyId),
      region: fault === 'signature-region' ? region?.slice(0, NAME_MAX_CHARS) : undefined,
      client: nameClient(call.userAgent),
      test: this.#tests.findSender(call)?.slice(0, LIMITS.p11_check_test_name_max_chars),
      time: new Date().toISOString(),
      requestId,
    };
  }

  #isSelected({ door, requestId, caller, code }: ApiCallEvent): boolean {
    // a health check or a browser has asked for a path that Keyspan lacks
    if (code === 'NoSuchBucket' && (caller.credentials?.accessKeyId ?? UNSIGNED) === UNSIGNED)
      return false;
    // ReplicateKey, for example, has a second record in the other region
    if (caller.origin?.viaService === 'kms') return false;
    // Keyspan's own commands do not arrive over the network
    if (door === 'operator') return this.#programs?.admits(OWN_PROGRAM) ?? true;
    return !this.#ignored.has(requestId);
  }

  #list(event: ApiCallEvent): void {
    const { requestId, refusedBreach } = event;
    const breaches = refusedBreach
      ? [{ ...refusedBreach.breach, wasEnforced: true as const }]
      : (event.breaches ?? []);
    const resource = shortenName(event.resource);
    const { arn: caller } = event.caller.principal;
    const name = nameAction(event);
    if (!INTERNAL.has(event.door)) {
      this.#callers.add(event);
      const error = event.code === 'DryRunOperationException' ? undefined : event.code;
      if (isSetUp(event)) this.#setUp += 1;
      else if (error) this.#addFailure({ action: name, error, caller: joinSessions(caller) });
      else this.#noteAnswer(event);
      if (!isSetUp(event) && event.code === undefined && SLOW.test(name))
        this.slowSteps.set(name, (this.slowSteps.get(name) ?? 0) + 1);
      if (isDenied(event)) this.#denials.add(event);
      if (error && !refusedBreach) this.#failed += 1;
      if (error && lacksWait(event)) {
        const test = this.#findTest(event);
        this.#waits.noteRefusal(event, { caller, resource, requestId, test });
      }
    }
    const uncertainties = event.code === undefined ? findUncertainties(event) : [];
    for (const breach of [...breaches, ...uncertainties]) {
      const test = this.#findTest(event);
      this.#add(breach, { function: name, caller, resource, requestId, test });
    }
  }

  #noteAnswer({ caller: { principal, origin } }: ApiCallEvent): void {
    this.#answered.add(findPlace(this.#answered, joinSessions(principal.arn)));
    this.#servedClients.add(findPlace(this.#servedClients, nameClient(origin?.userAgent)));
  }

  #findTest({ requestId, caller: { principal, origin } }: ApiCallEvent): string | undefined {
    const { account } = principal;
    return this.#tests.findSender({ requestId, account, userAgent: origin?.userAgent });
  }

  /** A full list drops the action and the error first, because `report --as` needs the caller. */
  #addFailure(given: Omit<FailedRequests, 'count'>, ids = this.#failureIds.others): void {
    const unnamed = { action: OTHERS, error: OTHERS, caller: OTHERS };
    const entries = [given, { ...unnamed, caller: given.caller }];
    const fits = (one: typeof given, at: number): boolean =>
      ids.has(toFailureId(one)) || ids.size < (at + 1) * LIMITS.record_failures_max;
    const entry = entries.find(fits) ?? unnamed;
    const id = toFailureId(entry);
    ids.add(id);
    const known = this.#failures.get(id) ?? { ...entry, count: 0 };
    this.#failures.set(id, { ...known, count: known.count + 1 });
  }

  #add(
    breach: RuleBreach & Pick<RequestFinding, 'wasEnforced'>,
    request: Omit<CheckedRequest, 'time'>,
  ): void {
    const rule = breach.rule as RequestFinding['rule'];
    const {
      kind,
      subject,
      outcome = 'refused',
      reason,
      advice,
    } = { ...REQUEST_RULES[rule], ...breach };
    this.#findings.add({ subject, outcome }, () => {
      // a seed's policies concern every caller
      if (request.function !== SEED_ACTION) this.#callersOfFindings.set(subject, new Set());
      const test = request.test?.slice(0, LIMITS.p11_check_test_name_max_chars);
      const firstCall = { time: new Date().toISOString(), ...request, test };
      const masked = maskChosenIds(subject);
      const stableSubject = masked === subject ? undefined : masked;
      const words = { subject, stableSubject, reason, advice };
      const { wasEnforced } = breach;
      return { rule, kind, ...words, outcome, count: 1, wasEnforced, firstCall };
    });
    const callers = this.#callersOfFindings.get(subject);
    if (!callers) return;
    const caller = findPlace(callers, joinSessions(request.caller));
    if (!callers.has(caller)) this.#namedCallers += 1;
    callers.add(caller);
  }
}
