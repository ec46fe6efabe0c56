/**
 * Lets concurrent callers share a read without giving any of them an outdated result. A caller
 * never gets the result of a read that began before its call, because that read may have missed a
 * write that was acknowledged in between. One read runs at a time.
 */
export class SharedRead<T> {
  #running: Promise<T> | undefined;

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** A caller gets only the error of its own `read`: another one may have a different deadline. */
  async run(read: () => Promise<T>): Promise<T> {
    if (this.#running) await this.#running.catch(() => undefined);
    while (this.#running) {
      try {
        return await this.#running;
      } catch {
        // the next caller in line reads
      }
    }
    this.#running = read().finally(() => (this.#running = undefined));
    return await this.#running;
  }
}
