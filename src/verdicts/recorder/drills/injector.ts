import {
  DroppedResponse,
  isPkcs11Call,
  type ApplicationCall,
} from '../../../core/faults/application-faults.js';
import { deadlineIn, hasPassed, pause, type Deadline } from '../../../core/deadline.js';
import { LIMITS } from '../../../core/limits.js';
import type { PlannedFailure, DrillObservation } from '../../../protocol/keyspan/drill.js';
import type { HsmTrouble } from './hsm-trouble.js';
import type { Sites } from './sites.js';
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
  readonly mayInject: () => boolean;
  readonly sites: Pick<Sites, 'admits'>;
}

/**
 * Decides which calls a drill's failure hits, and how. `DrilledKeys` has the failures of keys, and
 * `ShortPages` that of lists.
 */
export class Injector implements Disposable {
  unanswered: DrillObservation['unansweredRequest'];
  readonly #failure: PlannedFailure;
  readonly #hsms: HsmTrouble;
  readonly #mayInject: () => boolean;
  readonly #sites: InjectorParts['sites'];
  readonly #ended = new AbortController();
  /** how many more times the planned call fails */
  #left: number;
  #first: ApplicationCall | undefined;
  #outageEnd: Deadline = 0;

  constructor(failure: PlannedFailure, { hsms, mayInject, sites }: InjectorParts) {
    this.#sites = sites;
    this.#mayInject = mayInject;
    this.#failure = failure;
    this.#hsms = hsms;
    this.#left = failure.name.endsWith('-throttles') ? LIMITS.drill_throttled_calls : 1;
  }

  /** the failure, until it has hit its planned call often enough */
  get due(): PlannedFailure | undefined {
    return this.#left > 0 ? this.#failure : undefined;
  }

  /** @param count the call's number among those with its name */
  decide(call: ApplicationCall, count: number): Injection | undefined {
    const { call: planned, ms = 0 } = this.#failure;
    if (this.#isDue(call, count) && this.#mayInject()) {
      this.#left -= 1;
      this.#first ??= call;
      this.#outageEnd = deadlineIn(ms);
      return this.#inject(call);
    }
    const affected = isPkcs11Call(planned) ? NEEDS_HSM : /^kms:/;
    return this.isLasting(call) && affected.test(call.name) ? this.#inject(call) : undefined;
  }

  /** Whether any call of a program may fail now, and not only the planned one. */
  isLasting({ instance }: Pick<ApplicationCall, 'instance'>): boolean {
    if (!this.#first) return false;
    const { name } = this.#failure;
    if (name === 'library-stuck') return instance === this.#first.instance;
    return name.endsWith('-away') && !hasPassed(this.#outageEnd);
  }

  /**
   * Is told of each later call. A closed connection alone does not show a time limit, because a
   * script also closes it when it stops its server.
   */
  noteProgress(): void {
    if (this.unanswered !== 'waiting') return;
    // a WebSocket has other requests, and stays open
    if (this.#first?.isShared || this.#isClosed) this.unanswered = 'given up';
  }

  [Symbol.dispose](): void {
    this.#ended.abort();
  }

  #isDue(call: ApplicationCall, count: number): boolean {
    if (this.#left === 0) return false;
    const { call: planned, nth = Infinity } = this.#failure;
    return call.name === planned && count >= nth && this.#sites.admits(call);
  }

  get #isClosed(): boolean {
    return this.#first?.socket?.readable === false;
  }

  #inject(call: ApplicationCall): Injection | undefined {
    switch (this.#failure.name) {
      case 'hsm-dies':
        return disturb('an HSM dies', () => this.#hsms.kill(call.findHsm?.()));
      case 'hsm-hangs':
        return disturb('an HSM hangs', async () => this.#hsms.hang(call.findHsm?.()));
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
