import {
  DroppedResponse,
  isPkcs11Call,
  type ApplicationCall,
} from '../core/faults/application-faults.js';
import {
  TALLY,
  type CallCounter,
  type Counting,
  type Tally,
} from '../core/faults/counting-drill.js';
import { sum } from '../core/counts.js';
import { LIMITS } from '../core/limits.js';
import { startTime } from '../core/system/process-identity.js';
import type { Events } from '../audit/events.js';
import type {
  FiredFailure,
  LaterCalls,
  PlannedFailure,
  DrillObservation,
} from '../protocol/keyspan/drill.js';
import type { Drill, DrillStep } from '../faults/call-faults.js';
import { CLEANS_UP, isOperation } from '../protocol/keyspan/call-kinds.js';
import { OTHERS } from '../protocol/keyspan/record.js';
import { AftermathLog, type Relation } from './aftermath.js';
import { findPlace } from './caller-counts.js';
import { DrilledKeys } from './drilled-keys.js';
import type { HsmTrouble } from './hsm-trouble.js';
import type { ProgramFilter } from './program-filter.js';
import { findSocketOwner } from './socket-owner.js';
import { ORIGIN, Strikes } from './strikes.js';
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

type Caller = Pick<ApplicationCall, 'program' | 'programName'>;

/** It must be called while the program is still connected. */
const findCaller = (call: ApplicationCall): Caller =>
  (call.socket && findSocketOwner(call.socket)) ?? call;

interface DrillParts {
  readonly hsms: HsmTrouble;
  readonly events: Pick<Events, 'faultEvent'>;
  readonly programs: ProgramFilter | undefined;
  /** false if the failure has already struck in another installation */
  readonly claim: () => boolean;
}

/** The first call that the failure hit. */
interface Struck {
  readonly call: ApplicationCall;
  readonly caller: Caller;
  readonly atMs: number;
  readonly aftermath: AftermathLog;
  fired: FiredFailure;
  hasExited?: boolean;
}

/** One run of a drill's command: counts its calls, injects one failure, and notes what follows. */
export class DrillRun implements Drill, Disposable {
  counter: CallCounter | undefined;
  readonly keys: DrilledKeys;
  readonly #strikes: Strikes | undefined;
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
  #struck: Struck | undefined;
  #hasContinued = false;
  #uncounted = 0;
  readonly #beganAtMs = Date.now();
  #lastCallAtMs = 0;

  constructor(failure: PlannedFailure | undefined, { hsms, events, programs, claim }: DrillParts) {
    let isOurs: boolean | undefined;
    const mayStrike = (): boolean => (isOurs ??= claim());
    this.#strikes = failure && new Strikes(failure, { hsms, mayStrike });
    this.#losesLogin = failure?.name === 'login-lost';
    this.#programs = programs;
    this.keys = new DrilledKeys(failure?.name, (action) => {
      const call = this.#findRequest(action);
      if (!call || !this.#isDrilled(call)) return undefined;
      return (effect) => {
        if (!mayStrike()) return false;
        events.faultEvent({ action, origin: ORIGIN, effect });
        this.#noteStrike(call, { call: action, nth: this.#counts.get(action) ?? 0 });
        return true;
      };
    });
  }

  get observation(): DrillObservation {
    this.counter?.collect();
    const { keyStoreUse, newResourceUse } = this.keys;
    const { call, fired, atMs, aftermath } = this.#struck ?? {};
    const unansweredRequest = this.#strikes?.unanswered;
    return {
      beganAtMs: this.#beganAtMs,
      lastCallAtMs: this.#lastCallAtMs,
      calls: Object.fromEntries(this.#counts),
      completed: Object.fromEntries(this.#completed),
      timeline: [...this.#timeline.samples, [Date.now(), this.#countOperations()]],
      processes: this.#processes.size,
      programs: [...this.#programNames],
      jceCalls: [...this.#jceCalls],
      keyStoreUse,
      newResourceUse,
      hasStruckJce: call?.isJce,
      fired: fired && unansweredRequest ? { ...fired, error: NO_RESPONSE } : fired,
      firedAtMs: atMs,
      hasContinued: this.#hasContinued,
      later: [...this.#later.values()],
      aftermath: aftermath?.summary,
      unansweredRequest,
    };
  }

  /** the calls for whose names or errors the record had no room */
  get lostCalls(): number {
    return this.#uncounted + (this.#struck?.aftermath.unlistedErrors ?? 0);
  }

  get due(): PlannedFailure | undefined {
    return this.#strikes?.due;
  }

  begin(call: ApplicationCall): DrillStep {
    this.counter?.collect();
    const isDrilled = this.#isDrilled(call);
    const nth = isDrilled ? this.#count(call) : 0;
    const program = isDrilled && findCaller(call).program;
    if (program && this.#processes.size < PROCESSES_MAX) this.#processes.add(program);
    const relation = isDrilled ? this.#relate(call) : undefined;
    const injection = isDrilled ? this.#strikes?.decide(call, nth) : undefined;
    if (injection) this.#noteStrike(call, { call: call.name, nth });
    const note = (error?: string): void => {
      this.#running.delete(call);
      if (!error && nth > 0) add(this.#completed, call.name, 1);
      if (error && call.s3Request) this.#failedInKms.add(call.s3Request);
      if (error && this.#failedInKms.has(call)) return;
      if (call === this.#struck?.call) this.#struck.fired = { ...this.#struck.fired, error };
      else if (relation) this.#noteLater(call, relation, error);
    };
    const observe = async <T>(run: () => T | Promise<T>): Promise<T> => {
      if (!isPkcs11Call(call.name)) this.#running.add(call);
      try {
        const result = await run();
        note();
        return result;
      } catch (cause) {
        note(nameError(call, cause));
        throw cause;
      }
    };
    return { injection, observe };
  }

  findS3Request(): ApplicationCall | undefined {
    return [...this.#running].findLast(({ name }) => name.startsWith('s3:'));
  }

  findCounting(call: ApplicationCall): Counting | undefined {
    if (!this.#isDrilled(call)) return {};
    if (!this.#struck) return { tally: TALLY.BEFORE_FAILURE };
    if (this.#strikes?.isLasting(call)) return undefined;
    const { caller, aftermath, call: struck } = this.#struck;
    const reportsErrors = call.programName === caller.programName;
    const role = { reportsErrors, isSampled: reportsErrors && !aftermath.worksIn };
    if (call.program !== caller.program) return { ...role, tally: TALLY.OTHER_PROCESS };
    const isInSession = call.session !== undefined && call.session === struck.session;
    return { ...role, tally: isInSession ? TALLY.STRUCK_SESSION : TALLY.STRUCK_PROCESS };
  }

  noteCounted(name: string, tally: Tally, times: number): void {
    this.#lastCallAtMs = Date.now();
    add(this.#counts, name, times);
    if (tally === TALLY.FAILED) return;
    add(this.#completed, name, times);
    if (tally === TALLY.BEFORE_FAILURE) return;
    this.#hasContinued ||= !CLEANS_UP.test(name);
    const session = tally === TALLY.STRUCK_SESSION ? this.#struck?.call.session : undefined;
    const relation = tally === TALLY.OTHER_PROCESS ? 'other' : 'same process';
    this.#struck?.aftermath.noteSuccess({ name, session }, relation, times);
    if (relation === 'same process') this.#group({ name, session }, undefined, times);
  }

  noteFailed(call: ApplicationCall, error: string): void {
    this.counter?.collect();
    this.#count(call);
    const relation = this.#relate(call);
    if (relation) this.#noteLater(call, relation, error);
  }

  [Symbol.dispose](): void {
    this.#strikes?.[Symbol.dispose]();
    this.#timeline[Symbol.dispose]();
  }

  #countOperations(): number {
    this.counter?.collect();
    return sum([...this.#completed].map(([name, count]) => (isOperation(name) ? count : 0)));
  }

  /** Notes the call's program, and says whether `--program` selects it. */
  #isDrilled(call: ApplicationCall): boolean {
    if (this.#programs?.admits(findCaller(call).programName) === false) return false;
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
    const before = this.#counts.get(name);
    // callers can invent any number of actions
    const isFull = before === undefined && this.#counts.size >= LIMITS.drill_call_names_max;
    if (isFull) this.#uncounted += 1;
    if (isLengthQuery || isFull) return 0;
    this.#counts.set(name, (before ?? 0) + 1);
    if (isJce) this.#jceCalls.add(name);
    return (before ?? 0) + 1;
  }

  #noteStrike(call: ApplicationCall, site: FiredFailure): void {
    this.counter?.recall();
    this.#injected.add(call);
    if (this.#struck) {
      if (this.#relate(call)?.endsWith('process')) this.#struck.aftermath.noteStrike(call);
      return;
    }
    const caller = findCaller(call);
    const fired = { ...site, program: caller.programName };
    const aftermath = new AftermathLog(call, { calls: this.#counts, losesLogin: this.#losesLogin });
    this.#struck = { call, caller, fired, atMs: Date.now(), aftermath };
  }

  /** @returns undefined before the failure */
  #relate(call: ApplicationCall): Relation | undefined {
    const struck = this.#struck;
    if (!struck) return undefined;
    const { program, programName } = struck.caller;
    const caller = program === undefined ? {} : findCaller(call);
    // if either program is unknown, only the interface tells them apart
    const isSame =
      caller.program === undefined
        ? isPkcs11Call(call.name) === isPkcs11Call(struck.call.name)
        : caller.program === program;
    if (isSame) return 'same process';
    if (caller.programName !== programName) return 'other';
    // a healthy worker says nothing about the one beside it, but may replace one that has exited
    struck.hasExited ||= typeof program !== 'number' || startTime(program) === undefined;
    return struck.hasExited ? 'new process' : 'sibling';
  }

  #noteLater(call: ApplicationCall, relation: Relation, error: string | undefined): void {
    this.#strikes?.noteProgress();
    if (!error && !CLEANS_UP.test(call.name)) this.#hasContinued = true;
    if (call.isLengthQuery && !error) return;
    if (error) this.#struck?.aftermath.noteFailure(call, error, relation, this.#injected.has(call));
    else this.#struck?.aftermath.noteSuccess(call, relation);
    if (relation === 'same process') this.#group(call, error);
  }

  #group({ name: call, session }: ApplicationCall, error: string | undefined, times = 1): void {
    const sameSession = session !== undefined && session === this.#struck?.call.session;
    const id = `${call} ${error} ${sameSession}`;
    const count = (this.#later.get(id)?.count ?? 0) + times;
    if (count === times && this.#later.size >= LIMITS.drill_call_names_max) return;
    this.#later.set(id, { call, error, sameSession, count });
  }
}
