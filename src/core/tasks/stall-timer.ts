import { LIMITS } from '../limits.js';

export interface StallTimerOptions {
  /** called when the peer has stopped in the middle of a frame */
  readonly onStall: () => void;
  /** whether this side has stopped reading, which is not the peer's fault */
  readonly isPaused: () => boolean;
  readonly timeoutMs?: number | undefined;
}

/**
 * Detects a frame that a peer began and does not finish. A large frame on a slow network may take
 * any time, as long as it keeps growing. No timer runs between frames.
 */
export class StallTimer {
  readonly #options: StallTimerOptions;
  #timer: NodeJS.Timeout | undefined;
  #bytes = 0;

  constructor(options: StallTimerOptions) {
    this.#options = options;
  }

  /** Called after each chunk, with its length and the result of parsing it. */
  received(bytes: number, result: { readonly frames: number; readonly isPartial: boolean }): void {
    this.#bytes += bytes;
    const hasProgress = result.frames > 0 || this.#bytes >= LIMITS.frame_progress_min_bytes;
    if (hasProgress || !result.isPartial) this.stop();
    if (result.isPartial) this.start();
  }

  /** Starts the timer, unless it is already running. */
  start(): void {
    if (this.#timer) return;
    const { timeoutMs = LIMITS.frame_stall_ms } = this.#options;
    // if this process was suspended or busy, it first reads what arrived meanwhile
    const timer = setTimeout(() => setImmediate(() => this.#expire(timer)), timeoutMs).unref();
    this.#timer = timer;
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#bytes = 0;
  }

  #expire(timer: NodeJS.Timeout): void {
    if (this.#timer !== timer) return;
    this.stop();
    if (this.#options.isPaused()) this.start();
    else this.#options.onStall();
  }
}
