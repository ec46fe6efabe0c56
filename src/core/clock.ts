/**
 * Keyspan's three clocks (src/ARCHITECTURE.md, "Promises"). Code that needs the time receives a
 * Clock and never reads the system time directly.
 */
export interface Clock {
  /**
   * Simulated time in milliseconds since 1970, used for deletion, expiry, rotation, backups and
   * dates in policies. The operator can move it.
   */
  simulated(): number;
  /** Real time in milliseconds since 1970, for signatures and certificates. */
  real(): number;
  /**
   * Monotonic time in milliseconds from an arbitrary origin, used for deadlines, lockouts and
   * sessions.
   */
  monotonic(): number;
}

/** Reads the monotonic clock, in fractional milliseconds. */
export const monotonic = (): number => performance.now();

/** Like `monotonic`, but with the same origin in all threads of the process. */
export const monotonicOfProcess = (): number => Number(process.hrtime.bigint()) / 1e6;

/** The machine's clocks. */
export const systemClock = (): Clock => new MovableClock();

/** The machine's clocks, with an adjustable simulated time. */
export class MovableClock implements Clock {
  readonly #listeners = new Set<() => void>();
  #offsetMs: number;

  /** @param offsetMs how far simulated time is ahead of the machine's clock */
  constructor(offsetMs = 0) {
    this.#offsetMs = offsetMs;
  }

  simulated(): number {
    return Date.now() + this.#offsetMs;
  }

  real(): number {
    return Date.now();
  }

  monotonic(): number {
    return monotonic();
  }

  /** how far simulated time is ahead of the machine's clock, in milliseconds */
  get offsetMs(): number {
    return this.#offsetMs;
  }

  /** Sets the offset of the simulated clock and notifies the listeners. */
  move(offsetMs: number): void {
    if (offsetMs === this.#offsetMs) return;
    this.#offsetMs = offsetMs;
    for (const listener of this.#listeners) listener();
  }

  /**
   * Calls `listener` after each change of the offset; it must not throw.
   * @returns a function that removes the listener
   */
  onMove(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}
