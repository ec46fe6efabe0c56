export const DAY_MS = 86_400_000;

/** The two readings of the simulated clock, in milliseconds since 1970. */
export interface SimulatedTime {
  /**
   * Simulated time, used for the dates that clients see and for what is due on such a date:
   * deletion, expiry, rotation and policies. The operator can move it.
   */
  readonly simulated: () => number;
  /**
   * Simulated time without its moves back. Steps and delays end by this reading, so one that has
   * ended never begins again.
   */
  readonly steady: () => number;
  /** The sum of all moves back, by which `steady` is ahead of `simulated`. */
  readonly rewound: () => number;
}

/**
 * Keyspan's three clocks (src/ARCHITECTURE.md, "Promises"). Code that needs the time receives a
 * Clock and never reads the system time directly.
 */
export interface Clock extends SimulatedTime {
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

/** Picks a clock's readings of simulated time. */
export const pickSimulatedTime = ({ simulated, steady, rewound }: Clock): SimulatedTime => ({
  simulated,
  steady,
  rewound,
});

/** The machine's clocks. */
export const systemClock = (): Clock => new MovableClock();

/** The machine's clocks, with an adjustable simulated time. */
export class MovableClock implements Clock {
  readonly #listeners = new Set<() => void>();
  #offsetMs: number;
  #rewoundMs = 0;

  /** @param offsetMs how far simulated time is ahead of the machine's clock */
  constructor(offsetMs = 0) {
    this.#offsetMs = offsetMs;
  }

  readonly simulated = (): number => Date.now() + this.#offsetMs;
  readonly steady = (): number => this.simulated() + this.#rewoundMs;
  readonly rewound = (): number => this.#rewoundMs;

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
  move(offsetMs: number, rewoundMs = this.#rewoundMs): void {
    if (offsetMs === this.#offsetMs && rewoundMs === this.#rewoundMs) return;
    this.#rewoundMs = rewoundMs;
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
