import type { ApplicationCall } from '../core/faults/application-faults.js';
import { LIMITS } from '../core/limits.js';
import { BoundedMap } from '../core/memo.js';
import type { Aftermath, ErrorSeries } from '../protocol/keyspan/drill.js';
import {
  CLEANS_UP,
  isOperation,
  LOST_SESSION,
  nameInit,
  nameOperation,
} from '../protocol/keyspan/call-kinds.js';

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
export class AftermathLog {
  worksIn: Aftermath['worksIn'];
  unlistedErrors = 0;
  /** the call whose operation must work again */
  #struck: Call;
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

  constructor(struck: Call, { calls, losesLogin }: Circumstances) {
    this.#struck = struck;
    this.#awaitsInit = calls.has(nameInit(struck.name));
    this.#login = losesLogin ? 'lost' : 'present';
  }

  get summary(): Aftermath {
    const errors = [...this.#errors.values()].map((series) => ({ ...series }));
    const counts = { successes: this.#successes, successesInItsTime: this.#successesInItsTime };
    const stalled = [...this.#stalled];
    return { worksIn: this.worksIn, failedCalls: this.#failedCalls, ...counts, errors, stalled };
  }

  /** The failure has hit the program again, so its earlier successes prove nothing. */
  noteStrike(call = this.#struck): void {
    // a new alias, for example, is hidden after the program has waited for the new key
    if (this.worksIn && call.name.startsWith('kms:')) this.#struck = call;
    this.worksIn = undefined;
  }

  noteFailure(call: Call, error: string, relation: Relation, isInjected = false): void {
    if (relation === 'other' || (CLEANS_UP.test(call.name) && call.name !== this.#struck.name))
      return;
    this.#addError(call, error, isInjected);
    if (relation === 'same process') this.#successesInItsTime = this.#successes;
    if (relation === 'sibling') return;
    const isSameKind = nameInit(call.name) === nameInit(this.#struck.name);
    if (this.#login === 'lost' && isSameKind && error === 'CKR_USER_NOT_LOGGED_IN') {
      // another thread may have succeeded just before the logout took effect
      this.#login = 'needed';
      this.noteStrike();
    }
    // a test suite also makes calls that are meant to fail
    if (this.worksIn === undefined || error === 'CKR_SESSION_HANDLE_INVALID')
      this.#failedCalls += 1;
  }

  noteSuccess(call: Call, relation: Relation, times = 1): void {
    if (isOperation(call.name)) {
      this.#successes += times;
      this.#stalled.delete(nameInit(call.name));
    }
    if (relation === 'same process') this.#successesInItsTime = this.#successes;
    if (relation === 'other' || relation === 'sibling') return;
    if (call.name.startsWith('C_Login')) this.#login = 'present';
    if (call.name === nameInit(this.#struck.name)) this.#awaitsInit = false;
    if (nameOperation(call.name) !== nameOperation(this.#struck.name)) return;
    const isOld = this.#awaitsInit && call.session !== this.#struck.session;
    if (relation === 'same process' && (isOld || this.#login === 'needed')) return;
    this.worksIn ??= relation;
  }

  #addError({ name: call, session }: Call, error: string, isInjected: boolean): void {
    const id = `${call} ${error}`;
    if (!this.#errors.has(id) && this.#errors.size >= LIMITS.drill_call_names_max) {
      this.unlistedErrors += 1;
      return;
    }
    this.#stalled.add(nameInit(call));
    const none = { count: 0, unavoidable: 0, relapses: 0, firstAt: 0, lastAt: 0, longestGap: 0 };
    const series = this.#errors.get(id) ?? { call, error, ...none };
    this.#errors.set(id, series);
    series.count += 1;
    const isLost = session !== undefined && !isInjected && LOST_SESSION.test(error);
    const isDiscovery = isLost && !this.#lostSessions.has(session);
    if (isLost) this.#lostSessions.set(session, true);
    if (isInjected || isDiscovery) {
      series.unavoidable += 1;
      return;
    }
    const now = this.#successes;
    if (series.relapses === 0) series.firstAt = now;
    else if (series.lastAt === now) return;
    else series.longestGap = Math.max(series.longestGap, now - series.lastAt);
    series.relapses += 1;
    series.lastAt = now;
  }
}
