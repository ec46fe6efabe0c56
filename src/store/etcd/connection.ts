import { deadlineIn, hasPassed, pause, remainingMs, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { backoff } from '../../core/tasks/backoff.js';
import type { StoreUrl } from '../../core/text/store-url.js';
import { Endpoint } from './endpoint.js';
import { TransientFailure } from './failures.js';
import type { Calls } from './protocol.js';

const attemptMs = backoff({ firstMs: LIMITS.etcd_attempt_ms, maxMs: LIMITS.etcd_attempt_max_ms });

/** Sends one request to one member. */
export type Send = <N extends keyof Calls>(name: N, request: Calls[N][0]) => Promise<Calls[N][1]>;

/** Calls etcd through the member that answered last, and moves on to the next one if it fails. */
export class Connection implements Disposable {
  readonly #endpoints: readonly Endpoint[];
  readonly #closed = new AbortController();
  readonly timeoutMs: number;
  #current = 0;

  /** @throws KeyspanError KeyspanConfig if the TLS files cannot be used */
  constructor(url: StoreUrl, timeoutMs: number = LIMITS.store_call_timeout_ms) {
    this.#endpoints = url.endpoints.map((target) => new Endpoint(target, url.tls));
    this.timeoutMs = timeoutMs;
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  get endpoint(): Endpoint {
    return this.#endpoints[this.#current] as Endpoint;
  }

  /** Stops preferring a member, unless another call has already moved on. */
  leave(endpoint: Endpoint): void {
    if (endpoint === this.endpoint) this.#current = (this.#current + 1) % this.#endpoints.length;
  }

  /** Makes a call that is safe to repeat. */
  call<N extends keyof Calls>(
    name: N,
    request: Calls[N][0],
    deadline?: Deadline,
  ): Promise<Calls[N][1]> {
    return this.persist((send) => send(name, request), deadline);
  }

  /**
   * Repeats `attempt` after each TransientFailure. Attempts are short at first, and get twice the
   * time after each round of the members.
   * @throws StoreUnavailable when the deadline has passed, StoreClosed, and what `attempt` throws
   */
  async persist<T>(
    attempt: (send: Send) => Promise<T>,
    deadline: Deadline = deadlineIn(this.timeoutMs),
  ): Promise<T> {
    const reasons = new Map<Endpoint, string>();
    for (let timeouts = 0; ;) {
      const grown = attemptMs(Math.floor(timeouts / this.#endpoints.length));
      const timeoutMs = Math.min(grown, Math.max(remainingMs(deadline), LIMITS.etcd_attempt_ms));
      const [{ endpoint }, slow] = [this, deadlineIn(timeoutMs / 2)];
      try {
        return await attempt((name, request) => this.#send(endpoint, name, request, timeoutMs));
      } catch (error) {
        if (!(error instanceof TransientFailure)) throw error;
        reasons.set(endpoint, error.message);
      }
      if (hasPassed(slow)) timeouts += 1;
      if (hasPassed(deadline)) throw unavailable([...reasons.values()]);
      await pause(LIMITS.etcd_retry_ms, this.closed);
    }
  }

  async #send<N extends keyof Calls>(
    endpoint: Endpoint,
    name: N,
    request: Calls[N][0],
    timeoutMs: number,
  ): Promise<Calls[N][1]> {
    if (this.closed.aborted) throw new KeyspanError('StoreClosed');
    try {
      return await endpoint.call(name, request, timeoutMs);
    } catch (error) {
      if (this.closed.aborted) throw new KeyspanError('StoreClosed');
      if (error instanceof TransientFailure) this.leave(endpoint);
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
    for (const endpoint of this.#endpoints) endpoint.close();
  }
}

const unavailable = (reasons: readonly string[]): KeyspanError =>
  new KeyspanError('StoreUnavailable', `etcd is not available (${reasons.join('; ')}).`);
