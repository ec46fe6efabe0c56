// The times in which the check itself did not run. They must not count against the proxy.
import { monotonic } from '../../../core/clock.js';
import { XKS_BOUNDS } from '../../../core/key-stores/xks-bounds.js';

const TICK_MS = 10;
/** A timer is always a little late. */
const LAG_MIN_MS = 10;
/** After a stall of this length, the proxy gets the overdue requests all at once. */
const BACKLOG_MIN_MS = 100;
/** A request that has lost less than this had most of its time. */
const DISTURBING_MS = 50;

export interface Timing {
  readonly beganMs: number;
  readonly ms: number;
}

export class Stalls {
  /** in order, and without overlaps */
  readonly #spans: { readonly fromMs: number; toMs: number }[] = [];

  /** A long stall counts for half as long again, so that the proxy can work off the backlog. */
  add(fromMs: number, ms: number): void {
    const toMs = fromMs + (ms < BACKLOG_MIN_MS ? ms : ms * 1.5);
    const last = this.#spans.at(-1);
    if (last && last.toMs >= fromMs) last.toMs = Math.max(last.toMs, toMs);
    else this.#spans.push({ fromMs, toMs });
  }

  /** How much of this time the check has lost. */
  lostMs({ beganMs, ms }: Timing): number {
    const endedMs = beganMs + ms;
    let lostMs = 0;
    for (let at = this.#findFirstAfter(beganMs); ; at += 1) {
      const span = this.#spans[at];
      if (!span || span.fromMs >= endedMs) return lostMs;
      lostMs += Math.min(span.toMs, endedMs) - Math.max(span.fromMs, beganMs);
    }
  }

  /**
   * Whether a request's time says nothing about the proxy. This looks at the whole time that KMS
   * allows, even for a quick answer, or slow answers would be dropped more often than quick ones.
   */
  disturbs(timing: Timing): boolean {
    const { answer_ms } = XKS_BOUNDS;
    if (timing.ms - this.lostMs(timing) > answer_ms) return false;
    // a stall that begins just before the time is up must count too
    const allowed = { beganMs: timing.beganMs, ms: answer_ms + DISTURBING_MS };
    return this.lostMs(allowed) >= DISTURBING_MS;
  }

  #findFirstAfter(timeMs: number): number {
    let [low, high] = [0, this.#spans.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#spans[middle]?.toMs ?? Infinity) > timeMs) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** Finds the stalls of this process by how late a timer fires. */
export class StallWatch implements Disposable {
  readonly #stalls = new Stalls();
  readonly #timer = setInterval(() => this.#tick(), TICK_MS).unref();
  #tickedMs = monotonic();

  /** Includes a stall that has only just ended, before the timer could fire. */
  get stalls(): Stalls {
    this.#tick();
    return this.#stalls;
  }

  #tick(): void {
    const dueMs = this.#tickedMs + TICK_MS;
    this.#tickedMs = monotonic();
    const lagMs = this.#tickedMs - dueMs;
    if (lagMs >= LAG_MIN_MS) this.#stalls.add(dueMs, lagMs);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
