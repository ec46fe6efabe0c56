import { LIMITS } from '../limits.js';
import type { TurnScheduler } from './turn-scheduler.js';

export interface TurnQueueOptions {
  readonly turns: TurnScheduler;
  /** whether no request may start for now; the owner calls `wake` when that may have changed */
  readonly isHeld: () => boolean;
  /** called after a request that had to wait has started */
  readonly onProgress?: () => void;
}

interface WaitingRequest {
  readonly start: () => void;
  readonly bytes: number;
}

/** The requests of one connection that wait for their turn. They start in the order of arrival. */
export class TurnQueue {
  readonly #options: TurnQueueOptions;
  #waiting: WaitingRequest[] = [];
  #waitingBytes = 0;
  #isInLine = false;

  constructor(options: TurnQueueOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** whether the owner must stop reading from its connection */
  get isFull(): boolean {
    return (
      this.#waiting.length >= LIMITS.waiting_requests_max ||
      this.#waitingBytes >= LIMITS.waiting_requests_max_bytes
    );
  }

  /** @param start must not throw; it may be called before `add` returns */
  add(start: () => void, bytes = 0): void {
    const { turns, isHeld } = this.#options;
    if (this.isEmpty && !isHeld() && turns.tryStart()) return start();
    this.#waiting.push({ start, bytes });
    this.#waitingBytes += bytes;
    this.wake();
  }

  wake(): void {
    if (this.#isInLine || !this.#isReady()) return;
    this.#isInLine = true;
    this.#options.turns.join(this.#startNext);
  }

  /** Drops the requests that have not started. */
  clear(): void {
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  #isReady(): boolean {
    return !this.isEmpty && !this.#options.isHeld();
  }

  readonly #startNext = (): boolean => {
    if (this.#isReady()) {
      const { start, bytes } = this.#waiting.shift() as WaitingRequest;
      this.#waitingBytes -= bytes;
      start();
      this.#options.onProgress?.();
    }
    this.#isInLine = this.#isReady();
    return this.#isInLine;
  };
}
