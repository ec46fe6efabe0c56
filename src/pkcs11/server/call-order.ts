interface Waiting {
  readonly isChange: boolean;
  readonly start: () => void;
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
  #running = 0;

  /** Runs a call. It must not wait for `betweenCalls`, which would wait for it in turn. */
  run<T>(call: () => T | Promise<T>): T | Promise<T> {
    if (this.#waiting.length === 0) return this.#count(call());
    return this.#enqueue({ isChange: false }, () => this.#count(call()));
  }

  /** Makes a synchronous change at a moment when no call is under way. */
  betweenCalls<T>(change: () => T): T | Promise<T> {
    if (this.#waiting.length === 0 && this.#running === 0) return change();
    return this.#enqueue({ isChange: true }, change);
  }

  #enqueue<T>({ isChange }: { isChange: boolean }, work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve) => {
      const attempt = async (): Promise<T> => await work();
      this.#waiting.push({ isChange, start: () => resolve(attempt()) });
    });
  }

  #count<T>(result: T | Promise<T>): T | Promise<T> {
    if (!(result instanceof Promise)) return result;
    this.#running += 1;
    result.then(this.#onFinished, this.#onFinished);
    return result;
  }

  readonly #onFinished = (): void => {
    this.#running -= 1;
    // not at once, so that the call is answered and traced with the login that it had
    if (this.#running === 0 && this.#waiting.length > 0) setImmediate(() => this.#startWaiting());
  };

  #startWaiting(): void {
    for (let next = this.#waiting[0]; next; next = this.#waiting[0]) {
      if (next.isChange && this.#running > 0) return;
      this.#waiting.shift();
      next.start();
    }
  }
}
