import { hasPassed, remainingMs, type Deadline } from '../../core/deadline.js';
import { startTimer } from './long-timer.js';

interface Waiter {
  resolve(): void;
  reject(error: unknown): void;
}

interface Patience {
  readonly deadline: Deadline;
  readonly signal: AbortSignal | undefined;
  readonly createTimeout: () => Error;
}

/**
 * Lets several calls wait for one piece of work. Unlike `Promise.race`, it keeps nothing of a call
 * that has stopped waiting.
 */
export class SharedWait {
  readonly #waiters = new Set<Waiter>();

  constructor(work: Promise<void>) {
    work.then(
      () => this.#waiters.forEach((waiter) => waiter.resolve()),
      (error: unknown) => this.#waiters.forEach((waiter) => waiter.reject(error)),
    );
  }

  /** Call this only while the work is pending. */
  async join({ deadline, signal, createTimeout }: Patience): Promise<void> {
    signal?.throwIfAborted();
    let waiter!: Waiter;
    const ended = new Promise<void>((resolve, reject) => (waiter = { resolve, reject }));
    const abort = (): void => waiter.reject(signal?.reason);
    signal?.addEventListener('abort', abort);
    const expire = (): void => {
      // a test's fake timers fire early
      if (hasPassed(deadline)) waiter.reject(createTimeout());
      else timer = startTimer(expire, Math.max(1, remainingMs(deadline)));
    };
    let timer = startTimer(expire, remainingMs(deadline));
    this.#waiters.add(waiter);
    try {
      await ended;
    } finally {
      this.#waiters.delete(waiter);
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
    }
  }
}
