import { pause } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { CloudHsmCheck } from '../../pkcs11/check/cloudhsm-check.js';
import type { Tracer } from '../../pkcs11/trace/tracer.js';
import type { APPLICATION_VIEWS, TraceUpdate } from '../../protocol/console/application-views.js';
import type { CheckTarget, TracedCall, TracePage } from '../../protocol/keyspan/pkcs11-trace.js';
import type { Infer } from '../../protocol/schema.js';

/**
 * Traces and checks PKCS #11 calls for as long as a page keeps asking. It has its own checks, so
 * that a page cannot change the verdict of `keyspan check`.
 */
export class TraceWatch {
  readonly #tracer: Tracer;
  readonly #checks: Record<CheckTarget, CloudHsmCheck> = {
    cloudhsm: new CloudHsmCheck('cloudhsm'),
    'cloudhsm-fips': new CloudHsmCheck('cloudhsm-fips'),
  };
  /** stops the checks when no page has asked for a while */
  #idle: NodeJS.Timeout | undefined;
  #clearedAtMs = 0;

  constructor(tracer: Tracer) {
    this.#tracer = tracer;
  }

  async read({
    from,
    target,
  }: Infer<typeof APPLICATION_VIEWS.TraceWatch.request>): Promise<TraceUpdate> {
    // the daemon sets the pace, because browsers slow down the timers of a tab in the background
    if (from) await pause(LIMITS.console_trace_interval_ms);
    this.#idle = this.#idle?.refresh() ?? this.#startChecking();
    const [calls, refusals, earlier] = await Promise.all([
      this.#tracer.read({ from: from?.calls, errors: false }),
      this.#tracer.read({ from: from?.refusals, errors: true }),
      from ? undefined : this.#listEarlierRefusals(),
    ]);
    return {
      calls: keepNewest(calls),
      refusals: earlier ? { ...refusals, calls: earlier } : keepNewest(refusals),
      report: this.#checks[target].report,
    };
  }

  clear(): void {
    this.#clearedAtMs = Date.now();
    for (const check of Object.values(this.#checks)) check.forgetFindings();
  }

  async #listEarlierRefusals(): Promise<TracedCall[]> {
    const refusals = await this.#tracer.lastRefusals();
    return refusals.filter(({ time }) => Date.parse(time) > this.#clearedAtMs);
  }

  #startChecking(): NodeJS.Timeout {
    const checks = Object.values(this.#checks);
    const stopListening = this.#tracer.listen((call) => checks.forEach((one) => one.check(call)));
    const stop = (): void => {
      stopListening();
      for (const check of checks) check.forgetApplications();
      this.#idle = undefined;
    };
    return setTimeout(stop, LIMITS.p11_trace_idle_ms).unref();
  }
}

function keepNewest({ calls, dropped, next }: TracePage): TracePage {
  const kept = calls.slice(-LIMITS.console_trace_calls_max);
  return { calls: kept, dropped: dropped + calls.length - kept.length, next };
}
