import { LIMITS } from '../../core/limits.js';
import type { TracedCall, TracePage } from '../../protocol/keyspan/pkcs11-trace.js';

/**
 * A traced call, or a promise of it while the reason for its refusal is being worked out. The
 * promise never rejects.
 */
export type PendingCall = TracedCall | Promise<TracedCall>;

/**
 * A ring buffer of recent calls. Any number of readers can poll it, each from its own position, and
 * a slow reader never blocks a call. Calls are stored only if the buffer has been read recently.
 */
export class TraceBuffer {
  /** a number stands for that many calls whose records were lost */
  #ring: (PendingCall | number)[] = [];
  /** the positions of the oldest call in the ring, and of the next call */
  #first = 0;
  #next = 0;
  /** the position that the most recent reader has reached */
  #read = 0;
  #idle: NodeJS.Timeout | undefined;

  get hasReader(): boolean {
    return this.#idle !== undefined;
  }

  get hasUnread(): boolean {
    return this.hasReader && this.#read < this.#next;
  }

  /** Counts a call, and stores it if there is a reader. */
  add(call: PendingCall | number | undefined): void {
    const position = this.#next++;
    if (call === undefined || !this.hasReader) {
      this.#first = this.#next;
      return;
    }
    this.#ring[position % LIMITS.p11_trace_buffer_max] = call;
    this.#first = Math.max(this.#first, this.#next - LIMITS.p11_trace_buffer_max);
  }

  /**
   * @param from the `next` field of the previous page; undefined to start at the current position
   */
  async read(from = this.#next): Promise<TracePage> {
    clearTimeout(this.#idle);
    this.#idle = setTimeout(() => this.#stop(), LIMITS.p11_trace_idle_ms).unref();
    const next = (this.#read = this.#next);
    const start = Math.min(Math.max(from, this.#first), next);
    const calls: Promise<TracedCall>[] = [];
    let dropped = Math.max(0, start - from);
    for (let at = start; at < next; at += 1) {
      const entry = this.#ring[at % LIMITS.p11_trace_buffer_max] as PendingCall | number;
      if (typeof entry === 'number') dropped += entry;
      else calls.push(Promise.resolve(entry));
    }
    return { calls: await Promise.all(calls), dropped, next };
  }

  #stop(): void {
    this.#idle = undefined;
    this.#ring = [];
    this.#first = this.#next;
  }
}
