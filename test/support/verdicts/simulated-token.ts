import { RecoveryLog } from '../../../src/verdicts/recorder/drills/recovery-log.js';
import type { FAILURES } from './server-designs.js';

interface Failure {
  readonly name: (typeof FAILURES)[number];
  /** the signature that it hits */
  readonly nth: number;
}

const OUTAGE_PAUSES = 10;
const ERRORS = {
  'session-lost': 'CKR_SESSION_HANDLE_INVALID',
  'hsms-away': 'CKR_DEVICE_REMOVED',
  'login-lost': 'CKR_USER_NOT_LOGGED_IN',
};

/** A token that fails as in a drill, and that keeps the record of a drill. */
export class SimulatedToken {
  readonly #failure: Failure | undefined;
  readonly #sessions = new Set<number>();
  readonly #calls = new Map<string, number>();
  readonly #completed = new Map<string, number>();
  #lastSession = 0;
  /** the handle of every key. It changes with each login */
  #handle = 0;
  #isLoggedIn = false;
  #pausesLeft = 0;
  #log: RecoveryLog | undefined;

  constructor(failure?: Failure) {
    this.#failure = failure;
  }

  get observation() {
    const [calls, completed] = [this.#calls, this.#completed].map(Object.fromEntries);
    return { calls, completed, fired: { call: 'C_Sign', nth: 1 }, aftermath: this.#log?.summary };
  }

  readonly call = (given: string, session = 0, key = 0) => {
    if (given === 'pause') return void (this.#pausesLeft -= 1);
    const name = given === 'find' ? 'C_FindObjectsInit' : given;
    const call = { name, session: session === 0 ? undefined : String(session) };
    const count = (counts: Map<string, number>) => counts.set(name, (counts.get(name) ?? 0) + 1);
    count(this.#calls);
    if (name === 'C_Sign' && this.#calls.get(name) === this.#failure?.nth) {
      const losesLogin = this.#failure.name === 'login-lost';
      this.#log = new RecoveryLog(call, { calls: this.#calls, losesLogin });
      return this.#inject(this.#failure, session);
    }
    const isAway = this.#pausesLeft > 0;
    if (isAway) this.#log?.noteInjection();
    const result = isAway ? { error: ERRORS['hsms-away'] } : this.#answer(name, session, key);
    if (typeof result === 'object' && result.error) {
      this.#log?.noteFailure(call, result.error, 'same process', { isInjected: isAway });
    } else {
      count(this.#completed);
      this.#log?.noteSuccess(call, 'same process');
    }
    return result;
  };

  #inject({ name }: Failure, session: number) {
    this.#sessions.delete(name === 'session-lost' ? session : 0);
    if (name === 'hsms-away') {
      this.#sessions.clear();
      this.#pausesLeft = OUTAGE_PAUSES;
    }
    if (name !== 'session-lost') this.#isLoggedIn = false;
    return { error: ERRORS[name] };
  }

  #answer(name: string, session: number, key: number): number | { error?: string } {
    if (name === 'C_OpenSession') {
      this.#sessions.add((this.#lastSession += 1));
      return this.#lastSession;
    }
    if (!this.#sessions.has(session)) return { error: 'CKR_SESSION_HANDLE_INVALID' };
    if (name === 'C_GetSessionInfo') return {};
    if (name === 'C_Login') {
      if (this.#isLoggedIn) return { error: 'CKR_USER_ALREADY_LOGGED_IN' };
      this.#isLoggedIn = true;
      return (this.#handle += 1);
    }
    if (!this.#isLoggedIn) return { error: 'CKR_USER_NOT_LOGGED_IN' };
    if (name === 'C_SignInit' && key !== this.#handle) return { error: 'CKR_KEY_HANDLE_INVALID' };
    return this.#handle;
  }
}
