import { wipe } from '../core/bytes.js';
import { deadlineIn, type Deadline } from '../core/deadline.js';
import { FormError, type Form } from '../protocol/form.js';
import { XKS_ANSWERS, type XksAnswers } from '../protocol/xks/answers.js';
import { writeXksBody } from '../protocol/xks/body.js';
import { readXksError } from '../protocol/xks/errors.js';
import {
  writeXksPath,
  type XksKeyOperation,
  type XksOperation,
} from '../protocol/xks/operations.js';
import type { XksRequests } from '../protocol/xks/requests.js';
import { XksFailure } from './failure.js';
import { HttpsLine, type HttpAnswer, type LineSettings } from './https-line.js';
import { signedRequest, type ProxyAccess } from './signed-request.js';

/** How KMS calls proxies. */
export interface ProxySettings extends LineSettings {
  /** how long a proxy has for each response, including the time to connect */
  readonly answerMs: number;
}

/** Calls a proxy of an external key store as KMS does. */
export class ProxyClient implements Disposable {
  readonly #access: ProxyAccess;
  readonly #line: HttpsLine;
  readonly #answerMs: number;

  constructor(access: ProxyAccess, settings: ProxySettings) {
    this.#access = { ...access, secretAccessKey: Buffer.from(access.secretAccessKey) };
    this.#line = new HttpsLine(access.endpoint, settings);
    this.#answerMs = settings.answerMs;
  }

  /** @throws XksFailure */
  async health(request: XksRequests['GetHealthStatus']): Promise<XksAnswers['GetHealthStatus']> {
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
  ): Promise<XksAnswers[O]> {
    const target = writeXksPath({ uriPath: this.#access.uriPath, operation, keyId });
    return await this.#call(operation, target, request, deadline);
  }

  async #call<O extends XksOperation>(
    operation: O,
    target: string,
    content: XksRequests[O],
    deadline: Deadline,
  ): Promise<XksAnswers[O]> {
    const body = Buffer.from(writeXksBody(content));
    const { host } = this.#line;
    const request = signedRequest(this.#access, { host, target, body });
    const until = Math.min(deadline, deadlineIn(this.#answerMs));
    const answer = await this.#line.send(request, until);
    return readAnswer(answer, XKS_ANSWERS[operation] as Form<XksAnswers[O]>);
  }

  /** Closes all connections and wipes the secret. Requests in progress fail. */
  [Symbol.dispose](): void {
    this.#line[Symbol.dispose]();
    wipe(this.#access.secretAccessKey);
  }
}

function readAnswer<T>({ status, body }: HttpAnswer, form: Form<T>): T {
  const value = parseJson(body);
  if (status === 200) {
    try {
      return form(value);
    } catch (error) {
      if (!(error instanceof FormError)) throw error;
      throw new XksFailure('Malformed', `the response ${error.message}`);
    }
  }
  const named = status >= 400 ? readXksError(value) : undefined;
  if (!named)
    throw new XksFailure('Malformed', `a response with status ${status} has no error name`);
  throw new XksFailure(named.errorName, named.errorMessage ?? '');
}

/** Returns `undefined`, which no schema accepts, if the body is not JSON. */
export function parseJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString('utf8'));
  } catch {
    return undefined;
  }
}
