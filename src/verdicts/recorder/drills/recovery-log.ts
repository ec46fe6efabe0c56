import type { ApplicationCall } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { CallsAfterFailure, ErrorSeries } from '../../../protocol/keyspan/drill/drill.js';
import {
  CLEANS_UP,
  isOperation,
  LOST_SESSION,
  nameInit,
  nameOperation,
} from '../../../protocol/keyspan/drill/call-kinds.js';

/** Several times as many as a program can have open. */
const SESSIONS_MAX = 10_000;

type Call = Pick<ApplicationCall, 'name' | 'session'>;

/** How a later call's process relates to the one that got the failure. */
export type Relation = 'same process' | 'new process' | 'sibling' | 'other';

interface Circumstances {
  /** the names of the calls that the drill has seen so far */
  readonly calls: Pick<ReadonlySet<string>, 'has'>;
  readonly losesLogin: boolean;
}

/** Sums up the calls after a failure. Only their order matters, and not their times. */
export class RecoveryLog {
  worksIn: CallsAfterFailure['worksIn'];
  unlistedErrors = 0;
  /** the call whose operation must work again */
  #failedCall: Call;
  /** the operations that have failed and not succeeded since, by the names of their first calls */
  readonly #stalled = new Set<string>();
  readonly #errors = new Map<string, ErrorSeries>();
  /** the sessions of which the program has been told that they are lost */
  readonly #lostSessions = new BoundedMap<true>(SESSIONS_MAX);
  #failedCalls = 1;
  #successes = 0;
  #successesInItsTime = 0;
  /** until a new operation begins, other sessions can only finish those from before the failure */
  #awaitsInit: boolean;
  /** `needed` once the operation has been refused for the lost login */
  #login: 'present' | 'lost' | 'needed';

  constructor(failedCall: Call, { calls, losesLogin }: Circumstances) {
    this.#failedCall = failedCall;
    this.#awaitsInit = calls.has(nameInit(failedCall.name));
    this.#login = losesLogin ? 'lost' : 'present';
  }

  get summary(): CallsAfterFailure {
    const errors = [...this.#errors.values()].map((series) => ({ ...series }));
    const counts = { successes: this.#successes, successesInItsTime: this.#successesInItsTime };
    const stalled = [...this.#stalled];
    return { worksIn: this.worksIn, failedCalls: this.#failedCalls, ...counts, errors, stalled };
  }

  /** The failure has hit the program again, so its earlier successes prove nothing. */
  noteInjection(call = this.#failedCall): void {
    // a new alias, for example, is hidden after the program has waited for the new key
    if (this.worksIn && call.name.startsWith('kms:')) this.#failedCall = call;
    this.worksIn = undefined;
  }

  noteFailure(call: Call, error: string, relation: Relation, { isInjected = false } = {}): void {
    if (relation === 'other') return;
    // cleaning up after a failure is expected to fail too
    if (CLEANS_UP.test(call.name) && call.name !== this.#failedCall.name) return;
    this.#addError(call, error, { isInjected });
    if (relation === 'sibling') return;
    if (relation === 'same process') this.#successesInItsTime = this.#successes;
    if (error === 'CKR_USER_NOT_LOGGED_IN') this.#noteMissingLogin(call);
    // a test suite also makes calls that are meant to fail
    if (this.worksIn === undefined || error === 'CKR_SESSION_HANDLE_INVALID') {
      this.#failedCalls += 1;
    }
  }

  noteSuccess(call: Call, relation: Relation): void {
    if (isOperation(call.name)) {
      this.#successes += 1;
      this.#stalled.delete(nameInit(call.name));
    }
    if (relation === 'other' || relation === 'sibling') return;
    if (relation === 'same process') this.#successesInItsTime = this.#successes;
    if (call.name.startsWith('C_Login')) this.#login = 'present';
    if (call.name === nameInit(this.#failedCall.name)) this.#awaitsInit = false;
    if (nameOperation(call.name) !== nameOperation(this.#failedCall.name)) return;
    if (relation === 'same process' && this.#beganBeforeFailure(call)) return;
    this.worksIn ??= relation;
  }

  /** Whether another thread has only finished an operation that was already in progress. */
  #beganBeforeFailure({ session }: Call): boolean {
    if (this.#login === 'needed') return true;
    return this.#awaitsInit && session !== this.#failedCall.session;
  }

  /** Another thread may have succeeded just before the logout took effect, which proves nothing. */
  #noteMissingLogin({ name }: Call): void {
    if (this.#login !== 'lost') return;
    if (nameInit(name) !== nameInit(this.#failedCall.name)) return;
    this.#login = 'needed';
    this.worksIn = undefined;
  }

  #addError(call: Call, error: string, { isInjected }: { isInjected: boolean }): void {
    const series = this.#findSeries(call.name, error);
    if (!series) {
      this.unlistedErrors += 1;
      return;
    }
    this.#stalled.add(nameInit(call.name));
    series.count += 1;
    if (isInjected || this.#discoverLostSession(call, error)) series.unavoidable += 1;
    else addRepetition(series, this.#successes);
  }

  /** @returns undefined if the list has no room for a new series */
  #findSeries(call: string, error: string): ErrorSeries | undefined {
    const id = `${call} ${error}`;
    if (!this.#errors.has(id) && this.#errors.size < LIMITS.drill_call_names_max) {
      const counts = { count: 0, unavoidable: 0, relapses: 0 };
      this.#errors.set(id, { call, error, ...counts, firstAt: 0, lastAt: 0, longestGap: 0 });
    }
    return this.#errors.get(id);
  }

  /** @returns whether this error is the first to tell the program that the session is lost */
  #discoverLostSession({ session }: Call, error: string): boolean {
    if (session === undefined || !LOST_SESSION.test(error)) return false;
    const wasKnown = this.#lostSessions.has(session);
    this.#lostSessions.set(session, true);
    return !wasKnown;
  }
}

/** @param successes how many operations have succeeded since the failure */
function addRepetition(series: ErrorSeries, successes: number): void {
  if (series.relapses === 0) {
    series.firstAt = successes;
  } else {
    const gap = successes - series.lastAt;
    // errors without a success between them count as one
    if (gap === 0) return;
    series.longestGap = Math.max(series.longestGap, gap);
  }
  series.relapses += 1;
  series.lastAt = successes;
}
