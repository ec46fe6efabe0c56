import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { CKF, CKR } from '../../core/pkcs11.js';
import { attempt, extractCkr, tokenError } from './ckr.js';
import type { Cryptoki, Handle } from './cryptoki.js';

/** After these errors an operation may still be active, so the session is not reused. */
const BLOCKING_ERRORS: ReadonlySet<number> = new Set([CKR.OPERATION_ACTIVE, CKR.ARGUMENTS_BAD]);
const NO_ERRORS: ReadonlySet<number> = new Set();

/**
 * A pool of read-write sessions. They stay open, because in SoftHSM it is unsafe to close a session
 * while other threads are working. A retired session is closed only when the limit is reached.
 */
export class SessionPool {
  readonly #cryptoki: Cryptoki;
  readonly #slot: () => Handle;
  readonly #max: number;
  readonly #free: Handle[] = [];
  readonly #retired: Handle[] = [];
  /** open sessions: in use, free and retired; 0 <= #open <= #max */
  #open = 0;

  constructor(cryptoki: Cryptoki, slot: () => Handle, max: number = LIMITS.hsm_token_sessions_max) {
    this.#cryptoki = cryptoki;
    this.#slot = slot;
    this.#max = max;
  }

  get retired(): number {
    return this.#retired.length;
  }

  get open(): number {
    return this.#open;
  }

  /** @throws KeyspanError HsmBusy when all sessions are in use */
  acquire(): Handle {
    return this.#free.pop() ?? this.#openSession();
  }

  /** Returns a session to the pool. It must have no active operation. */
  release(session: Handle): void {
    this.#free.push(session);
  }

  /** Discards a session in which an operation may still be active. */
  retire(session: Handle): void {
    this.#retired.push(session);
  }

  /**
   * Runs one operation in its own session: `init` calls C_…Init, and `finish` completes the
   * operation. If `finish` fails, the session is retired unless the return value is in `harmless`.
   */
  operate<T>(
    call: string,
    init: (session: Handle) => void,
    finish: (session: Handle) => T,
    harmless: ReadonlySet<number> = NO_ERRORS,
  ): T {
    const session = this.acquire();
    let isStarted = false;
    try {
      init(session);
      isStarted = true;
      const result = finish(session);
      this.#free.push(session);
      return result;
    } catch (error) {
      const ckr = extractCkr(error);
      const isReusable =
        ckr !== undefined && (isStarted ? harmless.has(ckr) : !BLOCKING_ERRORS.has(ckr));
      if (isReusable) this.release(session);
      else this.retire(session);
      throw tokenError(error, call);
    }
  }

  /** Closes all sessions that are not in use. */
  close(): void {
    for (const session of [...this.#free.splice(0), ...this.#retired.splice(0)]) {
      this.#closeSession(session);
    }
  }

  #openSession(): Handle {
    if (this.#open >= this.#max) {
      const retired = this.#retired.shift();
      if (!retired) throw new KeyspanError('HsmBusy', 'every session of the token is in use');
      this.#closeSession(retired);
    }
    const flags = CKF.SERIAL_SESSION | CKF.RW_SESSION;
    const session = attempt('C_OpenSession', () =>
      this.#cryptoki.C_OpenSession(this.#slot(), flags),
    );
    this.#open += 1;
    return session;
  }

  #closeSession(session: Handle): void {
    this.#open -= 1;
    attempt('C_CloseSession', () => this.#cryptoki.C_CloseSession(session));
  }
}
