import type { Call } from '../core/call.js';
import { monotonic } from '../core/clock.js';
import { isKeyspanError, type ErrorCode, type KeyspanError } from '../core/errors.js';
import { unwrapError } from '../core/errors/suppressed.js';
import { getAwsMessage } from '../core/errors/aws-message.js';
import { ExplainedError } from '../core/errors/explained-error.js';
import { tryOr } from '../core/fallback.js';
import { InjectedError } from '../core/faults/application-faults.js';
import type { Logger } from '../core/logs/log.js';
import type { ApiCaller, ApiCallEvent } from './api-call.js';
import type { Events } from './events.js';
import { findFileName, isAboutValue } from './file-names.js';

/** How the parameters arrived. */
type Encoding = 'json' | 'cbor' | 'rpc-v2-cbor';

/** The parts of a valid request that appear in its audit line. */
export interface ServiceRequest {
  readonly params: object;
  readonly rules?: ApiCallEvent['rules'];
  /** the ARN of the resource, set as soon as it is known */
  readonly resource?: string | undefined;
  /** the ARN of the key, if the resource is an alias */
  readonly key?: string | undefined;
  /** the enclave for which the response is encrypted */
  readonly recipient?: Readonly<Record<string, string>> | undefined;
}

/** The state of a request from its arrival until its audit line is written. */
export interface Arrival<C extends ApiCaller, R> {
  readonly action: string;
  readonly caller: C;
  readonly call: Call;
  /** the endpoint that received it */
  readonly door: string;
  readonly beganMs: number;
  /** as received */
  readonly params?: unknown;
  /** set once the request is valid */
  request: R | undefined;
}

/** A request that an injected fault has failed before its service saw it. */
export interface FaultedRequest<C extends ApiCaller> extends Pick<
  Arrival<C, never>,
  'action' | 'params' | 'caller' | 'call'
> {
  readonly encoding: Encoding;
  readonly error: InjectedError;
}

/** The service-specific steps of request processing. */
export interface ServiceSteps<C extends ApiCaller, R extends ServiceRequest, A extends object> {
  readonly service: ApiCallEvent['service'];
  /** Unknown actions share one counter, because callers could invent any number of names. */
  readonly isKnown: (action: string) => boolean;
  readonly isReadOnly: (action: string) => boolean;
  /** the caller's unique id, if known; must not throw */
  readonly principalId: (caller: C) => string | undefined;
  /**
   * Validates the request.
   * @param params as received
   */
  readonly parse: (arrival: Arrival<C, R>, params: unknown, encoding: Encoding) => R;
  /** replaces `parse` for a request that is only audited and will not run */
  readonly describe?: ServiceSteps<C, R, A>['parse'] | undefined;
  /** absent if each operation does its own authorization */
  readonly authorize?: ((request: R) => Promise<void> | void) | undefined;
  readonly run: (request: R) => Promise<A>;
  /**
   * Returns the error to send to the caller. An internal error is attached as its cause, for
   * logging.
   */
  readonly publicError: (error: unknown, arrival: Arrival<C, R>) => Error;
  /** the code that the caller gets for an error, if the service's protocol renames it */
  readonly nameError?: ((code: string) => string) | undefined;
  /** an explanation that appears only in the audit line */
  readonly reason?: ((error: KeyspanError, request: R) => string | undefined) | undefined;
  /** the cluster that a request names. The parameters have not been validated */
  readonly findCluster?: ((params: unknown) => string | undefined) | undefined;
  /** Called with the number of the audit record after it was written. */
  readonly recorded?: ((request: R, record: number, arrival: Arrival<C, R>) => void) | undefined;
  /** May add to the answer, after the audit record was written. */
  readonly complete?: ((answer: A, request: R, door: string) => void) | undefined;
}

/** Internal failures of the service, which are logged with their cause. */
const FAULTS: ReadonlySet<string> = new Set<ErrorCode>([
  'CloudHsmInternalFailureException',
  'InternalFailure',
  'KMSInternalException',
]);

/** This error tells the caller that the request would have succeeded. */
const DRY_RUN: ErrorCode = 'DryRunOperationException';

/**
 * Validates, authorizes and runs the requests of an AWS service. Writes one audit line for each
 * request, even if it fails.
 */
export class AuditedService<C extends ApiCaller, R extends ServiceRequest, A extends object> {
  readonly #steps: ServiceSteps<C, R, A>;
  readonly #events: Events;
  readonly #log: Logger;
  readonly #traced: boolean;

  constructor(
    steps: ServiceSteps<C, R, A>,
    { events, log }: { readonly events: Events; readonly log: Logger },
  ) {
    this.#steps = steps;
    this.#events = events;
    this.#log = log;
    this.#traced = log.isLevelEnabled('debug');
  }

  /**
   * Processes a request. This is a hot path (tens of thousands of KMS requests per second), so do
   * not add awaits or allocations.
   * @throws the service's public error
   */
  async perform(
    action: string,
    params: unknown,
    encoding: Encoding,
    caller: C,
    call: Call,
    door: string,
  ): Promise<A> {
    const steps = this.#steps;
    const beganMs = monotonic();
    const arrival: Arrival<C, R> = {
      action,
      caller,
      call,
      door,
      beganMs,
      params,
      request: undefined,
    };
    try {
      const request = steps.parse(arrival, params, encoding);
      arrival.request = request;
      const authorized = steps.authorize?.(request);
      if (authorized) await authorized;
      const answer = await steps.run(request);
      this.answered(arrival, answer);
      steps.complete?.(answer, request, door);
      return answer;
    } catch (error) {
      throw this.refused(arrival, error);
    }
  }

  /** Writes the audit line of a successful request. */
  answered(arrival: Arrival<C, R>, answer: A): void {
    this.#audit(arrival, answer);
  }

  /**
   * Writes the audit line of a failed request.
   * @returns the error for the caller
   */
  refused(arrival: Arrival<C, R>, thrown: unknown): Error {
    const error = unwrapError(thrown);
    const answered = this.#steps.publicError(error, arrival);
    // the public error may be a translation that has lost the explanation
    const denial = error instanceof Error && 'denial' in error ? error.denial : undefined;
    this.#audit(arrival, undefined, answered, denial);
    return answered;
  }

  /** Writes the audit line of a request without running it. */
  auditFault({ encoding, error, ...given }: FaultedRequest<C>, door: string): void {
    const { parse, describe = parse } = this.#steps;
    const arrival: Arrival<C, R> = { ...given, door, beganMs: monotonic(), request: undefined };
    arrival.request = tryOr(() => describe(arrival, given.params, encoding), undefined);
    this.#audit(arrival, undefined, error);
  }

  /** What the audit line adds to AWS's message. */
  #explain(error: KeyspanError, { params, request }: Arrival<C, R>): string | undefined {
    if (error instanceof InjectedError) return undefined;
    return (
      (isAboutValue(error.code) ? findFileName(params) : undefined) ??
      (error instanceof ExplainedError ? error.reason : undefined) ??
      nameSecretField(error) ??
      (request && this.#steps.reason?.(error, request)) ??
      (error.awsMessage === undefined ? undefined : error.message)
    );
  }

  #audit(arrival: Arrival<C, R>, answer: A | undefined, error?: Error, denial?: unknown): void {
    const { action, caller, call, door, beganMs, request } = arrival;
    const steps = this.#steps;
    const { requestId, servedBy: hsm, vaultAskedAt } = call;
    const code = isKeyspanError(error) ? error.code : error && 'InternalFailure';
    if (code && FAULTS.has(code) && !(error instanceof InjectedError)) {
      this.#log.error({ err: error, requestId, action }, 'a request failed');
    }
    const known = steps.isKnown(action) ? action : 'Unknown';
    const latencyMs = monotonic() - beganMs;
    const record = this.#events.apiCallEvent({
      requestId,
      service: steps.service,
      door,
      caller,
      principalId: steps.principalId(caller),
      action: known,
      isReadOnly: steps.isReadOnly(action),
      rules: request?.rules,
      params: request?.params as ApiCallEvent['params'],
      answer: answer as ApiCallEvent['answer'],
      resource: request?.resource,
      key: request?.key,
      cluster: steps.findCluster?.(arrival.params),
      recipient: request?.recipient,
      keyStore: call.keyStore,
      newBackingKeyId: call.newBackingKeyId,
      eventData: call.eventData,
      code: code && (steps.nameError?.(code) ?? code),
      message: isKeyspanError(error) ? getSafeMessage(error) : undefined,
      detail: isKeyspanError(error) ? error.detail : undefined,
      reason: isKeyspanError(error) ? this.#explain(error, arrival) : undefined,
      denial,
      breaches: code === undefined || code === DRY_RUN ? call.breaches : undefined,
      refusedBreach: call.refusedBreach,
      wasBlocked: call.wasBlocked,
      hsm,
      refusedBy: call.refusedBy,
      entry: call.entry,
      latencyMs,
      decideMs: vaultAskedAt === undefined ? undefined : vaultAskedAt - beganMs,
      hsmMs: call.hsmMs,
      beganMs,
      attempts: call.attempts,
    });
    if (request) steps.recorded?.(request, record, arrival);
    if (!this.#traced) return;
    const ms = Math.round(latencyMs * 1_000) / 1_000;
    this.#log.debug({ requestId, action: known, code, ms, hsm }, 'a request');
  }
}

const nameSecretField = ({ detail }: KeyspanError): string | undefined =>
  detail?.kind === 'quotes-secret'
    ? `the value at '${detail.field}' is missing or invalid`
    : undefined;

const getSafeMessage = (error: KeyspanError): string =>
  error.detail?.kind === 'quotes-secret' ? error.detail.safeMessage : getAwsMessage(error);
