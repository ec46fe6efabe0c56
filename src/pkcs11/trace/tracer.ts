import type { Events } from '../../audit/events.js';
import { pause } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKR, ckrName, CKU } from '../../core/pkcs11.js';
import type { Logger } from '../../core/logs/log.js';
import type { TracedCall, TracePage } from '../../protocol/keyspan/pkcs11-trace.js';
import { describeProgram, type Program } from '../../protocol/p11/frames.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import { explainDirectory, type TokenDirectory } from '../../protocol/p11/watch.js';
import type { ObservedApplication as Application } from '../observed-application.js';
import type { CallObserver, CallResult, ObservedRequest } from '../server/application.js';
import {
  describeArguments,
  describeResults,
  findReturnValue,
  nameFunction,
} from './describe-call.js';
import { EmptySearches } from './empty-searches.js';
import { explainReturnValue, findGivenReason } from './general-reasons.js';
import { readLocalAnswer } from './local-answers.js';
import { continuesListing, isAttributeProbe, mayBeValueProbe, SlotSearches } from './probes.js';
import { SmallBuffers } from './small-buffers.js';
import { SoftHsmExplainer } from './softhsm-explainer.js';
import { TraceBuffer, type PendingCall } from './trace-buffer.js';

export interface FinishedCall {
  readonly application: Application;
  readonly request: ObservedRequest;
  readonly result: CallResult;
  readonly rv: number;
}

/** Programs that report their calls afterwards, and only those that are wanted. */
export interface RecordSource {
  /** how often they have gone on without the answer to a question */
  readonly unanswered: number;
  /** Lists those that are connected. */
  listPrograms(): Program[];
  /** Tells them what is wanted now. */
  refresh(): void;
  /** Waits until all that they have written has been observed. */
  settle(): Promise<void>;
}

interface TracerOptions {
  /** revokes all permits to call an HSM directly */
  readonly revokeDirectUse: () => void;
  /** sees the calls that reach the daemon anyway; unlike a listener, it reroutes none */
  readonly overhear?: ((call: FinishedCall) => void) | undefined;
  readonly events: Pick<Events, 'loginEvent' | 'watcher'>;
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
  /** set with `--softhsm` */
  source: RecordSource | undefined;
  readonly #options: TracerOptions;
  readonly #calls = new TraceBuffer();
  readonly #errors = new TraceBuffer();
  readonly #lastRefusals: PendingCall[] = [];
  /** each application's last call, if it may have been a probe for a sensitive value */
  readonly #undecided = new WeakMap<Application, PendingCall>();
  readonly #slotSearches = new SlotSearches();
  readonly #emptySearches = new EmptySearches();
  readonly #smallBuffers = new SmallBuffers();
  #total = 0;
  #unseen = 0;
  /** by path */
  readonly #directoryProblems = new BoundedMap<string>(LIMITS.p11_last_refusals_max);
  readonly #softHsm = new SoftHsmExplainer();
  readonly #listeners = new Set<(call: FinishedCall) => void>();
  readonly #overhearers = new Set<(call: FinishedCall) => void>();

  constructor(options: TracerOptions) {
    this.#options = options;
    if (options.overhear) this.overhear(options.overhear);
  }

  /**
   * Whether every call must pass through the daemon. Tracing only errors does not require this,
   * because the module retries failed direct calls through the daemon.
   */
  get needsEveryCall(): boolean {
    return this.#calls.hasReader || this.#listeners.size > 0;
  }

  /** whether programs under `--softhsm` must also report the calls that succeed */
  get needsEveryRecord(): boolean {
    return this.needsEveryCall || this.#options.events.watcher !== undefined;
  }

  /** the number of calls since the daemon started */
  get total(): number {
    return this.#total;
  }

  get hasListener(): boolean {
    return this.#listeners.size > 0;
  }

  /** the number of calls whose records were lost, as of the last `settle` */
  get unseen(): number {
    return this.#unseen;
  }

  /** how often watched programs have gone on without the answer to a question */
  get unanswered(): number {
    return this.source?.unanswered ?? 0;
  }

  get directoryProblems(): string[] {
    return [...this.#directoryProblems.values()];
  }

  noteUnseen(count: number): void {
    this.#unseen += count;
    if (count > 0) this.#calls.add(count);
  }

  noteDirectory(directory: TokenDirectory): void {
    const problem = explainDirectory(directory);
    if (problem) this.#directoryProblems.set(directory.path, problem);
    else this.#directoryProblems.delete(directory.path);
  }

  async settle(): Promise<void> {
    await this.source?.settle();
  }

  async read({ from, errors }: { from?: number | undefined; errors: boolean }): Promise<TracePage> {
    if (this.source) await this.settle();
    if (errors) return await this.#errors.read(from);
    const page = this.#calls.read(from);
    this.#demandEveryCall();
    return await page;
  }

  #demandEveryCall(): void {
    this.#options.revokeDirectUse();
    this.source?.refresh();
  }

  /**
   * Passes all future calls to `listener`.
   * @returns a function that stops this
   */
  listen(listener: (call: FinishedCall) => void): () => void {
    this.#listeners.add(listener);
    this.#demandEveryCall();
    return () => void this.#listeners.delete(listener);
  }

  /** Like `listen`, but only for the calls that reach the daemon anyway. */
  overhear(listener: (call: FinishedCall) => void): () => void {
    this.#overhearers.add(listener);
    return () => void this.#overhearers.delete(listener);
  }

  /** Oldest first. The searches that found nothing are among them, with CKR_OK. */
  async lastRefusals(): Promise<TracedCall[]> {
    await this.settle();
    const refusals = await Promise.all(this.#lastRefusals.map(async (call) => await call));
    const calls = [...this.#emptySearches.calls, ...this.#smallBuffers.calls, ...refusals];
    return calls.sort((left, right) => Date.parse(left.time) - Date.parse(right.time));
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
      this.#unseen += 1;
      this.#options.log.error({ err: error, call: request.call }, 'a call could not be traced');
    }
  }

  /** Gives readers a moment to fetch the last calls before the daemon stops. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#calls.hasUnread || this.#errors.hasUnread) await pause(LIMITS.p11_trace_linger_ms);
  }

  #record(application: Application, request: ObservedRequest, result: CallResult): void {
    const rv = request.rv ?? findReturnValue(request, result);
    const isOk = rv === CKR.OK;
    this.#total += 1;
    this.#decideProbe(application, request);
    this.#slotSearches.note(application, request, rv);
    this.#smallBuffers.note({ application, request, result, rv }, describeCall);
    // a watched program may report only a part of a search
    const seesEveryCall = application.life === undefined || this.needsEveryRecord;
    if (isOk && seesEveryCall) this.#emptySearches.note(application, request, result);
    const isError = !isOk && !isAttributeProbe(request, rv);
    const isKept =
      isError && !isRoutine(request, rv) && !this.#slotSearches.isProbe(application, request, rv);
    const isWanted = isKept || this.#calls.hasReader || (isError && this.#errors.hasReader);
    const call = isWanted ? this.#explain({ application, request, result, rv }) : undefined;
    this.#calls.add(call);
    if (call && isKept) {
      if (mayBeValueProbe(request, rv)) this.#undecided.set(application, call);
      else this.#keepRefusal(call);
    } else if (isError) this.#errors.add(call);
    for (const listener of this.#listeners) listener({ application, request, result, rv });
    for (const listener of this.#overhearers) listener({ application, request, result, rv });
    const code = isKept ? ckrName(rv) : undefined;
    if (code && request.call === 'C_Login') this.#auditTokenLogin(application, request, code);
    this.#options.events.watcher?.({
      requestId: request.hsmCall?.requestId ?? `call-${this.#total}`,
      action: nameFunction(request),
      code: mayBeValueProbe(request, rv) ? undefined : code,
      hsm: findHsm({ application, request, result, rv }),
      cluster: findCluster({ application, request, result, rv }),
      hsmMs: request.hsmCall?.hsmMs,
      attempts: request.hsmCall?.attempts,
    });
  }

  /** A cluster records the logins of its users itself. */
  #auditTokenLogin({ softHsm }: Application, { args }: ObservedRequest, code: string): void {
    if (!softHsm) return;
    const { label: token, hsm } = softHsm.findSession(args[0] as number) ?? {};
    const role = args[1] === CKU.SO ? 'security-officer' : 'user';
    this.#options.events.loginEvent({ token, hsm, role, code });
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
    const { softHsm } = application;
    if (rv === CKR.OK || !softHsm || findGivenReason(request, result, rv)) return call;
    return this.#softHsm.explain(softHsm, request, rv).then(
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
    ...describeProgram(application.program),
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

function findHsm(finished: FinishedCall): string | undefined {
  const [{ softHsm }, { hsmCall }] = [finished.application, finished.request];
  if (!softHsm) return hsmCall?.servedBy ?? hsmCall?.refusedBy;
  const session = findSession(finished);
  return session === undefined ? undefined : softHsm.findSession(session)?.hsm;
}

function findCluster(finished: FinishedCall): string | undefined {
  const session = findSession(finished);
  return session === undefined ? undefined : finished.application.findCluster?.(session);
}

function findSession({ request: { call, args }, result }: FinishedCall): number | undefined {
  if (call === undefined || !RELAYED_CALLS[call]) return undefined;
  return (call === 'C_OpenSession' ? result.values?.[0] : args[0]) as number | undefined;
}
