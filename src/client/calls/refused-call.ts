// A session repeats a call after it has logged in again. By then the caller may have reused its
// buffers, so the parameters come from the message that was sent. Other calls pay for no copy.
import { remainingMs, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { decodeCborItem } from '../../core/cbor/decode.js';
import type { CallOptions, Request } from '../requests.js';
import type { SharedWait } from './shared-wait.js';
import { joinSignals } from './signals.js';
import { doubtRefusal } from './unknown-outcome.js';

type SentRequest = Pick<
  Request<unknown>,
  'message' | 'deadline' | 'workDeadline' | 'isForgotten' | 'mayHaveRun'
>;

interface Refusal {
  readonly request: SentRequest;
  /** the client's `requestTimeoutMs` */
  readonly usualTimeoutMs: number;
}

const refusals = new WeakMap<object, Refusal>();

/** Keeps what a session needs to repeat the request that failed with `error`. */
export function rememberRefusal(error: object, refusal: Refusal): void {
  refusals.set(error, refusal);
}

/** Drops the request, so that an error which the application keeps holds no plaintext. */
export function takeRefusal(error: unknown): Refusal | undefined {
  const refusal = refusals.get(error as object);
  refusals.delete(error as object);
  return refusal;
}

/** Returns the error for a call whose refused request may have taken effect before. */
export const doubtIfRepeated = (error: unknown, refusal: Refusal | undefined): unknown =>
  refusal?.request.isForgotten && refusal.request.mayHaveRun ? doubtRefusal(error) : error;

/** The rest of a call that was refused because its login had ended. */
export class RefusedCall {
  readonly params: object;
  readonly #options: CallOptions;
  readonly #refusal: Refusal | undefined;

  /** @param params used again only if the error carries no request */
  constructor(error: unknown, params: object, options: CallOptions) {
    this.#refusal = takeRefusal(error);
    this.#options = options;
    this.params = this.#refusal ? readParams(this.#refusal.request.message) : params;
  }

  get #deadline(): Deadline {
    return this.#refusal?.request.deadline ?? Infinity;
  }

  /** The options for the repeated request. A computation keeps its own, longer limits. */
  get options(): CallOptions {
    const isWork = this.#refusal?.request.workDeadline !== undefined;
    return isWork ? this.#options : { ...this.#options, ...this.#timeLeft(0) };
  }

  /** The options for a request that only prepares the repeated one. */
  get stepOptions(): CallOptions {
    const signal = joinSignals(this.#options);
    return { ...this.#timeLeft(0), ...(signal && { signal }) };
  }

  /** Other calls share a login, so a short deadline or a signal must not end it. */
  get loginOptions(): CallOptions {
    return this.#timeLeft(this.#refusal?.usualTimeoutMs ?? 0);
  }

  /** Waits for a login until the call's deadline passes or its signal aborts. */
  waitFor(login: SharedWait): Promise<void> {
    const signal = joinSignals(this.#options);
    return login.join({ deadline: this.#deadline, signal, createTimeout: loginTimeout });
  }

  /** Runs the rest of the call, whose refusal may only show that the first attempt succeeded. */
  async finish<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      throw doubtIfRepeated(error, this.#refusal);
    }
  }

  #timeLeft(minMs: number): CallOptions {
    return this.#refusal ? { timeoutMs: Math.max(minMs, remainingMs(this.#deadline)) } : {};
  }
}

function readParams(message: Uint8Array | string): object {
  const frame: unknown =
    typeof message === 'string' ? JSON.parse(message) : decodeCborItem(message);
  return (frame as { params: object }).params;
}

function loginTimeout(): KeyspanError {
  const message = 'the deadline passed while the session was logging in again';
  return new KeyspanError('KeyspanDeadlineExceeded', message, withKind('timeout'));
}
