import { KeyspanError, type ErrorCode } from '../errors.js';

/**
 * Runs at most `concurrent` tasks at a time and queues at most `waiting` more, in order. Any
 * further task is rejected immediately, so that overload is visible instead of piling up.
 */
export class TaskQueue {
  readonly #concurrent: number;
  readonly #waitingMax: number;
  readonly #refusal: ErrorCode;
  readonly #waiting: (() => void)[] = [];
  readonly #draining: (() => void)[] = [];
  #running = 0;

  constructor(options: { concurrent: number; waiting: number; refusal: ErrorCode }) {
    this.#concurrent = options.concurrent;
    this.#waitingMax = options.waiting;
    this.#refusal = options.refusal;
  }

  /** the number of running and waiting tasks */
  get depth(): number {
    return this.#running + this.#waiting.length;
  }

  /** @throws KeyspanError with the `refusal` code when the queue is full */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#running >= this.#concurrent) {
      if (this.#waiting.length >= this.#waitingMax) throw new KeyspanError(this.#refusal);
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    } else {
      this.#running += 1;
    }
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#running -= 1;
      if (this.#running === 0) while (this.#draining.length > 0) this.#draining.pop()?.();
    }
  }

  /** Resolves once no task is running or waiting. */
  async drain(): Promise<void> {
    if (this.#running === 0) return;
    await new Promise<void>((resolve) => this.#draining.push(resolve));
  }
}
