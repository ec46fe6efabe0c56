import { hasPassed, type Deadline } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import { TIMEOUT_ADVICE } from '../core/limits/timeouts.js';
import { InFlight } from '../core/tasks/in-flight.js';
import { LIMITS } from '../core/limits.js';
import { requireKnownOptions } from './calls/arguments.js';
import { setCause } from './calls/call-errors.js';
import type { ServiceError } from './service-error.js';

/** The response to a request. */
export interface Answer {
  readonly result: Readonly<Record<string, unknown>>;
  /** the HSM that served the request, if any */
  readonly hsm?: string;
}

export interface SdkAnswer extends Answer {
  readonly requestId?: string | undefined;
}

/** Options of one request. */
export interface CallOptions {
  /** replaces the client's `requestTimeoutMs` */
  readonly timeoutMs?: number;
  /**
   * The idempotency token. A request that changes data or uses an approval runs only once, even if
   * it is sent twice with the same token within ten minutes. By default, the client generates a
   * token for each such request.
   */
  readonly token?: string;
  readonly signal?: AbortSignal;
  /** the same as `signal`, under the name that AWS's SDK uses */
  readonly abortSignal?: AbortSignal;
  /** if `false`, the request is sent at most once, and its first error is final */
  readonly retries?: boolean;
}

const CALL_OPTIONS = ['timeoutMs', 'token', 'signal', 'abortSignal', 'retries'];

/** Copies the options of a call. Signals stay live. */
export const readCallOptions = (options: CallOptions | undefined): CallOptions =>
  options === undefined ? {} : requireKnownOptions('this call', options, CALL_OPTIONS);

/** Settles the promise of a request. */
export interface Settlement {
  resolve: (answer: SdkAnswer) => void;
  reject: (error: unknown) => void;
}

/** A request that has not been answered yet. */
export interface Request<Via> {
  readonly id: number;
  /** encoded once, so later changes to the parameters have no effect */
  readonly message: Uint8Array | string;
  readonly deadline: Deadline;
  /** for a computation: until then it outlives `deadline`, as long as it is in flight */
  readonly workDeadline?: Deadline | undefined;
  /** whether it may be sent more than once */
  readonly retries: boolean;
  /** whether it is a change whose answer a daemon forgets when it restarts */
  readonly isForgotten: boolean;
  /** whether an earlier attempt may have taken effect */
  mayHaveRun: boolean;
  /** AWS's SDK decides by itself which errors to retry, and needs the request's id */
  readonly isFromSdk: boolean;
  /** it goes to the front of the queue */
  readonly isUrgent?: boolean | undefined;
  readonly settlement: Settlement;
  state: 'waiting' | 'postponed' | 'in flight' | 'done';
  /** the number of times it was sent */
  sends: number;
  /** the connection that it is in flight on; undefined while it waits */
  via: Via | undefined;
  /** monotonic time before which it is not sent again */
  notBefore: number;
  /** the last error, kept while the request is being retried */
  refusal: ServiceError | undefined;
}

/** Why a client has no connection. */
export interface Outage {
  /** completes "… before the deadline" */
  readonly what: string;
  readonly cause?: unknown;
}

/** The queue is compacted after this many requests have been dequeued. */
const COMPACT_AFTER = 1_024;

/**
 * Tracks a client's requests by state: waiting to be sent, postponed until a back-off ends, or in
 * flight. It only does bookkeeping and neither sends anything nor reads a clock.
 */
export class Requests<Via> {
  readonly #all = new InFlight<Request<Via>>();
  readonly #postponed = new Set<Request<Via>>();
  /** the waiting requests start at `#first`; some entries may be stale */
  #queue: Request<Via>[] = [];
  #first = 0;
  #waiting = 0;
  #onEmpty: (() => void) | undefined;

  get size(): number {
    return this.#all.size;
  }

  /** whether the connection has capacity for another request */
  get canSend(): boolean {
    const inFlight = this.#all.size - this.#waiting - this.#postponed.size;
    return inFlight < LIMITS.client_inflight_max;
  }

  get waiting(): number {
    return this.#waiting;
  }

  /** the id of the next request */
  get nextId(): number {
    return this.#all.next;
  }

  /** Adds a request with the id `nextId`. */
  add(request: Request<Via>): void {
    this.#all.add(request);
    this.#wait(request);
  }

  get(id: number): Request<Via> | undefined {
    return this.#all.get(id);
  }

  /** Takes the oldest waiting request, which is then in flight on `via`. */
  take(via: Via): Request<Via> | undefined {
    for (;;) {
      const request = this.#queue[this.#first];
      if (!request) return undefined;
      this.#first += 1;
      if (this.#first === this.#queue.length || this.#first >= COMPACT_AFTER) this.#compact();
      if (request.state !== 'waiting') continue;
      this.#waiting -= 1;
      request.state = 'in flight';
      request.via = via;
      request.sends += 1;
      return request;
    }
  }

  remove(request: Request<Via>): void {
    this.#all.remove(request.id);
    if (request.state === 'waiting') this.#waiting -= 1;
    if (request.state === 'postponed') this.#postponed.delete(request);
    request.state = 'done';
    if (this.size === 0) this.#onEmpty?.();
  }

  /** Resolves when no request is left. Only one caller may wait. */
  async waitUntilEmpty(): Promise<void> {
    if (this.size > 0) await new Promise<void>((resolve) => (this.#onEmpty = resolve));
  }

  postpone(request: Request<Via>, notBefore: number): void {
    request.state = 'postponed';
    request.via = undefined;
    request.notBefore = notBefore;
    this.#postponed.add(request);
  }

  /**
   * Returns the requests of a lost connection to the queue.
   * @returns the requests that may not be sent again; they are removed
   */
  requeue(via: Via): Request<Via>[] {
    const lost = this.#list().filter((request) => request.via === via);
    const final = lost.filter(({ retries, sends }) => !retries || sends >= LIMITS.client_sends_max);
    for (const request of final) this.remove(request);
    for (const request of lost) {
      request.via = undefined;
      request.mayHaveRun = true;
      if (request.state === 'in flight') this.#wait(request);
    }
    return final;
  }

  /**
   * Queues postponed requests whose back-off has ended.
   * @returns the requests whose deadline has passed; they are removed
   */
  sweep(now: number): Request<Via>[] {
    for (const request of this.#postponed) {
      if (request.notBefore > now) continue;
      this.#postponed.delete(request);
      this.#wait(request);
    }
    const late = this.#list().filter(
      ({ deadline, workDeadline = deadline, via }) =>
        deadline <= now && (via === undefined || workDeadline <= now),
    );
    for (const request of late) this.remove(request);
    this.#dropStale();
    return late;
  }

  /** Removes and returns all requests. */
  clear(): Request<Via>[] {
    const all = this.#list();
    for (const request of all) this.remove(request);
    this.#dropStale();
    return all;
  }

  #list(): Request<Via>[] {
    return this.#all.entries().map(([, request]) => request);
  }

  #wait(request: Request<Via>): void {
    request.state = 'waiting';
    if (request.isUrgent) this.#queue.splice(this.#first, 0, request);
    else this.#queue.push(request);
    this.#waiting += 1;
  }

  /** Forgets the requests that have left the queue. During an outage, `take` does not do that. */
  #dropStale(): void {
    if (this.#queue.length === this.#waiting) return;
    this.#compact();
    this.#queue = this.#queue.filter(({ state }) => state === 'waiting');
  }

  #compact(): void {
    this.#queue.splice(0, this.#first);
    this.#first = 0;
  }
}

/** Whether a refused request may be sent again. */
export function canRetry(request: Request<unknown>): boolean {
  if (!request.retries || request.isFromSdk) return false;
  return request.sends < LIMITS.client_sends_max && !hasPassed(request.deadline);
}

/**
 * The error of a request that ran out of time: the service's last error, if there was one.
 * @param outage undefined if the client is connected
 */
export function timeoutError(request: Request<unknown>, outage: Outage | undefined): Error {
  const cause = outage?.cause;
  if (request.refusal)
    return setCause(request.refusal, cause === request.refusal ? undefined : cause);
  if (request.sends > 0) {
    const why = outage ? `The connection was lost, and ${outage.what}.` : TIMEOUT_ADVICE;
    const message = `the deadline passed (requestTimeoutMs). ${why}`;
    const error = new KeyspanError('KeyspanDeadlineExceeded', message, withKind('timeout'));
    return setCause(error, cause);
  }
  const message = outage
    ? `${outage.what} before the deadline`
    : "the deadline passed while the request waited in this client's queue, so it was not sent. " +
      `At most ${LIMITS.client_inflight_max} are in flight: send fewer, or raise the timeout.`;
  return setCause(new KeyspanError('KeyspanConnection', message), cause);
}
