import { roundMs } from '../../audit/api-call.js';
import type { WatchedRequest } from '../../audit/events.js';
import { monotonic } from '../../core/clock.js';
import { LIMITS } from '../../core/limits.js';
import type {
  Latency,
  SampledAttempt,
  SampledRequest,
  Traffic,
} from '../../protocol/console/frames.js';

/** The latest durations. Adding one allocates nothing. */
class Durations {
  readonly #values = new Float64Array(LIMITS.console_latency_samples_max);
  #count = 0;
  #countAtRead = 0;
  #idleReads = 0;

  add(ms: number): void {
    this.#values[this.#count++ % this.#values.length] = ms;
  }

  /** Returns the percentiles, and forgets the durations once requests have stopped coming. */
  read(): Latency | undefined {
    this.#idleReads = this.#count === this.#countAtRead ? this.#idleReads + 1 : 0;
    if (this.#idleReads > IDLE_READS_MAX) this.#count = 0;
    this.#countAtRead = this.#count;
    const sorted = this.#values.slice(0, this.#count).sort();
    const at = (share: number): number => roundMs(sorted[Math.floor(sorted.length * share)] ?? 0);
    return sorted.length === 0 ? undefined : { medianMs: at(0.5), p99Ms: at(0.99) };
  }
}

const IDLE_READS_MAX = 6;

/** Adds an item to the front of a list of recent items, and drops the oldest. */
export const withNewest = <T>(list: readonly T[], item: T): T[] =>
  [item, ...list].slice(0, LIMITS.console_recent_max);

/**
 * Counts all requests, and keeps a few of them for each frame. Failovers have a list of their own,
 * so that ordinary requests cannot push them out.
 */
export class RequestSampler {
  requests: readonly SampledRequest[] = [];
  failovers: readonly SampledRequest[] = [];
  /** all requests so far */
  count = 0;
  #failed = 0;
  #failedOver = 0;
  readonly #durations = new Durations();
  readonly #hsmDurations = new Map<string, Durations>();
  #requestsWanted: number = LIMITS.console_samples_per_frame_max;
  /** samples are spread over a frame, because consecutive requests tend to come from one HSM */
  #skipUntil = 0;
  #skipMax = 0;
  #countAtFrame = 0;
  #failoversWanted: number = LIMITS.console_samples_per_frame_max;
  /** one failure among many successes must not be missed */
  #errorsWanted: number = LIMITS.console_samples_per_frame_max;

  /** This runs for every request while a page is open, so most calls must only count. */
  observe(request: WatchedRequest): void {
    const { hsm, hsmMs, attempts } = request;
    this.count += 1;
    if (request.code !== undefined) this.#failed += 1;
    const ms = request.latencyMs ?? hsmMs;
    if (ms !== undefined) this.#durations.add(ms);
    if (attempts !== undefined && attempts.length > 1) {
      this.#failedOver += 1;
      if (this.#failoversWanted-- > 0) this.failovers = withNewest(this.failovers, sample(request));
      return;
    }
    if (hsm !== undefined && hsmMs !== undefined) this.#findDurations(hsm).add(hsmMs);
    if (request.code !== undefined && this.#errorsWanted-- > 0) {
      this.requests = withNewest(this.requests, sample(request));
    } else if (this.#requestsWanted > 0 && this.count > this.#skipUntil) {
      this.#skipUntil = this.count + Math.floor(Math.random() * this.#skipMax);
      this.#requestsWanted -= 1;
      this.requests = withNewest(this.requests, sample(request));
    }
  }

  /** Returns the totals for a frame, and starts to sample for the next one. */
  endFrame(): Omit<Traffic, 'rate'> {
    this.#skipMax = (this.count - this.#countAtFrame) / LIMITS.console_samples_per_frame_max;
    this.#skipUntil = this.#countAtFrame = this.count;
    this.#requestsWanted = this.#failoversWanted = LIMITS.console_samples_per_frame_max;
    this.#errorsWanted = LIMITS.console_samples_per_frame_max;
    return { latency: this.#durations.read(), failed: this.#failed, failedOver: this.#failedOver };
  }

  readLatency(hsm: string): Latency | undefined {
    return this.#hsmDurations.get(hsm)?.read();
  }

  #findDurations(hsm: string): Durations {
    let durations = this.#hsmDurations.get(hsm);
    if (!durations) this.#hsmDurations.set(hsm, (durations = new Durations()));
    return durations;
  }
}

function sample(request: WatchedRequest): SampledRequest {
  const { requestId: id, action, code, hsm, attempts: [first] = [] } = request;
  const latencyMs = request.latencyMs ?? (first ? monotonic() - first.beganMs : request.hsmMs);
  const attempts = listAttempts(request, latencyMs ?? 0);
  const durationMs = latencyMs === undefined ? undefined : roundMs(latencyMs);
  return { id, atMs: Date.now(), action, code, hsm, durationMs, attempts };
}

/** Attempts are recorded only after one has failed. Otherwise the request's timings describe it. */
function listAttempts(request: WatchedRequest, latencyMs: number): SampledAttempt[] {
  const { attempts, hsm, hsmMs, decideMs = 0 } = request;
  const { beganMs = monotonic() - latencyMs } = request;
  if (attempts) {
    return attempts.map(({ hsm, code, beganMs: start, endedMs }) => ({
      hsm,
      code,
      startMs: roundMs(Math.max(0, start - beganMs)),
      durationMs: roundMs(endedMs - start),
    }));
  }
  if (hsm === undefined || hsmMs === undefined) return [];
  return [{ hsm, startMs: roundMs(decideMs), durationMs: roundMs(hsmMs) }];
}
