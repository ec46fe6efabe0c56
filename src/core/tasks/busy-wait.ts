import { monotonic } from '../clock.js';

/** How long a process polls for an expected message, in milliseconds. */
const WINDOW_MS = 0.25;
/**
 * If a message reaches a sleeping process this soon, polling would have caught it within the
 * window.
 */
const SOON_MS = 0.6;
/**
 * An event loop turn takes microseconds, so a gap this long means that another process had the
 * core.
 */
const TAKEN_MS = 0.1;
/** Polling is suspended after this many attempts that found nothing or lost the core. */
const FAILURES_MAX = 3;
const REST_MS = 40;

/**
 * Polls briefly when another message is expected, because waking a sleeping process takes longer
 * than most requests. This helps peers that send requests sequentially, which it detects from how
 * soon messages arrive. It suspends polling when that does not pay off: when nothing arrives, or
 * when other processes (perhaps the one that must respond) need the core.
 */
export class BusyWait {
  /** whether the last message arrived within `SOON_MS` of being expected */
  #wasLastQuick = false;
  #failures = 0;
  /** the monotonic time of the last `expect`, if no message has arrived since */
  #since: number | undefined;
  #restUntil = 0;
  #isAwake = false;
  #lastTurn = 0;

  /** Signals that the next message is expected now. */
  expect(): void {
    const now = monotonic();
    this.#since = now;
    if (this.#isAwake || !this.#wasLastQuick || now < this.#restUntil) return;
    this.#isAwake = true;
    this.#lastTurn = now;
    setImmediate(this.#turn);
  }

  /**
   * Stops polling. Called when several messages are pending, which means that senders are not
   * sequential.
   */
  cancel(): void {
    this.#since = undefined;
    this.#wasLastQuick = false;
  }

  /** Signals that a message has arrived. */
  arrived(): void {
    if (this.#since === undefined) return;
    const waited = monotonic() - this.#since;
    this.#since = undefined;
    this.#wasLastQuick = waited < SOON_MS;
    if (this.#isAwake && this.#failures > 0) this.#failures -= 1;
  }

  #fail(now: number): void {
    this.#failures += 2;
    if (this.#failures < 2 * FAILURES_MAX) return;
    this.#failures = 0;
    this.#restUntil = now + REST_MS;
  }

  readonly #turn = (): void => {
    const now = monotonic();
    const isTaken = now - this.#lastTurn > TAKEN_MS;
    this.#lastTurn = now;
    const since = this.#since;
    if (since !== undefined && !isTaken && now - since < WINDOW_MS) {
      setImmediate(this.#turn);
      return;
    }
    this.#isAwake = false;
    if (since !== undefined || isTaken) this.#fail(now);
  };
}
