/**
 * Runs shared tasks concurrently and exclusive tasks alone. Tasks start in the order in which they
 * arrive.
 */
export class ReadWriteLock {
  readonly #waiting: { readonly isExclusive: boolean; readonly start: () => void }[] = [];
  #running = 0;
  #isExclusive = false;

  shared<T>(task: () => Promise<T>): Promise<T> {
    return this.#run({ isExclusive: false }, task);
  }

  exclusive<T>(task: () => Promise<T>): Promise<T> {
    return this.#run({ isExclusive: true }, task);
  }

  /** Lets other tasks run while the exclusive task that calls this waits for `work`. */
  async suspend<T>(work: Promise<T>): Promise<T> {
    this.#release();
    try {
      return await work;
    } finally {
      await this.#acquire({ isExclusive: true });
    }
  }

  async #run<T>(access: { isExclusive: boolean }, task: () => Promise<T>): Promise<T> {
    const waiting = this.#acquire(access);
    if (waiting) await waiting;
    try {
      return await task();
    } finally {
      this.#release();
    }
  }

  /** @returns undefined if the lock was free */
  #acquire(access: { isExclusive: boolean }): Promise<void> | undefined {
    if (this.#waiting.length === 0 && this.#enter(access)) return undefined;
    return new Promise((start) => this.#waiting.push({ ...access, start }));
  }

  #release(): void {
    this.#running -= 1;
    while (this.#waiting[0] && this.#enter(this.#waiting[0])) this.#waiting.shift()?.start();
  }

  #enter({ isExclusive }: { isExclusive: boolean }): boolean {
    if (this.#running > 0 && (isExclusive || this.#isExclusive)) return false;
    this.#running += 1;
    this.#isExclusive = isExclusive;
    return true;
  }
}
