import { LIMITS } from '../../core/limits.js';

interface Waiting {
  readonly isChange: boolean;
  readonly start: () => void;
}

/** The calls that are under way with one login. */
interface RunningCalls {
  count: number;
  /** set once they have been detached */
  onFinished?: () => void;
}

/**
 * Keeps an application's login to a token from changing while one of its calls is under way. Calls
 * run concurrently. A change waits for those that came before it, and later calls wait for it.
 *
 * Nothing waits without need, and a synchronous call stays synchronous. The connection limits the
 * number of calls that wait, and each call that runs has a deadline.
 */
export class CallOrder {
  readonly #waiting: Waiting[] = [];
  #running: RunningCalls = { count: 0 };

  get hasRunningCalls(): boolean {
    return this.#running.count > 0;
  }

  /** Runs a call. It must not wait for `betweenCalls`, which would wait for it in turn. */
  run<T>(call: () => T | Promise<T>): T | Promise<T> {
    if (this.#waiting.length === 0) return this.#count(call());
    return this.#enqueue({ isChange: false }, () => this.#count(call()));
  }

  /** Makes a synchronous change at a moment when no call is under way. */
  betweenCalls<T>(change: () => T): T | Promise<T> {
    if (this.#waiting.length === 0 && !this.hasRunningCalls) return change();
    return this.#enqueue({ isChange: true }, change);
  }

  /**
   * Like `betweenCalls`, but makes the change out of turn if the wait gets too long. The change
   * must then detach the running calls before it touches the login.
   */
  soon<T>(change: () => T): T | Promise<T> {
    if (this.#waiting.length === 0 && !this.hasRunningCalls) return change();
    const changing = this.#enqueue({ isChange: true }, () => {
      clearTimeout(timer);
      return change();
    });
    const entry = this.#waiting.at(-1) as Waiting;
    const timer = setTimeout(() => {
      this.#waiting.splice(this.#waiting.indexOf(entry), 1);
      entry.start();
      this.#startWaiting();
    }, LIMITS.p11_logout_wait_ms).unref();
    return changing;
  }

  /** Stops waiting for the calls that are under way. There must be at least one. */
  detachRunningCalls(onFinished: () => void): void {
    this.#running.onFinished = onFinished;
    this.#running = { count: 0 };
  }

  #enqueue<T>({ isChange }: { isChange: boolean }, work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve) => {
      const attempt = async (): Promise<T> => await work();
      this.#waiting.push({ isChange, start: () => resolve(attempt()) });
    });
  }

  #count<T>(result: T | Promise<T>): T | Promise<T> {
    if (!(result instanceof Promise)) return result;
    const running = this.#running;
    const onFinished = (): void => this.#finish(running);
    running.count += 1;
    result.then(onFinished, onFinished);
    return result;
  }

  #finish(running: RunningCalls): void {
    running.count -= 1;
    if (running.count > 0) return;
    // not at once, so that the call is answered and traced with the login that it had
    if (running.onFinished) setImmediate(running.onFinished);
    else if (this.#waiting.length > 0) setImmediate(() => this.#startWaiting());
  }

  #startWaiting(): void {
    for (let next = this.#waiting[0]; next; next = this.#waiting[0]) {
      if (next.isChange && this.hasRunningCalls) return;
      this.#waiting.shift();
      next.start();
    }
  }
}
