import {
  DroppedResponse,
  isPkcs11Call,
  type ApplicationCall,
  type ListRequest,
} from '../../../core/faults/application-faults.js';
import { sum } from '../../../core/counts.js';
import { LIMITS } from '../../../core/limits.js';
import { startTime } from '../../../core/processes/process-identity.js';
import type { Events } from '../../../audit/events.js';
import type {
  FiredFailure,
  LaterCalls,
  PlannedFailure,
  DrillObservation,
} from '../../../protocol/keyspan/drill/drill.js';
import { showsFailedState } from '../../../core/faults/failed-states.js';
import type { Drill, DrillStep } from '../../../operator/faults/call-faults.js';
import { CLEANS_UP, isAwsChange, isOperation } from '../../../protocol/keyspan/drill/call-kinds.js';
import { OTHERS } from '../../../protocol/keyspan/record.js';
import type { Phase } from '../../../protocol/keyspan/test-actions.js';
import { RecoveryLog, type Relation } from './recovery-log.js';
import { findPlace } from '../caller-counts.js';
import { AwsChanges } from './aws-changes.js';
import { DrilledKeys } from './drilled-keys.js';
import { FailedAttempts } from './failed-attempts.js';
import type { HsmTrouble } from './hsm-trouble.js';
import type { ProgramFilter } from '../program-filter.js';
import type { RunningTests } from '../running-tests.js';
import { findSocketOwner } from '../socket-owner.js';
import { ORIGIN, Injector } from './injector.js';
import type { DrilledClusters } from './older-clusters.js';
import { OwnFaults } from './own-faults.js';
import type { Caller } from './process-order.js';
import { ServiceErrors } from './service-errors.js';
import { SetUpCalls, type SetUpParts } from './set-up-calls.js';
import { isPagedList, ShortPages } from './short-pages.js';
import { Sites, type SitesParts } from './sites.js';
import { Targets, type Claim } from './targets.js';
import { Timeline } from './timeline.js';

const NO_RESPONSE = 'no response';
const PROCESSES_MAX = 100_000;

function nameError(call: ApplicationCall, cause: unknown): string {
  if (cause instanceof DroppedResponse) return NO_RESPONSE;
  return call.nameError?.(cause) ?? (cause as { code?: string }).code ?? 'InternalFailure';
}

/** Processes with different titles have different jobs, even if one interpreter runs them both. */
const isSameProgram = (first: Caller, second: Caller): boolean =>
  getCurrentName(first) === getCurrentName(second);

const getCurrentName = ({ programName, otherNames }: Caller): string | undefined =>
  otherNames?.[0] || programName;

/** It must be called while the program is still connected. */
const findCaller = (call: ApplicationCall): Caller =>
  (call.socket && findSocketOwner(call.socket)) ?? call;

interface DrillParts extends SitesParts, SetUpParts {
  readonly hsms: HsmTrouble;
  readonly clusters: DrilledClusters;
  readonly events: Pick<Events, 'faultEvent'>;
  readonly programs: ProgramFilter | undefined;
  readonly tests: Pick<
    RunningTests,
    'findName' | 'hasSeenAny' | 'findRepeatable' | 'findHookPhase' | 'listAttempts' | 'plain'
  >;
  readonly claim: Claim;
}

/** The first call that the failure hit. */
interface FailedCall {
  readonly call: ApplicationCall;
  readonly caller: Caller;
  readonly atMs: number;
  readonly phase: Phase | undefined;
  readonly recovery: RecoveryLog;
  repeatedIn?: DrillObservation['repeatedIn'];
  fired: FiredFailure;
  hasExited: boolean;
}

/** Where a call stands in the run, at the moment when it begins. */
interface Position {
  /** its number among the calls with its name, or 0 if it does not count */
  readonly nth: number;
  /** undefined before the failure, and for a program that the drill leaves alone */
  readonly relation: Relation | undefined;
}

const NO_FAULT = { hasOwnFault: false };
const IGNORED: Position = { nth: 0, relation: undefined };

/** One run of a drill's command: counts its calls, injects its failure, and notes what follows. */
export class DrillRun implements Drill, Disposable {
  readonly keys: DrilledKeys;
  readonly sites: Sites;
  readonly attempts = new FailedAttempts();
  readonly #failure: PlannedFailure | undefined;
  readonly #targets: Targets;
  readonly #injector: Injector | undefined;
  readonly #pages: ShortPages;
  readonly #changes: AwsChanges;
  readonly #ownFaults = new OwnFaults();
  readonly #setUp: SetUpCalls;
  readonly #hitPhases = new Set<Phase>();
  readonly #errors = new ServiceErrors();
  readonly #tests: DrillParts['tests'];
  readonly #programs: ProgramFilter | undefined;
  readonly #counts = new Map<string, number>();
  readonly #completed = new Map<string, number>();
  readonly #jceCalls = new Set<string>();
  readonly #programNames = new Set<string>();
  readonly #later = new Map<string, LaterCalls>();
  /** the calls in progress, because KMS tells `DrilledKeys` only the action */
  readonly #running = new Set<ApplicationCall>();
  readonly #injected = new WeakSet<ApplicationCall>();
  /** the requests to S3 that only pass on an error of KMS */
  readonly #failedInKms = new WeakSet<ApplicationCall>();
  readonly #processes = new Set<Caller['program']>();
  readonly #timeline = new Timeline(() => this.#countOperations());
  #failed: FailedCall | undefined;
  #hasContinued = false;
  #hasReadState = false;
  #uncounted = 0;
  readonly #beganAtMs = Date.now();
  #lastCallAtMs = 0;

  constructor(failure: PlannedFailure | undefined, parts: DrillParts) {
    const { hsms, events, programs, tests, claim } = parts;
    const sites = new Sites(failure, parts);
    const targets = new Targets(failure?.targets ?? [], sites, claim);
    this.sites = sites;
    this.#targets = targets;
    this.#failure = failure;
    this.#injector = failure && new Injector(failure, { hsms, targets, sites });
    this.#changes = new AwsChanges(parts.findKms(), parts.clusters);
    this.#programs = programs;
    this.#tests = tests;
    this.#setUp = new SetUpCalls(parts);
    const noteInjection = (call: ApplicationCall, action: string, effect: string): void => {
      events.faultEvent({ action, origin: ORIGIN, effect, requestId: call.requestId });
      this.#noteInjection(call, { call: action, nth: this.#counts.get(action) ?? 0 });
    };
    // every installation of a run gets short pages, so that no program escapes them
    this.#pages = new ShortPages({
      actions: failure?.name === 'short-pages' ? failure.targets.map(({ call }) => call) : [],
      noteInjection: (call) => noteInjection(call, call.name, 'an empty page'),
    });
    const findRequest = (action: string): ApplicationCall | undefined => this.#findRequest(action);
    const isSetUp = (requestId: string): boolean =>
      [...this.#running].some((call) => call.requestId === requestId && this.#setUp.spares(call));
    this.keys = new DrilledKeys(failure, { sites, targets, findRequest, isSetUp, noteInjection });
  }

  get observation(): DrillObservation {
    const changes = this.#changes.observation;
    const shortened = [...this.#pages.shortened].map((name) => ({ call: name }));
    const { call, fired, atMs, recovery, repeatedIn } = this.#failed ?? {};
    const unansweredRequest = this.#injector?.unanswered;
    return {
      beganAtMs: this.#beganAtMs,
      lastCallAtMs: this.#lastCallAtMs,
      calls: Object.fromEntries(this.#counts),
      sparedCalls: this.#setUp.counts,
      completed: Object.fromEntries(this.#completed),
      ...changes,
      ...this.#errors.observation,
      cleanUps: { ...changes.cleanUps, C_DestroyObject: this.sites.cleanUps },
      hasReadState: this.#hasReadState,
      timeline: [...this.#timeline.samples, [Date.now(), this.#countOperations()]],
      processes: this.#processes.size,
      programs: [...this.#programNames],
      jceCalls: [...this.#jceCalls],
      ...this.sites.observation,
      hitSites: [...this.#targets.hitSites, ...shortened],
      hitPhases: [...this.#hitPhases],
      failedAttempts: this.attempts.all,
      lists: [...this.#pages.listed],
      kitLists: [...this.#pages.listedByKit],
      unreadPages: this.#pages.unread,
      overduePages: this.#pages.overdue,
      repeatedIn,
      hasStruckJce: call?.isJce,
      fired: fired && unansweredRequest ? { ...fired, error: NO_RESPONSE } : fired,
      firedAtMs: atMs,
      hasContinued: this.#hasContinued,
      later: [...this.#later.values()],
      aftermath: recovery?.summary,
      unansweredRequest,
    };
  }

  /** the calls for whose names or errors the record had no room */
  get lostCalls(): number {
    return this.#uncounted + (this.#failed?.recovery.unlistedErrors ?? 0);
  }

  get hasFired(): boolean {
    return this.#failed !== undefined;
  }

  mayFail(name: string): boolean {
    return this.#injector?.mayFail(name) === true;
  }

  begin(call: ApplicationCall, options = NO_FAULT): DrillStep {
    if (!this.#isDrilled(call)) {
      return { injection: undefined, observe: (run) => this.#observe(call, IGNORED, run) };
    }
    const position = this.#noteArrival(call, options);
    const { nth } = position;
    const injection = this.#isSpared(call) ? undefined : this.#injector?.decide(call, nth);
    if (injection) this.#noteInjection(call, { call: call.name, nth });
    return { injection, observe: (run) => this.#observe(call, position, run) };
  }

  noteProgram(call: ApplicationCall): void {
    this.sites.noteProgram(call);
    this.#setUp.noteProgram(call);
  }

  noteUnasked(call: ApplicationCall, error: string | undefined): void {
    if (this.#isDrilled(call)) this.#noteResult(call, this.#noteArrival(call, NO_FAULT), error);
  }

  async answer(call: ApplicationCall, request: ListRequest): Promise<object> {
    if (isAwsChange(call.name) && this.#isDrilled(call)) return await this.#change(call, request);
    const isAffected = isPagedList(call.name) && this.#isDrilled(call) && !this.#setUp.spares(call);
    const answer = await (isAffected
      ? this.#pages.answer(call, request)
      : request.perform(request.params));
    if (this.#failed && this.#isDrilled(call)) {
      this.#hasReadState ||= showsFailedState(this.#failed.call.name, answer);
    }
    return answer;
  }

  findS3Request(): ApplicationCall | undefined {
    return [...this.#running].findLast(({ name }) => name.startsWith('s3:'));
  }

  [Symbol.dispose](): void {
    this.#injector?.[Symbol.dispose]();
    this.#timeline[Symbol.dispose]();
  }

  #noteArrival(call: ApplicationCall, options: typeof NO_FAULT): Position {
    const nth = this.#count(call);
    const caller = findCaller(call);
    this.#noteProcess(caller);
    this.#ownFaults.begin(call, caller, options);
    if (nth > 0) this.#setUp.begin(call, caller);
    if (this.#setUp.spares(call)) this.sites.skip(call, caller);
    else this.sites.begin(call, caller, { nth, hasOwnFault: this.#ownFaults.covers(call) });
    return { nth, relation: this.#relate(call) };
  }

  #isSpared(call: ApplicationCall): boolean {
    return this.#ownFaults.covers(call) || this.#setUp.spares(call);
  }

  async #change(call: ApplicationCall, request: ListRequest): Promise<object> {
    const result = await this.#changes.perform(call, request, { isLost: this.#isLost(call) });
    const { KeyMetadata: key } = result as { KeyMetadata?: { KeyId: string } };
    if (key) this.sites.noteCreatedKey(call, key.KeyId);
    return result;
  }

  #isLost(call: ApplicationCall): boolean {
    return this.#failure?.name === 'response-lost' && this.#injected.has(call);
  }

  async #observe<T>(
    call: ApplicationCall,
    position: Position,
    run: () => T | Promise<T>,
  ): Promise<T> {
    if (!isPkcs11Call(call.name)) this.#running.add(call);
    try {
      const result = await run();
      this.#noteResult(call, position, call.failedState);
      return result;
    } catch (cause) {
      if (call.s3Request) this.#failedInKms.add(call.s3Request);
      if (!this.#failedInKms.has(call)) this.#noteResult(call, position, nameError(call, cause));
      throw cause;
    } finally {
      this.#running.delete(call);
    }
  }

  #noteResult(call: ApplicationCall, { nth, relation }: Position, error: string | undefined): void {
    this.sites.noteResult(call, error);
    if (error) this.#errors.noteError(call, error, () => this.#findTest(call));
    if (nth > 0 && (!error || this.#isLost(call)))
      this.#completed.set(call.name, (this.#completed.get(call.name) ?? 0) + 1);
    if (call === this.#failed?.call) this.#failed.fired = { ...this.#failed.fired, error };
    else if (relation) this.#noteLater(call, relation, error);
  }

  #noteProcess({ program }: Caller): void {
    if (program && this.#processes.size < PROCESSES_MAX) this.#processes.add(program);
  }

  #countOperations(): number {
    return sum([...this.#completed].map(([name, count]) => (isOperation(name) ? count : 0)));
  }

  /** Notes the call's program, and says whether `--program` selects it. */
  #isDrilled(call: ApplicationCall): boolean {
    if (call.isSetUp) return false;
    if (this.#programs) {
      const { programName, otherNames } = findCaller(call);
      if (!this.#programs.admits(programName, otherNames)) return false;
    }
    if (isPkcs11Call(call.name))
      this.#programNames.add(findPlace(this.#programNames, call.programName ?? OTHERS));
    return true;
  }

  /**
   * Finds the request behind a KMS action. It has another name if it only refers to a key.
   * @returns undefined if the drill leaves that request alone
   */
  #findRequest(action: string): ApplicationCall | undefined {
    const running = [...this.#running];
    const call = running.findLast(({ name }) => name === action) ?? running.at(-1);
    return call && this.#isDrilled(call) && !this.#isSpared(call) ? call : undefined;
  }

  /** @returns the call's number, or 0 if it does not count */
  #count({ name, isLengthQuery, isJce }: ApplicationCall): number {
    this.#lastCallAtMs = Date.now();
    // callers can invent any number of actions
    if (!this.#counts.has(name) && this.#counts.size >= LIMITS.drill_call_names_max) {
      this.#uncounted += 1;
      return 0;
    }
    if (isLengthQuery) return 0;
    const nth = (this.#counts.get(name) ?? 0) + 1;
    this.#counts.set(name, nth);
    if (isJce) this.#jceCalls.add(name);
    return nth;
  }

  #noteInjection(call: ApplicationCall, site: FiredFailure): void {
    this.#injected.add(call);
    this.sites.noteInjection(call);
    this.#noteHitTests(call);
    if (this.#failed) {
      const relation = this.#relate(call);
      const hitsSameProgram = relation === 'same process' || relation === 'new process';
      if (hitsSameProgram) this.#failed.recovery.noteInjection(call);
      return;
    }
    const caller = findCaller(call);
    // short pages hit every test that reads the list, and the first one may not be at fault
    const test = this.#failure?.name === 'short-pages' ? undefined : this.#findTest(call);
    const fired = { ...site, program: caller.programName, test };
    const losesLogin = this.#failure?.name === 'login-lost';
    const recovery = new RecoveryLog(call, { calls: this.#counts, losesLogin });
    this.#changes.older.noteFailure(call);
    const phase = this.#setUp.findPhase(call, caller);
    this.#failed = { call, caller, phase, fired, atMs: Date.now(), recovery, hasExited: false };
  }

  #noteHitTests(call: ApplicationCall): void {
    const caller = findCaller(call);
    const pid = typeof caller.program === 'number' ? caller.program : undefined;
    const attempts = this.#tests.listAttempts(pid);
    this.attempts.noteHit([...attempts, ...this.#tests.plain.list(pid)]);
    const phase = this.#setUp.findPhase(call, caller);
    if (phase || attempts.length > 0) this.#hitPhases.add(phase ?? 'test');
  }

  #findTest(call: ApplicationCall): string | undefined {
    const { program } = findCaller(call);
    return this.#tests.findName(typeof program === 'number' ? program : undefined);
  }

  /** Call this after each success. Only a call of the failed call's own test can be its retry. */
  #noteRepetition(call: ApplicationCall): void {
    const failed = this.#failed;
    if (!failed?.recovery.worksIn || failed.repeatedIn || !this.#tests.hasSeenAny) return;
    const { test } = failed.fired;
    const isSameTest = test !== undefined && test === this.#findTest(call);
    // a tear-down may log in by itself, as the next test does
    const isSamePhase = failed.phase === this.#setUp.findPhase(call, findCaller(call));
    failed.repeatedIn = isSameTest && isSamePhase ? 'same test' : 'other or unknown test';
  }

  /** @returns undefined before the failure */
  #relate(call: ApplicationCall): Relation | undefined {
    const failed = this.#failed;
    if (!failed) return undefined;
    const { program } = failed.caller;
    const caller = program === undefined ? {} : findCaller(call);
    // if either program is unknown, only the interface tells them apart
    const isSame =
      caller.program === undefined
        ? isPkcs11Call(call.name) === isPkcs11Call(failed.call.name)
        : caller.program === program;
    if (isSame) return 'same process';
    if (!isSameProgram(caller, failed.caller)) return 'other';
    // a healthy worker says nothing about the one beside it, but may replace one that has exited
    failed.hasExited ||= typeof program !== 'number' || startTime(program) === undefined;
    return failed.hasExited ? 'new process' : 'sibling';
  }

  #noteLater(call: ApplicationCall, relation: Relation, error: string | undefined): void {
    this.#injector?.noteProgress();
    if (this.#mayBeRetry(call, relation)) this.#errors.noteRetry(call, error);
    if (error) {
      const isInjected = this.#injected.has(call);
      this.#failed?.recovery.noteFailure(call, error, relation, { isInjected });
    } else {
      if (!CLEANS_UP.test(call.name)) this.#hasContinued = true;
      if (call.isLengthQuery) return;
      this.#failed?.recovery.noteSuccess(call, relation);
      this.#noteRepetition(call);
    }
    if (relation === 'same process') this.#group(call, error);
  }

  #mayBeRetry(call: ApplicationCall, relation: Relation): boolean {
    if (this.#failure?.name !== 'request-refused' || call.name !== this.#failed?.call.name)
      return false;
    // later calls come from the test runner's retry, and not from the program's
    if (this.attempts.hasHitFailed) return false;
    const isSameJob = relation === 'same process' || relation === 'new process';
    return isSameJob && this.#findTest(call) === this.#failed.fired.test;
  }

  #group({ name: call, session }: ApplicationCall, error: string | undefined): void {
    const sameSession = session !== undefined && session === this.#failed?.call.session;
    const id = `${call} ${error} ${sameSession}`;
    if (!this.#later.has(id) && this.#later.size >= LIMITS.drill_call_names_max) return;
    const count = (this.#later.get(id)?.count ?? 0) + 1;
    this.#later.set(id, { call, error, sameSession, count });
  }
}
