import { wipe } from '../../core/bytes.js';
import { monotonic } from '../../core/clock.js';
import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { tryOr } from '../../core/fallback.js';
import { UseCount } from '../../core/tasks/use-count.js';
import { SchemaError, type Schema } from '../schema.js';
import { XKS_RESPONSES, type XksResponses } from './responses.js';
import { writeXksBody } from './body.js';
import { findErrorFault, readXksError } from './errors.js';
import { requireAvailable } from './kms-requests.js';
import { writeXksPath, type XksOperation } from './operations.js';
import type { XksRequests } from './requests.js';
import { XksFailure, type FailureDetail } from './failure.js';
import { HttpsConnection, type HttpResponse, type ConnectionSettings } from './https-connection.js';
import { signedRequest, type ProxyAccess } from './signed-request.js';
import { hideSecrets } from './secrets.js';

const STRICT_BASE64 = 'Base64 with + and /, with padding, and without line feeds';

/** How KMS calls proxies. */
export interface ProxySettings extends ConnectionSettings {
  /** how long a proxy has for each response, including the time to connect */
  readonly answerMs: number;
}

/** One request to a proxy, after it has ended. */
export interface Exchange<O extends XksOperation = XksOperation> {
  readonly operation: O;
  readonly keyId: string | undefined;
  readonly request: XksRequests[O];
  readonly requestBytes: number;
  readonly ms: number;
  response?: HttpResponse;
  /** present if the response has the operation's fields */
  answer?: XksResponses[O];
  /** why KMS has not accepted it */
  failure?: XksFailure;
}

interface Demands<O extends XksOperation, T> {
  readonly deadline?: Deadline;
  /**
   * Turns the answer into the result.
   * @throws XksFailure if KMS refuses it
   */
  readonly accept?: (answer: XksResponses[O]) => T | Promise<T>;
}

/** Calls a proxy of an external key store as KMS does. */
export class ProxyClient implements Disposable {
  /** Retiring the client disposes of it after its last request. */
  readonly uses = new UseCount(() => this[Symbol.dispose]());
  readonly #access: ProxyAccess;
  readonly #connection: HttpsConnection;
  readonly #answerMs: number;
  readonly #observe: ((exchange: Exchange) => void) | undefined;
  /**
   * Whether a request for a key has succeeded since the last failure. Successful health checks do
   * not count, or looking at a key store's status would change its next error.
   */
  #isReliable = false;

  constructor(
    access: ProxyAccess,
    settings: ProxySettings,
    observe?: (exchange: Exchange) => void,
  ) {
    this.#access = { ...access, secretAccessKey: Buffer.from(access.secretAccessKey) };
    this.#connection = new HttpsConnection(access.endpoint, settings);
    this.#answerMs = settings.answerMs;
    this.#observe = observe;
  }

  get certificate(): HttpsConnection['certificate'] {
    return this.#connection.certificate;
  }

  /** @throws XksFailure, also if all key managers are unavailable */
  async health(request: XksRequests['GetHealthStatus']): Promise<void> {
    await this.ask('GetHealthStatus', undefined, request, { accept: requireAvailable });
  }

  /** @throws XksFailure */
  async ask<O extends XksOperation, T = XksResponses[O]>(
    operation: O,
    keyId: string | undefined,
    request: XksRequests[O],
    demands: Demands<O, T> = {},
  ): Promise<T> {
    using _held = this.uses.hold();
    try {
      const result = await this.#repeatIfLate({ operation, keyId, request }, demands);
      if (operation !== 'GetHealthStatus') this.#isReliable = true;
      return result;
    } catch (error) {
      if (error instanceof XksFailure) this.#noteFailure(error);
      throw error;
    }
  }

  /**
   * AWS lets callers retry a 500, a 503 or a timeout of a reliable proxy, but does not publish its
   * threshold (KMS guide, "Troubleshooting external key stores").
   */
  #noteFailure(failure: XksFailure): void {
    const isRetryable = failure.isLate || failure.status === 500 || failure.status === 503;
    failure.isTransient = isRetryable && this.#isReliable;
    this.#isReliable = false;
  }

  /** Like KMS, it repeats a request once if the time runs out. */
  async #repeatIfLate<O extends XksOperation, T>(
    asked: Pick<Exchange<O>, 'operation' | 'keyId' | 'request'>,
    demands: Demands<O, T>,
  ): Promise<T> {
    const attempt = (): Promise<T> => this.#attempt(asked, demands);
    return await attempt().catch((error: unknown) => {
      const isLate = error instanceof XksFailure && error.isLate;
      if (!isLate || hasPassed(demands.deadline ?? Infinity)) throw error;
      return attempt();
    });
  }

  async #attempt<O extends XksOperation, T>(
    asked: Pick<Exchange<O>, 'operation' | 'keyId' | 'request'>,
    { deadline = Infinity, accept = (answer) => answer as T }: Demands<O, T>,
  ): Promise<T> {
    const { operation, keyId = '' } = asked;
    const target = writeXksPath({ uriPath: this.#access.uriPath, operation, keyId });
    const body = Buffer.from(writeXksBody(asked.request));
    const signed = signedRequest(this.#access, { host: this.#connection.host, target, body });
    const outcome: Pick<Exchange<O>, 'response' | 'answer' | 'failure'> = {};
    const beganMs = monotonic();
    let ms: number | undefined;
    try {
      const until = Math.min(deadline, deadlineIn(this.#answerMs));
      outcome.response = await this.#connection.send(signed, until);
      ms = monotonic() - beganMs;
      return await accept((outcome.answer = parseResponse(operation, outcome.response)));
    } catch (error) {
      if (error instanceof XksFailure) {
        this.#hideSecrets(error);
        outcome.failure = error;
      }
      throw error;
    } finally {
      ms ??= monotonic() - beganMs;
      this.#observe?.({ ...asked, ...outcome, requestBytes: body.length, ms });
    }
  }

  /** A failure quotes the proxy, and goes to the log, the audit log and the trace. */
  #hideSecrets(failure: XksFailure): void {
    failure.message = hideSecrets(failure.message, { access: this.#access });
    failure.stack &&= hideSecrets(failure.stack, { access: this.#access });
  }

  /** Closes all connections and wipes the secret. Requests in progress fail. */
  [Symbol.dispose](): void {
    this.#connection[Symbol.dispose]();
    wipe(this.#access.secretAccessKey);
  }
}

/** @throws XksFailure */
export function parseResponse<O extends XksOperation>(
  operation: O,
  { status, body }: HttpResponse,
): XksResponses[O] {
  const value = parseJson(body);
  if (status === 200) {
    if (value === undefined) throw new XksFailure('Malformed', 'the response is not JSON');
    try {
      return (XKS_RESPONSES[operation] as Schema<XksResponses[O]>)(value);
    } catch (error) {
      throw error instanceof SchemaError ? toMalformed(error) : error;
    }
  }
  const named = status >= 400 ? readXksError(value) : undefined;
  if (!named) {
    throw new XksFailure('Malformed', findErrorFault(status, value)?.text ?? '', { status });
  }
  const { errorName, errorMessage } = named;
  throw new XksFailure(
    errorName,
    `the proxy answered ${errorName}${errorMessage ? `: ${errorMessage}` : ''}`,
    { status },
  );
}

function toMalformed({ kind, path, message }: SchemaError): XksFailure {
  const fail = (reason: string, detail: FailureDetail | undefined): XksFailure =>
    new XksFailure('Malformed', `the response is invalid: ${reason}`, { detail });
  if (kind === 'not-base64') return fail(`${path.join('.')} must be ${STRICT_BASE64}`, { kind });
  const [field] = path;
  return fail(message, field === undefined ? undefined : { kind: 'invalid-field', field });
}

/** Returns `undefined`, which no schema accepts, if the body is not JSON. */
export function parseJson(body: Buffer): unknown {
  return tryOr(() => JSON.parse(body.toString('utf8')), undefined);
}
