import { wipe } from '../core/bytes.js';
import { deadlineIn, type Deadline } from '../core/deadline.js';
import { tryOr } from '../core/fallback.js';
import { validate, type Schema } from '../protocol/schema.js';
import { XKS_RESPONSES, type XksResponses } from './responses.js';
import { writeXksBody } from './body.js';
import { readXksError } from './errors.js';
import { writeXksPath, type XksKeyOperation, type XksOperation } from './operations.js';
import type { XksRequests } from './requests.js';
import { XksFailure } from './failure.js';
import { HttpsConnection, type HttpResponse, type ConnectionSettings } from './https-connection.js';
import { signedRequest, type ProxyAccess } from './signed-request.js';

/** How KMS calls proxies. */
export interface ProxySettings extends ConnectionSettings {
  /** how long a proxy has for each response, including the time to connect */
  readonly answerMs: number;
}

/** Calls a proxy of an external key store as KMS does. */
export class ProxyClient implements Disposable {
  readonly #access: ProxyAccess;
  readonly #connection: HttpsConnection;
  readonly #answerMs: number;

  constructor(access: ProxyAccess, settings: ProxySettings) {
    this.#access = { ...access, secretAccessKey: Buffer.from(access.secretAccessKey) };
    this.#connection = new HttpsConnection(access.endpoint, settings);
    this.#answerMs = settings.answerMs;
  }

  /** @throws XksFailure */
  async health(request: XksRequests['GetHealthStatus']): Promise<XksResponses['GetHealthStatus']> {
    const { uriPath } = this.#access;
    const target = writeXksPath({ uriPath, operation: 'GetHealthStatus' });
    return await this.#call('GetHealthStatus', target, request, Infinity);
  }

  /** @throws XksFailure */
  async ask<O extends XksKeyOperation>(
    operation: O,
    keyId: string,
    request: XksRequests[O],
    deadline: Deadline = Infinity,
  ): Promise<XksResponses[O]> {
    const target = writeXksPath({ uriPath: this.#access.uriPath, operation, keyId });
    return await this.#call(operation, target, request, deadline);
  }

  async #call<O extends XksOperation>(
    operation: O,
    target: string,
    content: XksRequests[O],
    deadline: Deadline,
  ): Promise<XksResponses[O]> {
    const body = Buffer.from(writeXksBody(content));
    const { host } = this.#connection;
    const request = signedRequest(this.#access, { host, target, body });
    const until = Math.min(deadline, deadlineIn(this.#answerMs));
    const response = await this.#connection.send(request, until);
    return parseResponse(response, XKS_RESPONSES[operation] as Schema<XksResponses[O]>);
  }

  /** Closes all connections and wipes the secret. Requests in progress fail. */
  [Symbol.dispose](): void {
    this.#connection[Symbol.dispose]();
    wipe(this.#access.secretAccessKey);
  }
}

function parseResponse<T>({ status, body }: HttpResponse, schema: Schema<T>): T {
  const value = parseJson(body);
  if (status === 200) {
    const toError = (reason: string): Error =>
      new XksFailure('Malformed', `the response ${reason}`);
    return validate(schema, value, toError);
  }
  const named = status >= 400 ? readXksError(value) : undefined;
  if (!named)
    throw new XksFailure('Malformed', `a response with status ${status} has no error name`);
  throw new XksFailure(named.errorName, named.errorMessage ?? '');
}

/** Returns `undefined`, which no schema accepts, if the body is not JSON. */
export function parseJson(body: Buffer): unknown {
  return tryOr(() => JSON.parse(body.toString('utf8')), undefined);
}
