import { createHash } from 'node:crypto';
import { monotonic } from '../../core/clock.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { LIMITS } from '../../core/limits.js';
import { writeXksBody } from '../../protocol/xks/body.js';
import {
  findErrorFault,
  shortenErrorName,
  XKS_ERRORS,
  type XksErrorName,
} from '../../protocol/xks/errors.js';
import { XksFailure } from '../../protocol/xks/failure.js';
import {
  HttpsConnection,
  type HttpRequest,
  type HttpResponse,
} from '../../protocol/xks/https-connection.js';
import type { OuterCiphertext } from '../../protocol/xks/kms-requests.js';
import { writeXksPath, type XksOperation } from '../../protocol/xks/operations.js';
import { parseJson, parseResponse } from '../../protocol/xks/proxy-client.js';
import type { XksRequests } from '../../protocol/xks/requests.js';
import type { XksResponses } from '../../protocol/xks/responses.js';
import { signedRequest } from '../../protocol/xks/signed-request.js';
import { CAUSES } from './advice/causes.js';
import { listChanges, type Deviation } from './deviation.js';
import { summarizeRequest, type Exchange } from './exchange.js';
import { findKmsKey, replaceKmsKey } from './kms-keys.js';
import { Denied, Untested, Violation, type Problem } from './outcomes.js';
import type { ProxyPlan } from './plan.js';
import { StallWatch } from './timing/stalls.js';

export interface Answer extends HttpResponse {
  readonly operation: XksOperation;
  readonly method: string;
  readonly ms: number;
  /** whether a stall of the check has spoiled `ms` */
  readonly isDisturbed: boolean;
  readonly exchange: Exchange;
  /** as the proxy has spelled it */
  readonly errorName: string | undefined;
  /** whether the request was for another key than `--key` */
  readonly isForOtherKey: boolean;
}

/** A request that has succeeded, but not in the time that KMS allows. */
export interface LateRequest {
  readonly exchange: Exchange;
  readonly isConnectionNew: boolean;
  readonly repeat: () => Promise<Answer>;
}

/** An encryption with the plan's key. */
export interface Sample extends OuterCiphertext {
  readonly plaintext: Uint8Array;
  readonly additionalAuthenticatedData?: Uint8Array | undefined;
  readonly kmsKeyArn: string;
}

/** A proxy may throttle, and its key manager may be slow for a moment. */
const TRANSIENT: ReadonlySet<unknown> = new Set([
  'ThrottlingException',
  'DependencyTimeoutException',
]);
const RETRY_PAUSES_MS = [25, 50, 100, 200, 400, 800, 1_600];
/** how often a request is repeated if the check was stalled for most of its wait */
const STALLED_REPEATS = 3;
const STALLED_SHARE = 0.75;
/** The symptom of every error that KMS could not read. */
const NAMELESS = 'nameless';

/** Sends requests to the proxy that is being checked, and keeps what the clauses have seen. */
export class Probe implements Disposable {
  readonly plan: ProxyPlan;
  readonly connection: HttpsConnection;
  readonly watch: StallWatch;
  readonly answers: Answer[];
  /** the requests that got no answer in time */
  readonly unanswered: Problem[];
  readonly lateRequests: LateRequest[];
  /** the exchange from which each parsed response, sample or connection failure came */
  readonly exchanges: WeakMap<object, Exchange>;
  readonly samples: Sample[] = [];
  /** the ids of the clauses that have passed */
  readonly passed: Set<string>;
  /** what is only mentioned, but may mean that data is not protected */
  readonly cryptographyNotes: Set<string>;
  /** what else is only mentioned */
  readonly notes: Set<string>;
  last: Exchange | undefined;
  /** whether the proxy has stopped answering */
  isGone = false;
  /** whether the proxy has refused a request only because it came without a client certificate */
  requiresCertificate = false;
  /** the first request of each operation that has succeeded */
  readonly #working: Map<XksOperation, object>;
  /** the probe that has `last` and `isGone` */
  readonly #main: Probe;

  constructor(plan: ProxyPlan, main?: Probe) {
    this.plan = plan;
    this.#main = main ?? this;
    this.connection = main?.connection ?? new HttpsConnection(plan.access.endpoint, plan.settings);
    this.watch = main?.watch ?? new StallWatch();
    this.answers = main?.answers ?? [];
    this.unanswered = main?.unanswered ?? [];
    this.lateRequests = main?.lateRequests ?? [];
    this.exchanges = main?.exchanges ?? new WeakMap();
    this.passed = main?.passed ?? new Set();
    this.cryptographyNotes = main?.cryptographyNotes ?? new Set();
    this.notes = main?.notes ?? new Set();
    this.#working = main ? main.#working : new Map();
  }

  /** A probe that shares all but its samples with this one, and so needs no disposal. */
  withKey(keyId: string): Probe {
    return new Probe({ ...this.plan, keyId, kmsKey: findKmsKey(this.plan, keyId) }, this);
  }

  /** Whether the operation has ever succeeded. Until then, a refusal of it shows nothing. */
  works(operation: XksOperation): boolean {
    return this.#working.has(operation);
  }

  /** Whether a server error also comes for a request that has succeeded before. */
  async isOutage({ operation, response }: Exchange): Promise<boolean> {
    const content = this.#working.get(operation);
    if (!content || !response || response.status < 500) return false;
    const request = this.#build(operation, content, {});
    try {
      const { status } = await this.connection.send(
        request,
        deadlineIn(LIMITS.xks_check_patience_ms),
      );
      return status === response.status;
    } catch (error) {
      if (error instanceof XksFailure) return false;
      throw error;
    }
  }

  /** @throws Violation unless KMS could read the response as a success; Untested */
  async succeed<O extends XksOperation>(
    operation: O,
    content: XksRequests[O],
    deviation: Deviation = {},
  ): Promise<XksResponses[O]> {
    const hasWorked = this.works(operation);
    const answer = await this.send(operation, content, deviation);
    try {
      const parsed = parseResponse(operation, answer);
      if (!hasWorked) this.#working.set(operation, content);
      this.exchanges.set(parsed, answer.exchange);
      return parsed;
    } catch (error) {
      if (!(error instanceof XksFailure)) throw error;
      const { errorName, exchange, status } = answer;
      const isDenied = errorName === 'AccessDeniedException' && operation !== 'GetHealthStatus';
      if (hasWorked && isDenied)
        throw new Denied(`the proxy's authorization denies this ${operation}`);
      if (hasWorked && errorName === 'ThrottlingException')
        throw new Untested('the proxy throttles it');
      const advice = isDenied
        ? '. Name a caller and a key that it allows with --principal and --kms-key'
        : '';
      // a wrong credential, path or key makes every operation fail from the start
      const symptom = hasWorked || status === 200 ? undefined : (errorName ?? NAMELESS);
      throw new Violation(`${operation}: ${error.message}${advice}`, {
        symptom,
        exchange,
        expected: `200 with a valid answer to ${operation}`,
        detail: error.detail,
        observed:
          status === 200
            ? { kind: 'malformed' }
            : { kind: 'refused', status, errorName, hasWorked },
      });
    }
  }

  /** @throws Violation if the response is not one of these errors; Untested */
  async refuse(
    names: readonly [XksErrorName, ...XksErrorName[]],
    operation: XksOperation,
    content: object,
    deviation: Deviation = {},
  ): Promise<void> {
    this.requireError(names, await this.send(operation, content, deviation));
  }

  /** @throws Violation if the answer is not one of these errors; Untested */
  requireError(names: readonly [XksErrorName, ...XksErrorName[]], answer: Answer): void {
    const { operation, status, errorName, exchange } = answer;
    if (names.some((name) => name === errorName)) return;
    const [expected] = names;
    if (errorName === 'ThrottlingException') throw new Untested('the proxy throttles it');
    const isDenied = errorName === 'AccessDeniedException';
    if (isDenied && answer.isForOtherKey && expected !== 'AuthenticationFailedException') {
      throw new Denied(
        `the proxy's authorization denies this ${operation} first. To test it, allow any ` +
          'kmsKeyArn for the keys other than --key',
      );
    }
    const mayBeDenied = expected === 'KeyNotFoundException' || expected === 'ValidationException';
    if (isDenied && mayBeDenied) {
      throw new Denied(`the proxy's authorization denies this ${operation} first`);
    }
    const wanted = `${XKS_ERRORS[expected]} ${expected}`;
    const got =
      status === 200 && !errorName
        ? 'succeeded'
        : `got ${status} ${errorName ? shortenErrorName(errorName) : 'without a JSON errorName'}`;
    const symptom = status !== 200 && !errorName ? NAMELESS : `${operation} ${expected} ${got}`;
    throw new Violation(`${operation} ${got}, and should get ${wanted}`, {
      symptom,
      exchange,
      expected: `${XKS_ERRORS[expected]} with {"errorName":"${expected}"}`,
      observed: { kind: 'not-refused', status, errorName, wanted },
    });
  }

  /** @throws XksFailure if there is no response; Violation if it comes too late */
  async send(operation: XksOperation, content: object, deviation: Deviation = {}): Promise<Answer> {
    let answer = await this.#sendOnce(operation, content, deviation);
    for (const ms of RETRY_PAUSES_MS) {
      if (!TRANSIENT.has(answer.errorName)) break;
      await pause(ms);
      answer = await this.#sendOnce(operation, content, deviation);
    }
    const { status, ms, exchange } = answer;
    if (status === 200 && ms > XKS_BOUNDS.answer_ms && !deviation.connection) {
      const { isConnectionNew = false } = deviation;
      const repeat = (): Promise<Answer> => this.send(operation, content, deviation);
      this.lateRequests.push({ exchange, isConnectionNew, repeat });
    }
    return answer;
  }

  async #sendOnce(
    operation: XksOperation,
    content: object,
    deviation: Deviation,
    stalledRepeats = 0,
  ): Promise<Answer> {
    const { access, settings, keyId } = this.plan;
    using own = deviation.isConnectionNew ? new HttpsConnection(access.endpoint, settings) : null;
    const connection = own ?? deviation.connection ?? this.connection;
    const isUsual = connection === this.connection;
    const paired =
      deviation.keyId === undefined
        ? undefined
        : replaceKmsKey(content, findKmsKey(this.#main.plan, deviation.keyId));
    const request = this.#build(operation, paired ?? content, deviation);
    const changes = listChanges(deviation, content, keyId);
    if (paired) changes.push('kmsKeyArn, because each external key has its own KMS key');
    const exchange: Exchange = { operation, request, changes };
    this.#main.last = exchange;
    if (isUsual) this.#main.isGone = true;
    const beganMs = monotonic();
    const response = await connection
      .send(request, deadlineIn(LIMITS.xks_check_patience_ms))
      .catch((error: unknown) => {
        if (error instanceof XksFailure) return error;
        throw error;
      });
    const ms = monotonic() - beganMs;
    const { stalls } = this.watch;
    if (response instanceof XksFailure) {
      const isStalled = response.isLate && stalls.lostMs({ beganMs, ms }) > ms * STALLED_SHARE;
      if (isStalled && stalledRepeats < STALLED_REPEATS)
        return await this.#sendOnce(operation, content, deviation, stalledRepeats + 1);
      throw this.#noteNoResponse(exchange, response, isStalled ? 'busyMachine' : 'timeout');
    }
    this.#main.isGone = false;
    exchange.response = { ...response, ms };
    const { errorName: name } = (parseJson(response.body) ?? {}) as { errorName?: unknown };
    const answer = {
      ...response,
      operation,
      method: request.method,
      ms,
      isDisturbed: stalls.disturbs({ beganMs, ms }),
      exchange,
      errorName: typeof name === 'string' ? name : undefined,
      isForOtherKey: (deviation.keyId ?? keyId) !== this.#main.plan.keyId,
    };
    // a proxy may refuse another client in any way
    if (isUsual && !deviation.allowsAnyError) this.answers.push(answer);
    return answer;
  }

  #noteNoResponse(
    exchange: Exchange,
    failure: XksFailure,
    cause: 'timeout' | 'busyMachine',
  ): Error {
    this.exchanges.set(failure, exchange);
    if (failure.fault !== 'TimedOut' && cause === 'timeout') return failure;
    const reason = `${summarizeRequest(exchange.request)}: ${failure.message}`;
    this.unanswered.push({ exchange, reason, advice: CAUSES[cause] });
    return new Violation(`${exchange.operation}: ${failure.message}`, {
      symptom: cause,
      exchange,
      expected: `an answer within 250 ms. The check waited ${LIMITS.xks_check_patience_ms} ms`,
      detail: failure.detail,
      advice: CAUSES[cause],
    });
  }

  #build(operation: XksOperation, content: object, deviation: Deviation): HttpRequest {
    const { keyId = this.plan.keyId, skewMs = 0, method, service, signsContentType } = deviation;
    const { endpoint: _, uriPath, ...credential } = { ...this.plan.access, ...deviation.access };
    const target = deviation.target ?? writeXksPath({ uriPath, operation, keyId });
    const body = Buffer.from(deviation.body ?? writeXksBody({ ...content, ...deviation.fields }));
    const type = { 'content-type': 'application/json' };
    const hash = createHash('sha256').update(deviation.signed?.body ?? body);
    const headers = {
      ...(signsContentType && type),
      ...(deviation.signsHash && { 'x-amz-content-sha256': hash.digest('hex') }),
    };
    const signed = signedRequest(
      credential,
      { host: this.connection.host, target, body, ...deviation.signed },
      { nowMs: Date.now() + skewMs, method, service, headers },
    );
    const sent = deviation.unsigned ? type : (deviation.alter?.(signed.headers) ?? signed.headers);
    return { ...signed, target, body, headers: sent };
  }

  [Symbol.dispose](): void {
    this.connection[Symbol.dispose]();
    this.watch[Symbol.dispose]();
  }
}

/** @throws Violation unless KMS could read this error */
export function requireReadable({ status, body, errorName, exchange }: Answer): void {
  const fault = findErrorFault(status, parseJson(body));
  if (!fault) return;
  if (errorName) throw new Violation(fault.text, { exchange, errorFault: fault.kind });
  throw new Violation(fault.text, { exchange, symptom: NAMELESS, advice: CAUSES.namelessError });
}
