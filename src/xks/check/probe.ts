import { monotonic } from '../../core/clock.js';
import { deadlineIn } from '../../core/deadline.js';
import { FormError, type Form } from '../../protocol/form.js';
import { XKS_ANSWERS, type XksAnswers } from '../../protocol/xks/answers.js';
import { writeXksBody } from '../../protocol/xks/body.js';
import { readXksError, XKS_ERRORS, type XksErrorName } from '../../protocol/xks/errors.js';
import {
  writeXksPath,
  type XksKeyOperation,
  type XksOperation,
  type XksTarget,
} from '../../protocol/xks/operations.js';
import { HttpsLine, type HttpAnswer, type HttpRequest, type LineSettings } from '../https-line.js';
import { parseJson } from '../proxy-client.js';
import { signedRequest, type ProxyAccess } from '../signed-request.js';

/** A proxy's violation of the specification. */
export class Violation extends Error {
  override readonly name = 'Violation';
}

export function requireThat(holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw new Violation(otherwise);
}

/** A description of one request and its response. */
export interface Exchange {
  readonly sent: string;
  /** absent if there was no response */
  answered?: string;
}

/** How a test request deviates from those that KMS sends. */
export interface Oddity {
  /** used instead of the operation's path */
  readonly target?: string;
  readonly method?: string;
  /** sent instead of the body that was signed */
  readonly body?: string;
  readonly service?: string;
  /** the offset of the signature's time */
  readonly skewMs?: number;
  readonly secretAccessKey?: Uint8Array;
  readonly unsigned?: boolean;
  /** used instead of the key given for the check */
  readonly keyId?: string;
}

/** long enough to show how late a response is; KMS does not wait this long */
const PATIENCE_MS = 5_000;
const SHOWN_CHARS = 300;

/** Sends requests to the proxy being checked, and remembers the last one. */
export class Probe implements Disposable {
  readonly #access: ProxyAccess;
  readonly #keyId: string;
  readonly #line: HttpsLine;
  last: Exchange | undefined;

  constructor(access: ProxyAccess, keyId: string, settings: LineSettings) {
    this.#access = access;
    this.#keyId = keyId;
    this.#line = new HttpsLine(access.endpoint, settings);
  }

  /** @throws Violation if the response is not a success, or does not match the specification */
  async succeed<O extends XksOperation>(
    operation: O,
    content: object,
    oddity: Oddity = {},
  ): Promise<XksAnswers[O]> {
    const { status, type, body } = await this.send(operation, content, oddity);
    requireThat(status === 200, 'the status is not 200');
    const isJson = /^application\/json\s*(?:;|$)/i.test(type ?? '');
    requireThat(isJson, `the Content-Type is ${type ?? 'missing'}, not application/json`);
    try {
      return (XKS_ANSWERS[operation] as Form<XksAnswers[O]>)(parseJson(body));
    } catch (error) {
      if (error instanceof FormError) throw new Violation(`the response ${error.message}`);
      throw error;
    }
  }

  /** @throws Violation if the response is not one of these errors */
  async refuse(
    names: readonly XksErrorName[],
    operation: XksOperation,
    content: object,
    oddity: Oddity = {},
  ): Promise<void> {
    const { status, body } = await this.send(operation, content, oddity);
    const expected = names.map((name) => `${XKS_ERRORS[name]} ${name}`).join(' or ');
    const error = readXksError(parseJson(body));
    const isExpected = error !== undefined && names.includes(error.errorName);
    const isRight = isExpected && status === XKS_ERRORS[error.errorName];
    requireThat(isRight, `the response is not ${expected}`);
  }

  /** @throws XksFailure if there is no response */
  async send(operation: XksOperation, content: object, oddity: Oddity = {}): Promise<HttpAnswer> {
    const request = this.#request(operation, content, oddity);
    const { method, target, body } = request;
    const exchange: Exchange = { sent: `${method} ${target}, ${body.length} bytes` };
    this.last = exchange;
    const begin = monotonic();
    const answer = await this.#line.send(request, deadlineIn(PATIENCE_MS));
    const ms = Math.ceil(monotonic() - begin);
    const text = answer.body.toString('utf8').slice(0, SHOWN_CHARS);
    exchange.answered = `${answer.status} in ${ms} ms: ${text}`;
    return answer;
  }

  #request(operation: XksOperation, content: object, oddity: Oddity): HttpRequest {
    const { service, skewMs = 0, secretAccessKey = this.#access.secretAccessKey } = oddity;
    const target = oddity.target ?? writeXksPath(this.#target(operation, oddity));
    const unsigned = { host: this.#line.host, target, body: Buffer.from(writeXksBody(content)) };
    const { region, accessKeyId } = this.#access;
    const nowMs = Date.now() + skewMs;
    const signing = { nowMs, ...(service !== undefined && { service }) };
    const signed = signedRequest({ region, accessKeyId, secretAccessKey }, unsigned, signing);
    return {
      ...signed,
      method: oddity.method ?? signed.method,
      headers: oddity.unsigned ? { 'content-type': 'application/json' } : signed.headers,
      body: oddity.body === undefined ? signed.body : Buffer.from(oddity.body),
    };
  }

  #target(operation: XksOperation, { keyId = this.#keyId }: Oddity): XksTarget {
    const { uriPath } = this.#access;
    if (operation === 'GetHealthStatus') return { uriPath, operation };
    return { uriPath, operation: operation satisfies XksKeyOperation, keyId };
  }

  [Symbol.dispose](): void {
    this.#line[Symbol.dispose]();
  }
}
