/** A condition variable: tasks sleep until what they wait for may have changed. */
export class Condition {
  readonly #waiting = new Set<() => void>();

  /**
   * Returns at the next `notify`, or after `ms` milliseconds. The caller must recheck its
   * condition.
   */
  wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, ms);
      this.#waiting.add(wake);
    });
  }

  /** Wakes all current waiters. */
  notify(): void {
    for (const wake of this.#waiting) wake();
  }
}
