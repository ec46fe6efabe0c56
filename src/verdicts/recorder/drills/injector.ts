import {
  DroppedResponse,
  isPkcs11Call,
  type ApplicationCall,
} from '../../../core/faults/application-faults.js';
import { deadlineIn, hasPassed, pause, type Deadline } from '../../../core/deadline.js';
import { LIMITS } from '../../../core/limits.js';
import type { PlannedFailure, DrillObservation } from '../../../protocol/keyspan/drill/drill.js';
import {
  chooseRefusal,
  nameStoppingError,
  REFUSAL_MARKER,
} from '../../../protocol/keyspan/drill/drill-errors.js';
import type { HsmTrouble } from './hsm-trouble.js';
import type { Sites } from './sites.js';
import type { Targets } from './targets.js';
import type { Injection } from '../../../operator/faults/injection.js';

export const ORIGIN = 'the drill';
/** The calls that fail without an HSM. A library can answer the others, such as C_CloseSession. */
const NEEDS_HSM = /^C_(?!Get(?:Slot|Token|Mechanism)|Close|Logout|FindObjectsFinal|SessionCancel)/;

const error = (code: string, when: Injection['when'] = 'before'): Injection => ({
  origin: ORIGIN,
  when,
  action: { do: 'error', code },
});

const drop = (when: Injection['when']): Injection => ({
  origin: ORIGIN,
  when,
  action: { do: 'drop' },
});

const disturb = (what: string, run: () => Promise<void>): Injection => ({
  origin: ORIGIN,
  when: 'before',
  action: { do: 'disturb', what, run },
});

interface InjectorParts {
  readonly hsms: HsmTrouble;
  readonly targets: Targets;
  readonly sites: Pick<Sites, 'repeats'>;
}

/** `DrilledKeys` has the failures of keys, and `ShortPages` that of lists. */
const INJECTED_ELSEWHERE: ReadonlySet<string> = new Set([
  'key-store-unavailable',
  'not-yet-visible',
  'short-pages',
]);

/** Decides which calls a drill's failure hits at the endpoints, and how. */
export class Injector implements Disposable {
  unanswered: DrillObservation['unansweredRequest'];
  readonly #failure: PlannedFailure;
  readonly #hsms: HsmTrouble;
  readonly #targets: Targets;
  readonly #sites: InjectorParts['sites'];
  readonly #ended = new AbortController();
  /** the throttled calls, and how many of their repetitions are still to be throttled */
  readonly #throttled = new Map<ApplicationCall, number>();
  /** the call at which the failure has last begun */
  #latest: ApplicationCall | undefined;
  #outageEnd: Deadline = 0;

  constructor(failure: PlannedFailure, { hsms, targets, sites }: InjectorParts) {
    this.#sites = sites;
    this.#targets = targets;
    this.#failure = failure;
    this.#hsms = hsms;
  }

  /** Whether a call with this name may fail, as things stand. */
  mayFail(name: string): boolean {
    if (this.#latest && this.#isLasting(this.#latest)) return true;
    const isThrottled = [...this.#throttled.keys()].some((call) => call.name === name);
    return isThrottled || this.#targets.awaits(name);
  }

  /** @param count the call's number among those with its name */
  decide(call: ApplicationCall, count: number): Injection | undefined {
    const { name, ms = 0 } = this.#failure;
    if (INJECTED_ELSEWHERE.has(name)) return undefined;
    if (this.#isLasting(call)) return this.#isAffected(call) ? this.#inject(call) : undefined;
    if (count === 0) return undefined;
    if (this.#throttleAgain(call)) return this.#inject(call);
    if (!this.#targets.takeCall(call, count)) return undefined;
    if (name.endsWith('-throttles')) this.#throttled.set(call, LIMITS.drill_throttled_calls - 1);
    this.#latest = call;
    this.#outageEnd = deadlineIn(ms);
    return this.#inject(call);
  }

  /**
   * Is told of each later call. A closed connection alone does not show a time limit, because a
   * script also closes it when it stops its server.
   */
  noteProgress(): void {
    if (this.unanswered !== 'waiting') return;
    // a WebSocket has other requests, and stays open
    if (this.#latest?.isShared || this.#isClosed) this.unanswered = 'given up';
  }

  [Symbol.dispose](): void {
    this.#ended.abort();
  }

  /** Whether any call of a program may fail now, and not only a planned one. */
  #isLasting({ instance }: ApplicationCall): boolean {
    if (!this.#latest) return false;
    const { name } = this.#failure;
    if (name === 'library-stuck') return instance === this.#latest.instance;
    return name.endsWith('-away') && !hasPassed(this.#outageEnd);
  }

  #isAffected({ name }: ApplicationCall): boolean {
    return (isPkcs11Call(this.#latest?.name ?? '') ? NEEDS_HSM : /^kms:/).test(name);
  }

  #throttleAgain(call: ApplicationCall): boolean {
    for (const [throttled, left] of this.#throttled) {
      if (!this.#sites.repeats(call, throttled)) continue;
      if (left > 1) this.#throttled.set(throttled, left - 1);
      else this.#throttled.delete(throttled);
      return true;
    }
    return false;
  }

  get #isClosed(): boolean {
    return this.#latest?.socket?.readable === false;
  }

  #inject(call: ApplicationCall): Injection | undefined {
    const { name } = this.#failure;
    switch (name) {
      case 'hsm-dies':
        return disturb('an HSM dies', () => this.#hsms.kill(call.findHsm?.()));
      case 'hsm-hangs':
        return disturb('an HSM hangs', () => this.#hsms.hang(call.findHsm?.()));
      case 'hsms-away':
        return error('CKR_DEVICE_REMOVED');
      case 'session-lost':
        return error('CKR_SESSION_HANDLE_INVALID');
      case 'login-lost':
        return error('CKR_USER_NOT_LOGGED_IN');
      case 'cloudhsm-throttles':
        return error('CKR_FUNCTION_FAILED');
      case 'library-stuck':
        return error('CKR_DEVICE_ERROR');
      case 'kms-throttles':
        return error('ThrottlingException');
      case 'kms-internal-error':
        return error('KMSInternalException');
      case 'kms-hangs':
        return disturb('KMS never answers', () => this.#withholdAnswer());
      case 'kms-away':
        return drop('before');
      case 'response-lost':
        return isPkcs11Call(call.name) ? error('CKR_DEVICE_ERROR', 'after') : drop('after');
      case 'request-refused':
        return { ...error(chooseRefusal(call.name)), origin: `${ORIGIN} (${REFUSAL_MARKER})` };
      case 'hsm-degraded':
      case 'connection-fails':
        return error(nameStoppingError(name, call.name) ?? '');
      case 'key-store-unavailable':
      case 'not-yet-visible':
      case 'short-pages':
        return undefined;
    }
  }

  /** Closes the connection once the verdict is clear, so that the command can end. */
  async #withholdAnswer(): Promise<never> {
    this.unanswered = 'waiting';
    await pause(this.#failure.ms ?? 0, this.#ended.signal);
    if (this.unanswered === 'waiting') this.unanswered = this.#isClosed ? 'given up' : 'overdue';
    throw new DroppedResponse();
  }
}
