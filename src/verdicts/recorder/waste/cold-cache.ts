import type { ClientSocket } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { countThreads } from './thread-count.js';

/** When a request was served, and on which connection. */
export interface Exchange {
  /** the same object for all requests of a connection */
  readonly socket: WeakRef<ClientSocket>;
  /** the places of its arrival and its completion among those of all requests */
  readonly began: number;
  readonly ended: number;
  /** on the monotonic clock */
  readonly endedAtMs: number;
}

function isClosed({ socket }: Exchange): boolean {
  const client = socket.deref();
  return !client || client.readable === false;
}

/**
 * Tells the requests of a cold cache from those of threads that have no cache. Many callers can
 * miss a cache at once, but each does so only once. So a cold cache explains one request for each
 * thread, and a few for each connection, for which callers without a thread may have waited.
 */
export class ColdCache {
  readonly #pid: number | undefined;
  /** the last request of each concurrent sender in the current burst, oldest first */
  #senders: Exchange[] = [];
  /** the requests of that burst that have followed an answer on their own connection */
  #followUps = 0;
  /** the most threads that the process was seen to have during that burst */
  #threads = 0;
  #earlierExcess = 0;

  constructor(pid: number | undefined) {
    this.#pid = pid;
  }

  /** how many requests the program can have had in progress at once, in the current burst */
  get concurrency(): number {
    return this.#senders.length;
  }

  /** the requests that a cold cache does not explain. It falls if more senders join the burst */
  get excess(): number {
    const queued = this.concurrency * LIMITS.waste_queued_requests_max;
    return this.#earlierExcess + Math.max(0, this.#followUps - this.#threads - queued);
  }

  /** Takes the requests in the order of their completion. */
  add(request: Exchange): void {
    if (this.#beginsBurst(request)) {
      this.#earlierExcess = this.excess;
      this.#senders = [];
      this.#followUps = 0;
      this.#threads = 0;
    }
    const answered = this.#senders.filter(({ ended }) => ended < request.began);
    const onSameConnection = answered.findLast(({ socket }) => socket === request.socket);
    if (onSameConnection) this.#followUps += 1;
    // another connection that is still open may belong to a thread that has yet to read its answer
    const previous = onSameConnection ?? answered.findLast(isClosed);
    this.#senders = [...this.#senders.filter((last) => last !== previous), request];
    if (!previous && this.concurrency > 1) {
      this.#threads = Math.max(this.#threads, countThreads(this.#pid));
    }
  }

  /** After a pause, the cache's entry may have expired. */
  #beginsBurst({ endedAtMs }: Exchange): boolean {
    const pauseMs = endedAtMs - (this.#senders.at(-1)?.endedAtMs ?? endedAtMs);
    return pauseMs >= LIMITS.waste_pause_min_ms || this.concurrency >= LIMITS.waste_senders_max;
  }
}
