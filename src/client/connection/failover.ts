import { LIMITS } from '../../core/limits.js';
import { backoff } from '../../core/tasks/backoff.js';

/**
 * Decides which ENI to try next and how long to wait first. It uses no clock or socket. Endpoints
 * are tried in turn: the first round has no delay, and each later round doubles the back-off.
 * Jitter keeps the clients of a lost HSM from all reconnecting at the same moment.
 */
export class Failover {
  #endpoints: readonly string[];
  readonly #random: () => number;
  /** index of the last tried endpoint; -1 before the first */
  #current = -1;
  /** failures since the last working connection */
  #failures = 0;
  /** the number of consecutive permanent failures */
  #fatal = 0;

  /** @param endpoints at least one; the first is preferred */
  constructor(endpoints: readonly string[], random: () => number = Math.random) {
    this.#endpoints = endpoints;
    this.#random = random;
  }

  /**
   * Replaces the endpoints (at least one). The next attempt continues after the endpoint that was
   * tried last.
   */
  setEndpoints(endpoints: readonly string[]): void {
    const last = this.#endpoints[this.#current];
    this.#endpoints = endpoints;
    this.#current = last === undefined ? -1 : endpoints.indexOf(last);
  }

  /** Returns the endpoint to try next. */
  next(): string {
    this.#current = (this.#current + 1) % this.#endpoints.length;
    return this.#endpoints[this.#current] ?? '';
  }

  /** Makes the next attempt follow this endpoint. */
  continueAfter(endpoint: string): void {
    if (this.#endpoints[this.#current] === endpoint) return;
    this.#current = this.#endpoints.indexOf(endpoint);
  }

  /** Records that a connection works, which resets the failure counts. */
  succeeded(): void {
    this.#failures = 0;
    this.#fatal = 0;
  }

  /**
   * Records that a connection failed or was lost. `fatal` means that a retry would fail the same
   * way.
   */
  failed(options: { fatal: boolean }): void {
    this.#failures += 1;
    this.#fatal = options.fatal ? this.#fatal + 1 : 0;
  }

  /** how many endpoints have not failed since the last working connection */
  get untried(): number {
    return Math.max(0, this.#endpoints.length - this.#failures);
  }

  /** Whether every endpoint has failed since the last working connection. */
  get allFailed(): boolean {
    return this.#failures >= this.#endpoints.length;
  }

  /** Whether every endpoint refused this client permanently. */
  get allRefused(): boolean {
    return this.#fatal >= this.#endpoints.length;
  }

  /** the delay before the next attempt, in milliseconds */
  delayMs(): number {
    const rounds = Math.floor(this.#failures / this.#endpoints.length);
    return rounds === 0 ? 0 : backoffMs(rounds, this.#random);
  }
}

export const reconnectMs = backoff({
  firstMs: LIMITS.client_backoff_first_ms,
  maxMs: LIMITS.client_backoff_max_ms,
});

/** Exponential back-off with jitter: half of the step is fixed, half is random. */
export function backoffMs(attempt: number, random: () => number = Math.random): number {
  const step = reconnectMs(attempt - 1);
  return step / 2 + (step / 2) * random();
}
