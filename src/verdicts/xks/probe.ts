import { monotonic } from '../../core/clock.js';
import { deadlineIn } from '../../core/deadline.js';
import { SchemaError, type Schema } from '../../protocol/schema.js';
import { XKS_RESPONSES, type XksResponses } from '../../xks/responses.js';
import { writeXksBody } from '../../xks/body.js';
import { readXksError, XKS_ERRORS, type XksErrorName } from '../../xks/errors.js';
import {
  writeXksPath,
  type XksKeyOperation,
  type XksOperation,
  type XksTarget,
} from '../../xks/operations.js';
import {
  HttpsConnection,
  type HttpResponse,
  type HttpRequest,
  type ConnectionSettings,
} from '../../xks/https-connection.js';
import { parseJson } from '../../xks/proxy-client.js';
import { signedRequest, type ProxyAccess } from '../../xks/signed-request.js';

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
export interface Deviation {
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
  readonly #connection: HttpsConnection;
  last: Exchange | undefined;

  constructor(access: ProxyAccess, keyId: string, settings: ConnectionSettings) {
    this.#access = access;
    this.#keyId = keyId;
    this.#connection = new HttpsConnection(access.endpoint, settings);
  }

  /** @throws Violation if the response is not a success, or does not match the specification */
  async succeed<O extends XksOperation>(
    operation: O,
    content: object,
    deviation: Deviation = {},
  ): Promise<XksResponses[O]> {
    const { status, type, body } = await this.send(operation, content, deviation);
    requireThat(status === 200, 'the status is not 200');
    const isJson = /^application\/json\s*(?:;|$)/i.test(type ?? '');
    requireThat(isJson, `the Content-Type is ${type ?? 'missing'}, not application/json`);
    try {
      return (XKS_RESPONSES[operation] as Schema<XksResponses[O]>)(parseJson(body));
    } catch (error) {
      if (error instanceof SchemaError) throw new Violation(`the response ${error.message}`);
      throw error;
    }
  }

  /** @throws Violation if the response is not one of these errors */
  async refuse(
    names: readonly XksErrorName[],
    operation: XksOperation,
    content: object,
    deviation: Deviation = {},
  ): Promise<void> {
    const { status, body } = await this.send(operation, content, deviation);
    const expected = names.map((name) => `${XKS_ERRORS[name]} ${name}`).join(' or ');
    const error = readXksError(parseJson(body));
    const isExpected = error !== undefined && names.includes(error.errorName);
    const isRight = isExpected && status === XKS_ERRORS[error.errorName];
    requireThat(isRight, `the response is not ${expected}`);
  }

  /** @throws XksFailure if there is no response */
  async send(
    operation: XksOperation,
    content: object,
    deviation: Deviation = {},
  ): Promise<HttpResponse> {
    const request = this.#request(operation, content, deviation);
    const { method, target, body } = request;
    const exchange: Exchange = { sent: `${method} ${target}, ${body.length} bytes` };
    this.last = exchange;
    const begin = monotonic();
    const response = await this.#connection.send(request, deadlineIn(PATIENCE_MS));
    const ms = Math.ceil(monotonic() - begin);
    const text = response.body.toString('utf8').slice(0, SHOWN_CHARS);
    exchange.answered = `${response.status} in ${ms} ms: ${text}`;
    return response;
  }

  #request(operation: XksOperation, content: object, deviation: Deviation): HttpRequest {
    const { service, skewMs = 0, secretAccessKey = this.#access.secretAccessKey } = deviation;
    const target = deviation.target ?? writeXksPath(this.#target(operation, deviation));
    const unsigned = {
      host: this.#connection.host,
      target,
      body: Buffer.from(writeXksBody(content)),
    };
    const { region, accessKeyId } = this.#access;
    const nowMs = Date.now() + skewMs;
    const signing = { nowMs, ...(service !== undefined && { service }) };
    const signed = signedRequest({ region, accessKeyId, secretAccessKey }, unsigned, signing);
    return {
      ...signed,
      method: deviation.method ?? signed.method,
      headers: deviation.unsigned ? { 'content-type': 'application/json' } : signed.headers,
      body: deviation.body === undefined ? signed.body : Buffer.from(deviation.body),
    };
  }

  #target(operation: XksOperation, { keyId = this.#keyId }: Deviation): XksTarget {
    const { uriPath } = this.#access;
    if (operation === 'GetHealthStatus') return { uriPath, operation };
    return { uriPath, operation: operation satisfies XksKeyOperation, keyId };
  }

  [Symbol.dispose](): void {
    this.#connection[Symbol.dispose]();
  }
}
