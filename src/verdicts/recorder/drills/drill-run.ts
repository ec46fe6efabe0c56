import {
  DroppedResponse,
  isPkcs11Call,
  type ApplicationCall,
  type ListRequest,
} from '../../../core/faults/application-faults.js';
import {
  TALLY,
  type CallCounter,
  type Counting,
  type Tally,
} from '../../../core/faults/counting-drill.js';
import { sum } from '../../../core/counts.js';
import { LIMITS } from '../../../core/limits.js';
import { startTime } from '../../../core/processes/process-identity.js';
import type { Events } from '../../../audit/events.js';
import type {
  FiredFailure,
  LaterCalls,
  PlannedFailure,
  DrillObservation,
} from '../../../protocol/keyspan/drill.js';
import type { Drill, DrillStep } from '../../../operator/faults/call-faults.js';
import { CLEANS_UP, isOperation } from '../../../protocol/keyspan/call-kinds.js';
import { OTHERS } from '../../../protocol/keyspan/record.js';
import { RecoveryLog, type Relation } from './recovery-log.js';
import { findPlace } from '../caller-counts.js';
import { AddedResources, isAddingChange } from './added-resources.js';
import { DrilledKeys } from './drilled-keys.js';
import type { HsmTrouble } from './hsm-trouble.js';
import type { ProgramFilter } from '../program-filter.js';
import type { RunningTests } from '../running-tests.js';
import { findSocketOwner } from '../socket-owner.js';
import { ORIGIN, Injector } from './injector.js';
import type { Caller } from './process-order.js';
import { isPagedList, ShortPages } from './short-pages.js';
import { Sites, type SitesParts } from './sites.js';
import { Timeline } from './timeline.js';

const NO_RESPONSE = 'no response';
const PROCESSES_MAX = 100_000;

function nameError(call: ApplicationCall, cause: unknown): string {
  if (cause instanceof DroppedResponse) return NO_RESPONSE;
  return call.nameError?.(cause) ?? (cause as { code?: string }).code ?? 'InternalFailure';
}

function add(counts: Map<string, number>, name: string, times: number): void {
  counts.set(name, (counts.get(name) ?? 0) + times);
}

/** Processes with different titles have different jobs, even if one interpreter runs them both. */
const isSameProgram = (first: Caller, second: Caller): boolean =>
  getCurrentName(first) === getCurrentName(second);

const getCurrentName = ({ programName, otherNames }: Caller): string | undefined =>
  otherNames?.[0] || programName;

/** It must be called while the program is still connected. */
const findCaller = (call: ApplicationCall): Caller =>
  (call.socket && findSocketOwner(call.socket)) ?? call;

interface DrillParts extends SitesParts {
  readonly hsms: HsmTrouble;
  readonly events: Pick<Events, 'faultEvent'>;
  readonly programs: ProgramFilter | undefined;
  readonly tests: Pick<RunningTests, 'findName' | 'hasSeenAny'>;
  /** false if the failure was already injected in another installation */
  readonly claim: () => boolean;
}

/** The first call that the failure hit. */
interface FailedCall {
  readonly call: ApplicationCall;
  readonly caller: Caller;
  readonly atMs: number;
  readonly recovery: RecoveryLog;
  readonly test: string | undefined;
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

const IGNORED: Position = { nth: 0, relation: undefined };

/** One run of a drill's command: counts its calls, injects one failure, and notes what follows. */
export class DrillRun implements Drill, Disposable {
  counter: CallCounter | undefined;
  readonly keys: DrilledKeys;
  readonly sites: Sites;
  readonly #seesEveryCall: boolean;
  readonly #injector: Injector | undefined;
  readonly #pages: ShortPages;
  readonly #added = new AddedResources();
  readonly #tests: DrillParts['tests'];
  readonly #losesLogin: boolean;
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
  #uncounted = 0;
  readonly #beganAtMs = Date.now();
  #lastCallAtMs = 0;

  constructor(failure: PlannedFailure | undefined, parts: DrillParts) {
    const { hsms, events, programs, tests, claim } = parts;
    let owner: 'unknown' | 'this installation' | 'another' = 'unknown';
    const mayInject = (): boolean => {
      if (owner === 'unknown') owner = claim() ? 'this installation' : 'another';
      return owner === 'this installation';
    };
    const sites = new Sites(failure, parts);
    this.sites = sites;
    this.#seesEveryCall = parts.seesEveryCall;
    this.#injector = failure && new Injector(failure, { hsms, mayInject, sites });
    this.#losesLogin = failure?.name === 'login-lost';
    this.#programs = programs;
    this.#tests = tests;
    // every installation of a run gets short pages, so that no program escapes them
    this.#pages = new ShortPages({
      action: failure?.name === 'short-pages' ? failure.call : undefined,
      noteInjection: (call) => {
        const { name, requestId } = call;
        events.faultEvent({ action: name, origin: ORIGIN, effect: 'an empty page', requestId });
        this.#noteInjection(call, { call: name, nth: this.#counts.get(name) ?? 0 });
      },
    });
    this.keys = new DrilledKeys(failure, sites, (action) => {
      const call = this.#findRequest(action);
      if (!call || !this.#isDrilled(call)) return undefined;
      const inject = (effect: string): boolean => {
        if (!mayInject()) return false;
        events.faultEvent({ action, origin: ORIGIN, effect });
        this.#noteInjection(call, { call: action, nth: this.#counts.get(action) ?? 0 });
        return true;
      };
      return { call, inject };
    });
  }

  get observation(): DrillObservation {
    this.counter?.collect();
    const { keyStoreUse, newResourceUse } = this.keys;
    const { call, fired, atMs, recovery, repeatedIn } = this.#failed ?? {};
    const unansweredRequest = this.#injector?.unanswered;
    return {
      beganAtMs: this.#beganAtMs,
      lastCallAtMs: this.#lastCallAtMs,
      calls: Object.fromEntries(this.#counts),
      completed: Object.fromEntries(this.#completed),
      added: this.#added.counts,
      timeline: [...this.#timeline.samples, [Date.now(), this.#countOperations()]],
      processes: this.#processes.size,
      programs: [...this.#programNames],
      jceCalls: [...this.#jceCalls],
      ...this.sites.observation,
      keyStoreUse,
      newResourceUse,
      lists: [...this.#pages.listed],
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

  get due(): PlannedFailure | undefined {
    return this.#injector?.due;
  }

  get hasFired(): boolean {
    return this.#failed !== undefined;
  }

  begin(call: ApplicationCall): DrillStep {
    this.counter?.collect();
    if (!this.#isDrilled(call)) {
      return { injection: undefined, observe: (run) => this.#observe(call, IGNORED, run) };
    }
    const nth = this.#count(call);
    const caller = findCaller(call);
    this.#noteProcess(caller);
    this.sites.begin(call, caller, nth);
    const position = { nth, relation: this.#relate(call) };
    const injection = this.#injector?.decide(call, nth);
    if (injection) this.#noteInjection(call, { call: call.name, nth });
    return { injection, observe: (run) => this.#observe(call, position, run) };
  }

  answer(call: ApplicationCall, request: ListRequest): Promise<object> {
    if (isAddingChange(call.name) && this.#isDrilled(call)) {
      return this.#added.perform(call.name, request).then((result) => {
        if (result.KeyMetadata) this.sites.noteCreatedKey(call, result.KeyMetadata.KeyId);
        return result;
      });
    }
    const isAffected = isPagedList(call.name) && this.#isDrilled(call);
    return isAffected ? this.#pages.answer(call, request) : request.perform(request.params);
  }

  findS3Request(): ApplicationCall | undefined {
    return [...this.#running].findLast(({ name }) => name.startsWith('s3:'));
  }

  findCounting(call: ApplicationCall): Counting | undefined {
    if (!this.#isDrilled(call)) return {};
    // a program that counts its own calls does not tell their keys
    if (!this.#failed && this.#seesEveryCall) return undefined;
    if (!this.#failed) return { tally: TALLY.BEFORE_FAILURE };
    if (this.#injector?.isLasting(call)) return undefined;
    const { caller, recovery, call: failed } = this.#failed;
    const reportsErrors = isSameProgram(call, caller);
    const role = { reportsErrors, isSampled: reportsErrors && !recovery.worksIn };
    if (call.program !== caller.program) return { ...role, tally: TALLY.OTHER_PROCESS };
    const isInSession = call.session !== undefined && call.session === failed.session;
    return { ...role, tally: isInSession ? TALLY.STRUCK_SESSION : TALLY.STRUCK_PROCESS };
  }

  noteCounted(name: string, tally: Tally, times: number): void {
    this.#lastCallAtMs = Date.now();
    add(this.#counts, name, times);
    if (tally === TALLY.FAILED) return;
    add(this.#completed, name, times);
    if (tally === TALLY.BEFORE_FAILURE) return;
    if (!CLEANS_UP.test(name)) this.#hasContinued = true;
    const session = tally === TALLY.STRUCK_SESSION ? this.#failed?.call.session : undefined;
    const relation = tally === TALLY.OTHER_PROCESS ? 'other' : 'same process';
    this.#failed?.recovery.noteSuccess({ name, session }, relation, times);
    if (relation === 'same process') this.#group({ name, session }, undefined, times);
  }

  noteFailed(call: ApplicationCall, error: string): void {
    this.counter?.collect();
    this.#count(call);
    const relation = this.#relate(call);
    if (relation) this.#noteLater(call, relation, error);
  }

  [Symbol.dispose](): void {
    this.#injector?.[Symbol.dispose]();
    this.#timeline[Symbol.dispose]();
  }

  async #observe<T>(
    call: ApplicationCall,
    position: Position,
    run: () => T | Promise<T>,
  ): Promise<T> {
    if (!isPkcs11Call(call.name)) this.#running.add(call);
    try {
      const result = await run();
      if (position.nth > 0) add(this.#completed, call.name, 1);
      this.#noteResult(call, position, undefined);
      return result;
    } catch (cause) {
      if (call.s3Request) this.#failedInKms.add(call.s3Request);
      if (!this.#failedInKms.has(call)) this.#noteResult(call, position, nameError(call, cause));
      throw cause;
    } finally {
      this.#running.delete(call);
    }
  }

  #noteResult(call: ApplicationCall, { relation }: Position, error: string | undefined): void {
    if (call === this.#failed?.call) this.#failed.fired = { ...this.#failed.fired, error };
    else if (relation) this.#noteLater(call, relation, error);
  }

  #noteProcess({ program }: Caller): void {
    if (program && this.#processes.size < PROCESSES_MAX) this.#processes.add(program);
  }

  #countOperations(): number {
    this.counter?.collect();
    return sum([...this.#completed].map(([name, count]) => (isOperation(name) ? count : 0)));
  }

  /** Notes the call's program, and says whether `--program` selects it. */
  #isDrilled(call: ApplicationCall): boolean {
    if (this.#programs) {
      const { programName, otherNames } = findCaller(call);
      if (!this.#programs.admits(programName, otherNames)) return false;
    }
    if (isPkcs11Call(call.name))
      this.#programNames.add(findPlace(this.#programNames, call.programName ?? OTHERS));
    return true;
  }

  /** Finds the request behind a KMS action. It has another name if it only refers to a key. */
  #findRequest(action: string): ApplicationCall | undefined {
    const running = [...this.#running];
    return running.findLast(({ name }) => name === action) ?? running.at(-1);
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
    this.counter?.recall();
    this.#injected.add(call);
    this.sites.noteInjection(call);
    if (this.#failed) {
      const relation = this.#relate(call);
      const hitsSameProgram = relation === 'same process' || relation === 'new process';
      if (hitsSameProgram) this.#failed.recovery.noteInjection(call);
      return;
    }
    const caller = findCaller(call);
    const fired = { ...site, program: caller.programName };
    const recovery = new RecoveryLog(call, { calls: this.#counts, losesLogin: this.#losesLogin });
    const test = this.#findTest(call);
    this.#failed = { call, caller, fired, atMs: Date.now(), recovery, test, hasExited: false };
  }

  #findTest(call: ApplicationCall): string | undefined {
    const { program } = findCaller(call);
    return this.#tests.findName(typeof program === 'number' ? program : undefined);
  }

  /** Call this after each success. Only a call of the failed call's own test can be its retry. */
  #noteRepetition(call: ApplicationCall): void {
    const failed = this.#failed;
    if (!failed?.recovery.worksIn || failed.repeatedIn || !this.#tests.hasSeenAny) return;
    const isSameTest = failed.test !== undefined && failed.test === this.#findTest(call);
    failed.repeatedIn = isSameTest ? 'same test' : 'other or unknown test';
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

  #group({ name: call, session }: ApplicationCall, error: string | undefined, times = 1): void {
    const sameSession = session !== undefined && session === this.#failed?.call.session;
    const id = `${call} ${error} ${sameSession}`;
    if (!this.#later.has(id) && this.#later.size >= LIMITS.drill_call_names_max) return;
    const count = (this.#later.get(id)?.count ?? 0) + times;
    this.#later.set(id, { call, error, sameSession, count });
  }
}
