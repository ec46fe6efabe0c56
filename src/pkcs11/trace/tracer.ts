import { pause } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { CKR, ckrName } from '../../core/pkcs11.js';
import type { Logger } from '../../core/system/log.js';
import type { TracedCall, TracePage } from '../../protocol/keyspan/pkcs11-trace.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import type {
  Application,
  CallObserver,
  CallResult,
  ObservedRequest,
} from '../server/application.js';
import type { FaultedRequest } from '../server/injected-faults.js';
import {
  describeArguments,
  describeResults,
  findReturnValue,
  nameFunction,
} from './describe-call.js';
import { explainReturnValue, findGivenReason } from './general-reasons.js';
import { readLocalAnswer } from './local-answers.js';
import { continuesListing, isAttributeProbe, mayBeValueProbe } from './probes.js';
import { SoftHsmExplainer } from './softhsm-explainer.js';
import { TraceBuffer, type PendingCall } from './trace-buffer.js';

export interface FinishedCall {
  readonly application: Application;
  readonly request: FaultedRequest;
  readonly result: CallResult;
  readonly rv: number;
}

interface TracerOptions {
  /** revokes all permits to call an HSM directly */
  readonly revokeDirectUse: () => void;
  readonly log: Logger;
}

/** Errors that correctly working applications cause on purpose. */
const ROUTINE: ReadonlySet<number> = new Set([
  CKR.BUFFER_TOO_SMALL,
  CKR.CRYPTOKI_ALREADY_INITIALIZED,
  CKR.USER_ALREADY_LOGGED_IN,
]);

/** Calls that the module makes by itself. */
const UNTRACED: ReadonlySet<unknown> = new Set(['C_HasLogin', 'C_EndOperation', 'C_HasFaults']);

const isRoutine = ({ call }: ObservedRequest, rv: number): boolean =>
  ROUTINE.has(rv) || call === 'C_GetMechanismInfo' || call === 'C_WaitForSlotEvent';

/**
 * Records the calls of all applications for `keyspan pkcs11 trace`, and keeps the most recent
 * refusals.
 */
export class Tracer implements CallObserver, AsyncDisposable {
  readonly #options: TracerOptions;
  readonly #calls = new TraceBuffer();
  readonly #errors = new TraceBuffer();
  readonly #lastRefusals: PendingCall[] = [];
  /** each application's last call, if it may have been a probe for a sensitive value */
  readonly #undecided = new WeakMap<Application, PendingCall>();
  #total = 0;
  readonly #softHsm = new SoftHsmExplainer();
  readonly #listeners = new Set<(call: FinishedCall) => void>();

  constructor(options: TracerOptions) {
    this.#options = options;
  }

  /**
   * Whether every call must pass through the daemon. Tracing only errors does not require this,
   * because the module retries failed direct calls through the daemon.
   */
  get needsEveryCall(): boolean {
    return this.#calls.hasReader || this.#listeners.size > 0;
  }

  /** the number of calls since the daemon started */
  get total(): number {
    return this.#total;
  }

  read({ from, errors }: { from?: number | undefined; errors: boolean }): Promise<TracePage> {
    if (errors) return this.#errors.read(from);
    this.#options.revokeDirectUse();
    return this.#calls.read(from);
  }

  /**
   * Passes all future calls to `listener`.
   * @returns a function that stops this
   */
  listen(listener: (call: FinishedCall) => void): () => void {
    this.#listeners.add(listener);
    this.#options.revokeDirectUse();
    return () => void this.#listeners.delete(listener);
  }

  lastRefusals(): Promise<TracedCall[]> {
    return Promise.all(this.#lastRefusals.map(async (call) => await call));
  }

  observe(application: Application, request: ObservedRequest, result: CallResult): void {
    try {
      if (request.call === 'C_LocalAnswer') {
        if (result.values) this.#record(application, ...readLocalAnswer(request));
        return;
      }
      if (UNTRACED.has(request.call)) return;
      // C_DirectUse comes from the module, not the application, so it is not traced. Its permit is
      // revoked because the request may have been in progress when tracing began.
      if (request.call !== 'C_DirectUse') this.#record(application, request, result);
      else if (this.needsEveryCall) this.#options.revokeDirectUse();
    } catch (error) {
      this.#options.log.error({ err: error, call: request.call }, 'a call could not be traced');
    }
  }

  /** Gives readers a moment to fetch the last calls before the daemon stops. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#calls.hasUnread || this.#errors.hasUnread) await pause(LIMITS.p11_trace_linger_ms);
  }

  #record(application: Application, request: ObservedRequest, result: CallResult): void {
    const rv = findReturnValue(request, result);
    const isOk = rv === CKR.OK;
    if (isOk && application.tokens) this.#softHsm.noteSuccess(application.tokens, request);
    this.#total += 1;
    this.#decideProbe(application, request);
    const isError = !isOk && !isAttributeProbe(request, rv);
    const isKept = isError && !isRoutine(request, rv);
    const isWanted = isKept || this.#calls.hasReader || (isError && this.#errors.hasReader);
    const call = isWanted ? this.#explain({ application, request, result, rv }) : undefined;
    this.#calls.add(call);
    if (call && isKept) {
      if (mayBeValueProbe(request, rv)) this.#undecided.set(application, call);
      else this.#keepRefusal(call);
    } else if (isError) this.#errors.add(call);
    for (const listener of this.#listeners) listener({ application, request, result, rv });
  }

  /** An application that stops reading attributes after a refused value needed that value. */
  #decideProbe(application: Application, next: ObservedRequest): void {
    const refused = this.#undecided.get(application);
    if (refused === undefined) return;
    this.#undecided.delete(application);
    if (!continuesListing(next)) this.#keepRefusal(refused);
  }

  #keepRefusal(call: PendingCall): void {
    this.#errors.add(call);
    if (this.#lastRefusals.push(call) > LIMITS.p11_last_refusals_max) {
      void this.#lastRefusals.shift();
    }
  }

  #explain(finished: FinishedCall): PendingCall {
    const { application, request, result, rv } = finished;
    const call = describeCall(finished);
    const { tokens } = application;
    if (rv === CKR.OK || !tokens || findGivenReason(request, result, rv)) return call;
    return this.#softHsm.explain(tokens, request, rv).then(
      (reason) => (reason === undefined ? call : { ...call, reason }),
      () => call,
    );
  }
}

/** Decodes a call, without its secrets. */
export function describeCall(finished: FinishedCall): TracedCall {
  const { application, request, result, rv } = finished;
  const hsm = findHsm(finished);
  return {
    time: new Date().toISOString(),
    application: application.id,
    ...application.program,
    function: nameFunction(request),
    arguments: describeArguments(request),
    results: describeResults(request, result),
    rv: ckrName(rv),
    ...(rv !== CKR.OK && {
      reason: findGivenReason(request, result, rv) ?? explainReturnValue(rv),
    }),
    ...(hsm !== undefined && { hsm }),
    ...(request.fault !== undefined && { fault: request.fault }),
  };
}

function findHsm({ application: { tokens }, request, result }: FinishedCall): string | undefined {
  const { call, args, hsmCall } = request;
  if (!tokens) return hsmCall?.servedBy ?? hsmCall?.refusedBy;
  if (call === undefined || !RELAYED_CALLS[call]) return undefined;
  const handle = call === 'C_OpenSession' ? result.values?.[0] : args[0];
  return tokens.sessions.get(handle as number)?.client.partition.host;
}
