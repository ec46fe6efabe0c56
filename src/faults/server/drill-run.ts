import {
  DroppedResponse,
  isPkcs11Call,
  type ApplicationCall,
} from '../../core/faults/application-faults.js';
import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { Events } from '../../audit/events.js';
import type {
  FailureName,
  FiredFailure,
  LaterCalls,
  PlannedFailure,
  RunObservation,
} from '../../protocol/keyspan/drill.js';
import { DrilledKeys } from './drilled-keys.js';
import type { HsmTrouble } from './hsm-trouble.js';
import type { Injection } from './injection.js';
import { findSocketOwner } from './socket-owner.js';

const ORIGIN = 'the drill';
/** The calls that fail without an HSM. A library can answer the others, such as C_CloseSession. */
const NEEDS_HSM = /^C_(?!Get(?:Slot|Token|Mechanism)|Close|Logout|FindObjectsFinal|SessionCancel)/;
const CLEANS_UP = /^C_(?:Close|Logout|DestroyObject|SessionCancel|GetSessionInfo)/;

const error = (code: string, when: Injection['when'] = 'before'): Injection => ({
  origin: ORIGIN,
  when,
  action: { do: 'error', code },
});

const disturb = (what: string, run: () => Promise<void>): Injection => ({
  origin: ORIGIN,
  when: 'before',
  action: { do: 'disturb', what, run },
});

/** What a failure does to the call at which it strikes. `DrilledKeys` has the other failures. */
const STRIKES: {
  readonly [N in FailureName]?: (call: ApplicationCall, hsms: HsmTrouble) => Injection;
} = {
  'hsm-dies': (call, hsms) => disturb('an HSM dies', () => hsms.kill(call.findHsm?.())),
  'hsm-hangs': (call, hsms) => disturb('an HSM hangs', async () => hsms.hang(call.findHsm?.())),
  'hsms-away': () => error('CKR_DEVICE_REMOVED'),
  'session-lost': () => error('CKR_SESSION_HANDLE_INVALID'),
  'login-lost': () => error('CKR_USER_NOT_LOGGED_IN'),
  'cloudhsm-throttles': () => error('CKR_FUNCTION_FAILED'),
  'kms-throttles': () => error('ThrottlingException'),
  'kms-internal-error': () => error('KMSInternalException'),
  'response-lost': ({ name }) =>
    isPkcs11Call(name)
      ? error('CKR_DEVICE_ERROR', 'after')
      : { origin: ORIGIN, when: 'after', action: { do: 'drop' } },
};

function nameError(call: ApplicationCall, cause: unknown): string {
  if (cause instanceof DroppedResponse) return 'no response';
  return call.nameError?.(cause) ?? (cause as { code?: string }).code ?? 'InternalFailure';
}

const findProgram = ({ program, socket }: ApplicationCall): ApplicationCall['program'] =>
  program ?? (socket && findSocketOwner(socket));

/** One call during a drill. */
interface DrillStep {
  readonly injection: Injection | undefined;
  /** Runs the call, and notes its result. */
  observe<T>(run: () => T | Promise<T>): Promise<T>;
}

/** One run of a drill's command: counts its calls, injects one failure, and notes what follows. */
export class DrillRun {
  readonly keys: DrilledKeys;
  readonly #failure: PlannedFailure | undefined;
  readonly #hsms: HsmTrouble;
  readonly #counts = new Map<string, number>();
  readonly #completed = new Map<string, number>();
  readonly #jceCalls = new Set<string>();
  readonly #later = new Map<string, LaterCalls>();
  #fired: FiredFailure | undefined;
  /** the call at which the failure struck */
  #struck: (ApplicationCall & { readonly atMs: number }) | undefined;
  /** the newest call of each name, because KMS tells `DrilledKeys` only the action */
  readonly #newest = new Map<string, ApplicationCall>();
  #hasContinued = false;
  #outageEnd: Deadline = 0;

  constructor(
    failure: PlannedFailure | undefined,
    { hsms, events }: { readonly hsms: HsmTrouble; readonly events: Pick<Events, 'faultEvent'> },
  ) {
    this.#failure = failure;
    this.#hsms = hsms;
    this.keys = new DrilledKeys(failure?.name, (action, code) => {
      events.faultEvent({ action, origin: ORIGIN, effect: `${code} before the call` });
      if (this.#fired) return;
      this.#fired = { call: action, nth: this.#counts.get(action) ?? 0, error: code };
      this.#noteStruck(this.#newest.get(action) ?? { name: action });
    });
  }

  get observation(): RunObservation {
    const { keyStoreUse, newResourceUse } = this.keys;
    return {
      calls: Object.fromEntries(this.#counts),
      completed: Object.fromEntries(this.#completed),
      jceCalls: [...this.#jceCalls],
      keyStoreUse,
      newResourceUse,
      hasStruckJce: this.#struck?.isJce,
      fired: this.#fired,
      firedAtMs: this.#struck?.atMs,
      hasContinued: this.#hasContinued,
      later: [...this.#later.values()],
    };
  }

  begin(call: ApplicationCall): DrillStep {
    const { name } = call;
    const nth = this.#count(call);
    const isLater = this.#fired !== undefined;
    // the program must be found while it is still connected
    const isOwn = isLater && this.#isOfStruckProgram(call);
    const injection = this.#decide(call, nth);
    const isFirst = injection !== undefined && !isLater;
    if (isFirst) {
      this.#fired = { call: name, nth };
      this.#noteStruck(call);
    }
    const note = (error?: string): void => {
      if (!error && nth > 0) this.#completed.set(name, (this.#completed.get(name) ?? 0) + 1);
      if (!error && isLater && !CLEANS_UP.test(name)) this.#hasContinued = true;
      if (isFirst) this.#fired = { call: name, nth, error };
      else if (isOwn && (error || !call.isLengthQuery)) this.#noteLater(call, error);
    };
    const observe = async <T>(run: () => T | Promise<T>): Promise<T> => {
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

  /** @returns the call's number, or 0 if it does not count */
  #count(call: ApplicationCall): number {
    const { name, isLengthQuery, isJce } = call;
    const before = this.#counts.get(name);
    // callers can invent any number of actions
    const isFull = before === undefined && this.#counts.size >= LIMITS.drill_call_names_max;
    if (isLengthQuery || isFull) return 0;
    this.#counts.set(name, (before ?? 0) + 1);
    this.#newest.set(name, call);
    if (isJce) this.#jceCalls.add(name);
    return (before ?? 0) + 1;
  }

  #noteStruck(call: ApplicationCall): void {
    this.#struck = { ...call, program: findProgram(call), atMs: Date.now() };
  }

  /** If either program is unknown, only the interface tells them apart. */
  #isOfStruckProgram(call: ApplicationCall): boolean {
    const { name = '', program: struck } = this.#struck ?? {};
    const program = struck === undefined ? undefined : findProgram(call);
    return program === undefined
      ? isPkcs11Call(call.name) === isPkcs11Call(name)
      : program === struck;
  }

  #decide(call: ApplicationCall, count: number): Injection | undefined {
    if (this.#failure?.nth === undefined) return undefined;
    const { name, nth } = this.#failure;
    const times = name.endsWith('-throttles') ? LIMITS.drill_throttled_calls : 1;
    const isDue = call.name === this.#failure.call && count >= nth && count < nth + times;
    if (isDue && name === 'hsms-away') this.#outageEnd = deadlineIn(LIMITS.drill_outage_ms);
    const isAway = !hasPassed(this.#outageEnd) && NEEDS_HSM.test(call.name);
    return isDue || isAway ? STRIKES[name]?.(call, this.#hsms) : undefined;
  }

  #noteLater({ name: call, session }: ApplicationCall, error: string | undefined): void {
    const sameSession = session !== undefined && session === this.#struck?.session;
    const id = `${call} ${error} ${sameSession}`;
    const count = (this.#later.get(id)?.count ?? 0) + 1;
    if (count === 1 && this.#later.size >= LIMITS.drill_call_names_max) return;
    this.#later.set(id, { call, error, sameSession, count });
  }
}
