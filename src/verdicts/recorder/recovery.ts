import type { ApplicationCall } from '../../core/faults/application-faults.js';
import type { Recovery } from '../../protocol/keyspan/drill.js';

export const CLEANS_UP = /^C_(?:Close|Logout|DestroyObject|SessionCancel|GetSessionInfo)/;
const REPLACES_SESSION = /^C_(?:OpenSession|Close)/;
/** A pool may need to use a session once more to learn that it is dead. */
const RELAPSES_MAX = 1;

type Call = Pick<ApplicationCall, 'name' | 'session'>;

/** An operation may be repeated in parts, or at once, so C_SignFinal counts as C_Sign does. */
const nameOperation = ({ name }: Call): string => name.replace(/Final$/, '');

const nameInit = ({ name }: Call): string => name.replace(/(?:Init|Update|Final)?$/, 'Init');

interface Circumstances {
  /** the names of the calls that the drill has seen so far */
  readonly calls: Pick<ReadonlySet<string>, 'has'>;
  readonly losesLogin: boolean;
}

/**
 * Follows the calls of a program after a failure. The program has recovered once the kind of
 * operation that failed succeeds again. Only the order of the calls matters, and not their times.
 */
export class RecoveryWatch {
  readonly #struck: Call;
  #failedCalls = 1;
  #worksIn: 'same process' | 'new process' | undefined;
  /** how often it has returned to the lost session after a success in another */
  #relapses = 0;
  #hasJustWorked = false;
  /** until a new operation begins, other sessions can only finish those from before the failure */
  #awaitsInit: boolean;
  /** `needed` once the operation has been refused for the lost login */
  #login: 'present' | 'lost' | 'needed';

  constructor(struck: Call, { calls, losesLogin }: Circumstances) {
    this.#struck = struck;
    this.#awaitsInit = calls.has(nameInit(struck));
    this.#login = losesLogin ? 'lost' : 'present';
  }

  get verdict(): Recovery {
    const keepsDeadSession = this.#relapses > RELAPSES_MAX || undefined;
    return {
      recovered: this.#worksIn !== undefined && !keepsDeadSession,
      failedCalls: this.#failedCalls,
      restarted: this.#worksIn === 'new process' || undefined,
      keepsDeadSession,
    };
  }

  /** The failure has hit the program again, so its earlier successes prove nothing. */
  noteStrike(): void {
    this.#worksIn = undefined;
  }

  noteFailure({ name, session }: Call, error: string): void {
    if (REPLACES_SESSION.test(name)) this.#relapses = 0;
    if (CLEANS_UP.test(name) && name !== this.#struck.name) return;
    const isSameKind = nameInit({ name }) === nameInit(this.#struck);
    if (this.#login === 'lost' && isSameKind && error === 'CKR_USER_NOT_LOGGED_IN') {
      // another thread may have succeeded just before the logout took effect
      this.#login = 'needed';
      this.noteStrike();
    }
    const isDead = error === 'CKR_SESSION_HANDLE_INVALID';
    // a test suite also makes calls that are meant to fail
    if (this.#worksIn === undefined || isDead) this.#failedCalls += 1;
    if (!isDead || session !== this.#struck.session) return;
    if (this.#hasJustWorked) this.#relapses += 1;
    this.#hasJustWorked = false;
  }

  noteSuccess(call: Call, where: 'same process' | 'new process'): void {
    if (REPLACES_SESSION.test(call.name)) this.#relapses = 0;
    if (call.name.startsWith('C_Login')) this.#login = 'present';
    if (call.name === nameInit(this.#struck)) this.#awaitsInit = false;
    if (nameOperation(call) !== nameOperation(this.#struck)) return;
    const isOld = this.#awaitsInit && call.session !== this.#struck.session;
    if (where === 'same process' && (isOld || this.#login === 'needed')) return;
    this.#worksIn ??= where;
    this.#hasJustWorked = true;
  }
}
