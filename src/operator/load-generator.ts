import type { Call } from '../core/call.js';
import { monotonic } from '../core/clock.js';
import { deadlineIn } from '../core/deadline.js';
import { newRequestId, type HsmId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import type { LoadStatus } from '../protocol/keyspan/console-actions.js';

export interface LoadPlan extends Omit<LoadStatus, 'succeeded' | 'failed'> {
  /** sends one request */
  readonly send: (call: Call) => Promise<unknown>;
  /** the HSMs that the requests are spread over */
  readonly hsms: () => readonly HsmId[];
}

const TICK_MS = 20;

export const newLoadCall = (entry?: HsmId): Call => ({
  requestId: newRequestId(),
  deadline: deadlineIn(LIMITS.request_timeout_ms),
  entry,
});

/** Sends requests at a steady rate, as clients would that are connected to each HSM. */
export class LoadGenerator implements Disposable {
  readonly #plan: LoadPlan;
  readonly #beganMs = monotonic();
  #timer: NodeJS.Timeout | undefined;
  /** the requests that have become due so far */
  #due = 0;
  #turn = 0;
  #inflight = 0;
  #succeeded = 0;
  #failed = 0;

  constructor(plan: LoadPlan) {
    this.#plan = plan;
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
  }

  get isRunning(): boolean {
    return this.#timer !== undefined;
  }

  get status(): LoadStatus {
    const { action, key, cluster, rate, seconds } = this.#plan;
    return {
      action,
      key,
      cluster,
      rate,
      seconds,
      succeeded: this.#succeeded,
      failed: this.#failed,
    };
  }

  /**
   * Keeps a request in flight to an HSM while `work` takes it down. At a gentle rate an HSM is
   * nearly always idle, so otherwise no request would be there to fail over.
   */
  async keepBusy<T>(hsm: string, work: () => Promise<T>): Promise<T> {
    let isDone = false;
    const isTarget = (): boolean =>
      !isDone && this.isRunning && this.#plan.hsms().includes(hsm as HsmId);
    const sendAll = async (): Promise<void> => {
      for (let isServed = true; isServed && isTarget();) isServed = await this.#send(hsm as HsmId);
    };
    void sendAll();
    try {
      return await work();
    } finally {
      isDone = true;
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #tick(): void {
    const { rate, seconds } = this.#plan;
    const elapsedS = (monotonic() - this.#beganMs) / 1_000;
    if (elapsedS >= seconds) return this[Symbol.dispose]();
    const due = Math.floor(elapsedS * rate);
    // requests that do not fit are dropped, so that no burst follows a stall
    const count = Math.min(due - this.#due, LIMITS.load_inflight_max - this.#inflight);
    this.#due = due;
    const hsms = this.#plan.hsms();
    for (let sent = 0; sent < count; sent += 1) void this.#send(hsms[this.#turn++ % hsms.length]);
  }

  /** @returns whether the request succeeded */
  async #send(hsm: HsmId | undefined): Promise<boolean> {
    this.#inflight += 1;
    try {
      await this.#plan.send(newLoadCall(hsm));
      this.#succeeded += 1;
      return true;
    } catch {
      // the audit log has the error
      this.#failed += 1;
      return false;
    } finally {
      this.#inflight -= 1;
    }
  }
}
