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

  async #run<T>({ isExclusive }: { isExclusive: boolean }, task: () => Promise<T>): Promise<T> {
    if (this.#waiting.length > 0 || !this.#enter({ isExclusive })) {
      await new Promise<void>((start) => this.#waiting.push({ isExclusive, start }));
    }
    try {
      return await task();
    } finally {
      this.#running -= 1;
      while (this.#waiting[0] && this.#enter(this.#waiting[0])) this.#waiting.shift()?.start();
    }
  }

  #enter({ isExclusive }: { isExclusive: boolean }): boolean {
    if (this.#running > 0 && (isExclusive || this.#isExclusive)) return false;
    this.#running += 1;
    this.#isExclusive = isExclusive;
    return true;
  }
}
