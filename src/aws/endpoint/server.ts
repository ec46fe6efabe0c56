import { isUtf8 } from 'node:buffer';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { RefusedCall } from '../../audit/api-call.js';
import type { Events } from '../../audit/events.js';
import { asBuffer } from '../../core/bytes.js';
import type { Call } from '../../core/call.js';
import type { Clock } from '../../core/clock.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { HTTP_TIMEOUTS, limitPipelining } from '../../core/system/http-limits.js';
import type { Logger } from '../../core/system/log.js';
import { TurnScheduler } from '../../core/tasks/turn-scheduler.js';
import type { AccessKeys } from '../../auth/callers/credentials.js';
import { extractQuery } from '../../protocol/aws/canonical-request.js';
import { verifySignature } from '../../auth/callers/sigv4.js';
import { errorAnswer, loggedError, NO_RESULT, resultAnswer, type AwsAnswer } from './response.js';
import {
  toAwsCaller,
  readOrigin,
  type AwsCaller,
  type AwsQueryService,
  type AwsService,
} from './service.js';
import { Listener, type ListenerOptions } from './listener.js';
import { refuseOtherService, readSigningName, type OtherRequest } from './other-services.js';
import { isPublicRequest, servePublicFile } from './public-files.js';
import type { QueryEndpoint } from './query-endpoint.js';
import { limitBodyTime, readBody } from './request-body.js';
import { sendBody } from './response-body.js';
import { isS3Request, type StreamingEndpoint } from './s3-requests.js';
import { allowLocalPage, refuseRemotePage } from './web-page.js';
import {
  isQueryRequest,
  isValidPath,
  readHead,
  readTarget,
  type RequestHead,
} from './request-head.js';

export interface AwsServerOptions {
  readonly services: readonly AwsService[];
  readonly queryServices?: readonly AwsQueryService[] | undefined;
  /** returns S3's endpoint, which is loaded on first use */
  readonly s3?: (() => Promise<StreamingEndpoint>) | undefined;
  readonly keys: AccessKeys;
  /**
   * whether to trust a caller's claim that it comes through another service (kms:ViaService); for
   * tests only
   */
  readonly trustServiceHeader?: boolean | undefined;
  /** the directory served at `GET /public/…` */
  readonly publicDirectory: string;
  readonly identity: ListenerOptions['identity'];
  /** determines the response to `GET /ping`, which load balancers and containers use */
  readonly isReady: () => boolean;
  /** sees each request first, and returns true if it has passed it on to another daemon */
  readonly forward?: ((request: IncomingMessage, response: ServerResponse) => boolean) | undefined;
  readonly clock: Pick<Clock, 'real'>;
  readonly events: Events;
  readonly log: Logger;
}

/** A request whose signature has been verified. */
interface VerifiedRequest {
  readonly service: AwsService;
  readonly action: string;
  readonly params: unknown;
  readonly caller: AwsCaller;
}

/** AWS JSON 1.1 */
const CONTENT_TYPE = 'application/x-amz-json-1.1';
const TARGET = /^(\w+)\.(\w+)$/;
const TARGET_PREFIX = /^[\w.]{1,128}$/;
/** matches the access key and the region in an `Authorization` header */
const CREDENTIAL = /Credential=(\w{1,128})\/\d{8}\/([a-z0-9-]{1,64})\//;
const TOO_LARGE = `A request must not be larger than ${LIMITS.request_size_max_bytes} bytes.`;

/** The HTTP server for the AWS APIs. All services share one URL, and requests must be signed. */
export class AwsServer implements AsyncDisposable {
  readonly #options: AwsServerOptions;
  readonly #listener: Listener;
  readonly #turns = new TurnScheduler(LIMITS.aws_requests_per_turn_max);
  #inflight = 0;
  /** loaded on first use */
  #queries: Promise<QueryEndpoint> | undefined;

  constructor(options: AwsServerOptions) {
    this.#options = options;
    const serve = limitPipelining((request, response) => this.#route(request, response), {
      __type: 'ThrottlingException',
      message: 'Rate exceeded',
    });
    const server = createServer(
      {
        maxHeaderSize: LIMITS.aws_header_max_bytes,
        ...HTTP_TIMEOUTS,
        // an upload to S3 may take hours, so `limitBodyTime` takes the place of this timeout
        requestTimeout: 0,
        keepAliveTimeout: LIMITS.aws_keep_alive_ms,
      },
      serve,
    );
    // S3 asks for a body only after it has accepted the request
    server.on('checkContinue', serve);
    server.maxConnections = LIMITS.aws_connections_max;
    this.#listener = new Listener({ server, identity: options.identity, log: options.log });
  }

  /** requests in progress */
  get inflight(): number {
    return this.#inflight;
  }

  /**
   * @param port 0 for any free port
   * @param address an address to listen on in addition to 127.0.0.1
   * @returns the URL for local clients
   * @throws KeyspanError KeyspanConfig if the port is unavailable
   */
  async listen(port: number, address?: string): Promise<string> {
    return `http://127.0.0.1:${await this.#listener.listen({ port, address })}`;
  }

  /** Serves a stream that another daemon forwards. It describes the client as a socket would. */
  accept(stream: Duplex & Pick<Socket, 'remoteAddress'>): void {
    this.#listener.adopt(stream as Socket);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#listener[Symbol.asyncDispose]();
  }

  #route(request: IncomingMessage, response: ServerResponse): void {
    if (this.#options.forward?.(request, response)) return;
    const head = readHead(request);
    const { s3 } = this.#options;
    if (s3 && isS3Request(head)) return void this.#handOver(s3, request, response, head);
    limitBodyTime(request, response);
    if (head.headers.has('expect')) response.writeContinue();
    void this.#serve(request, response, head);
  }

  /** These requests are not counted as in flight, so that slow uploads cannot throttle KMS. */
  async #handOver(
    load: () => Promise<StreamingEndpoint>,
    request: IncomingMessage,
    response: ServerResponse,
    head: RequestHead,
  ): Promise<void> {
    try {
      if (!allowLocalPage(head, response)) await (await load()).serve(request, response, head);
      // many clients read no response before their upload is complete
      if (!request.complete) limitBodyTime(request.resume(), response);
    } catch (error) {
      this.#options.log.error({ err: error }, 'an S3 request could not be answered');
      response.destroy();
    }
  }

  async #serve(
    request: IncomingMessage,
    response: ServerResponse,
    head: RequestHead,
  ): Promise<void> {
    const requestId = newRequestId();
    this.#inflight += 1;
    try {
      if (isPublicRequest(request)) {
        response.setHeader('x-amzn-RequestId', requestId);
        await servePublicFile(this.#options.publicDirectory, request, response);
        return;
      }
      if (request.method === 'GET' && request.url === '/ping') {
        response.writeHead(this.#options.isReady() ? 200 : 503).end();
        return;
      }
      if (allowLocalPage(head, response)) return;
      const isQuery = isQueryRequest(head);
      const form = isQuery ? await readBody(request, LIMITS.request_size_max_bytes) : undefined;
      const other = this.#findOtherService(head, form);
      if (other) {
        this.#refuseOther(request, response, {
          ...other,
          headers: head.headers,
          isQuery,
          requestId,
        });
        return;
      }
      const { status, body } = isQuery
        ? await this.#answerQuery(request, form, requestId)
        : await this.#answer(request, head, requestId);
      // pass a flat array, which node:http does not need to convert
      response.writeHead(status, [
        'x-amzn-RequestId',
        requestId,
        'content-type',
        isQuery ? 'text/xml' : CONTENT_TYPE,
        'content-length',
        String(Buffer.byteLength(body)),
      ]);
      sendBody(response, body);
    } catch (error) {
      // the client closed the connection during the request
      this.#options.log.debug(
        { err: error, requestId },
        'the client closed the connection during a request',
      );
      response.destroy();
    } finally {
      this.#inflight -= 1;
    }
  }

  async #answer(
    request: IncomingMessage,
    head: RequestHead,
    requestId: string,
  ): Promise<AwsAnswer> {
    const body = await readBody(request, LIMITS.request_size_max_bytes);
    // a request beyond the limit is refused without queueing
    const isFull = this.#inflight > LIMITS.aws_inflight_max;
    if (!isFull) await this.#turns.next();
    const received = { head, body, requestId, isFull };
    try {
      const { service, action, params, caller } = this.#admit(request, received);
      const loaded = service.load();
      // awaiting even a resolved promise costs a turn of the event loop
      const operations = loaded instanceof Promise ? await loaded : loaded;
      const isSlow = service.isSlow?.(action, params) === true;
      const { request_timeout_ms: usual, key_generation_timeout_ms: long } = LIMITS;
      const deadline = deadlineIn(isSlow ? long : usual);
      const call: Call = { requestId, deadline };
      const work = operations.perform(action, params, caller, call);
      const result = await (service.keepsDeadlines ? work : within(work, deadline, action));
      return service.isSilent?.(action) ? NO_RESULT : resultAnswer(result);
    } catch (error) {
      return errorAnswer(loggedError(error, this.#options.log, requestId));
    }
  }

  /**
   * The service that a request is for, if Keyspan lacks it.
   * @param form the body of a request of the Query protocol
   */
  #findOtherService(
    head: RequestHead,
    form: Uint8Array | undefined,
  ): Pick<OtherRequest, 'service' | 'code'> | undefined {
    const { services, queryServices = [] } = this.#options;
    const target = readTarget(head);
    const prefix = target.slice(0, Math.max(target.lastIndexOf('.'), 0));
    if (services.some((one) => one.target === prefix)) return undefined;
    const signed = readSigningName(head.headers, head.target);
    // some actions of other services, such as Cognito's logins, are not signed
    const name = signed ?? TARGET_PREFIX.exec(prefix)?.[0];
    const isOwn = [...services, ...queryServices].some((one) => one.signingName === name);
    if (name === undefined || isOwn) return undefined;
    const text = form ? `${extractQuery(head.target)}&${asBuffer(form).toString('latin1')}` : '';
    const version = new URLSearchParams(text).get('Version');
    if (queryServices.some((one) => one.version === version)) return undefined;
    const code = signed ? 'UnknownOperationException' : 'MissingAuthenticationTokenException';
    return { service: name, code };
  }

  /** The signature is not verified: services sign in their own ways, and this reveals nothing. */
  #refuseOther(request: IncomingMessage, response: ServerResponse, other: OtherRequest): void {
    const { status, headers, body } = refuseOtherService(other);
    this.#refused(request, other.requestId, new KeyspanError(other.code));
    const send = (): void => {
      const length = Buffer.byteLength(body);
      const common = { 'x-amzn-RequestId': other.requestId, 'content-length': length };
      response.writeHead(status, { ...headers, ...common }).end(body);
    };
    // many clients read no response before their upload is complete
    if (request.readableEnded) send();
    else request.once('end', send).resume();
  }

  async #answerQuery(
    request: IncomingMessage,
    body: Uint8Array | undefined,
    requestId: string,
  ): Promise<AwsAnswer> {
    const endpoint = await (this.#queries ??= this.#openQueries());
    return await endpoint.answer(request, body, {
      requestId,
      isFull: this.#inflight > LIMITS.aws_inflight_max,
      refused: (error) => this.#refused(request, requestId, error),
    });
  }

  async #openQueries(): Promise<QueryEndpoint> {
    const { queryServices: services = [], keys, clock, log } = this.#options;
    const { QueryEndpoint: Endpoint } = await import('./query-endpoint.js');
    return new Endpoint({ services, keys, real: () => clock.real(), log });
  }

  /**
   * Verifies a request, and audits it if it is rejected before reaching a service. Services audit
   * all other requests.
   */
  #admit(request: IncomingMessage, received: ReceivedRequest): VerifiedRequest {
    try {
      return this.#read(request, received);
    } catch (error) {
      this.#refused(request, received.requestId, error);
      throw error;
    }
  }

  /** Verifies the signature before anything else, so that unauthenticated callers learn nothing. */
  #read({ socket }: IncomingMessage, { head, body, isFull }: ReceivedRequest): VerifiedRequest {
    const { services, keys, clock, trustServiceHeader = false } = this.#options;
    const { method, target: url, headers: values } = head;
    refuseRemotePage(values);
    if (method !== 'POST' || !isValidPath(url)) {
      throw new KeyspanError('UnknownOperationException');
    }
    if (!body) throw new KeyspanError('RequestEntityTooLargeException', TOO_LARGE);
    if (isFull) throw new KeyspanError('ThrottlingException', 'Rate exceeded');
    const [, target, action = ''] = TARGET.exec(readTarget(head)) ?? [];
    const service = services.find((one) => one.target === target);
    const { key, region } = verifySignature(
      { method, target: url, headers: values, body },
      { keys, service: service?.signingName, nowMs: clock.real() },
    );
    if (!service) throw new KeyspanError('UnknownOperationException');
    const caller = toAwsCaller(key, region, readOrigin(socket, values, { trustServiceHeader }));
    return { service, action, params: parseJson(body), caller };
  }

  #refused(request: IncomingMessage, requestId: string, error: unknown): void {
    const code = isKeyspanError(error) ? error.code : 'InternalFailure';
    const message = isKeyspanError(error) ? error.message : undefined;
    const peer = request.socket.remoteAddress;
    const claimed = this.#readClaims(request);
    const call = claimed && { ...claimed, requestId, message };
    this.#options.events.refusalEvent({ door: 'aws', peer, code, call });
  }

  /**
   * Extracts what an unverified request claims to be, or undefined if it names no known service.
   */
  #readClaims(request: IncomingMessage): Omit<RefusedCall, 'requestId'> | undefined {
    const [, target, action = ''] = TARGET.exec(readTarget(readHead(request))) ?? [];
    const service = this.#options.services.find((one) => one.target === target);
    if (!service) return undefined;
    const { authorization = '', 'user-agent': userAgent } = request.headers;
    const [, accessKeyId, region] = CREDENTIAL.exec(authorization) ?? [];
    return { service: service.signingName, action, region, accessKeyId, userAgent };
  }
}

interface ReceivedRequest {
  readonly head: RequestHead;
  readonly body: Uint8Array | undefined;
  readonly requestId: string;
  /** the limit of requests in progress is reached */
  readonly isFull: boolean;
}

/** @throws SerializationException when the body is not a JSON document in UTF-8 */
function parseJson(body: Uint8Array): unknown {
  if (body.length === 0) return {};
  try {
    if (!isUtf8(body)) throw new Error('not UTF-8');
    return JSON.parse(asBuffer(body).toString('utf8'));
  } catch (cause) {
    throw new KeyspanError('SerializationException', 'The body is not JSON.', { cause });
  }
}
