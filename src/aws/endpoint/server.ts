import { setMaxListeners } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { pause } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { ConnectionRoom } from '../../core/network/connection-room.js';
import { HTTP_TIMEOUTS, limitPipelining } from '../../core/network/http-limits.js';
import { countResponse } from '../../core/network/unsent-answers.js';
import type { HookState } from '../../protocol/aws/hooks.js';
import type { Codec } from './codec.js';
import { Listener, type ListenerOptions } from './connections/listener.js';
import { Pipeline, type PipelineOptions } from './pipeline.js';
import { isPublicRequest, servePublicFile, type PublicFiles } from './public-files.js';
import { answerProbe, isBareRequest, isProbe } from './readiness.js';
import { discardBody, limitBodyTime } from './request-body.js';
import { readHead, type RequestHead } from './request-head.js';
import { isRestartRoute, serveRestart, type Restart } from './restart-route.js';
import { askToRetry } from './retry-later.js';
import { isS3Request } from './s3-requests.js';
import { allowLocalPage } from './web-page.js';

export interface AwsServerOptions extends PipelineOptions, PublicFiles {
  /** returns S3's codec, which is loaded on first use */
  readonly s3?: (() => Promise<Codec>) | undefined;
  readonly identity: ListenerOptions['identity'];
  /** determines the response to `GET /ping` and the other routes of readiness.ts */
  readonly isReady: () => boolean;
  readonly readHooks?: () => HookState;
  /** present in the image that replaces LocalStack */
  readonly restart?: Restart;
  /**
   * requests wait until it is aborted, because no SDK retries one for a key that is still missing
   */
  readonly seeded?: AbortSignal | undefined;
  /** Keyspan's, which some of those routes report */
  readonly version?: string | undefined;
  /** answers `CONNECT target`, and returns true if an ENI has taken the socket */
  readonly tunnel?: (target: string, socket: Socket) => boolean;
  /** sees each request first, and returns true if it has passed it on to another daemon */
  readonly forward?: ((request: IncomingMessage, response: ServerResponse) => boolean) | undefined;
}

/** The HTTP server for the AWS APIs. All services share one URL, and requests must be signed. */
export class AwsServer implements AsyncDisposable {
  readonly #options: AwsServerOptions;
  readonly #listener: Listener;
  readonly #pipeline: Pipeline;
  readonly #room = new ConnectionRoom({
    name: 'the AWS endpoint',
    max: LIMITS.aws_connections_max,
    surplusMax: LIMITS.aws_surplus_connections_max,
  });

  constructor(options: AwsServerOptions) {
    this.#options = options;
    this.#pipeline = new Pipeline(options);
    if (options.seeded) setMaxListeners(0, options.seeded);
    const serveInTurn = limitPipelining(
      (request, response) => this.#route(request, response),
      (request, response) => askToRetry(request, response, 429, 'Rate exceeded'),
    );
    const serve = (request: IncomingMessage, response: ServerResponse): void => {
      countResponse(response);
      if (this.#room.noteRequest(request.socket, response)) return serveInTurn(request, response);
      response.shouldKeepAlive = false;
      askToRetry(request, response, 503, 'Keyspan has too many connections that are in use.');
    };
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
    server.on('connect', (request, stream, early) => this.#connect(request, stream, early));
    const { identity, log } = options;
    this.#listener = new Listener({ server, identity, room: this.#room, log });
  }

  /** requests in progress */
  get inflight(): number {
    return this.#pipeline.inflight;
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

  /** See `Listener.move`. */
  async move(ports: readonly number[]): Promise<void> {
    await this.#listener.move(ports);
  }

  get ports(): number[] {
    return this.#listener.ports;
  }

  /** Serves a stream that another daemon forwards. It describes the client as a socket would. */
  accept(stream: Duplex & Pick<Socket, 'remoteAddress'>): void {
    this.#listener.adopt(stream as Socket);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#listener[Symbol.asyncDispose]();
  }

  /** @param early the bytes that the client has sent without waiting for our response */
  #connect({ url = '', socket }: IncomingMessage, stream: Duplex, early: Buffer): void {
    const { tunnel } = this.#options;
    stream.on('error', () => stream.destroy());
    // Node.js may pass a wrapper, and then still reads from the socket itself
    if (stream !== socket) return void stream.destroy();
    // the response to a pipelined request would be written into the tunnel
    if (!tunnel || this.#room.isBusy(socket)) return void socket.destroy();
    socket.setTimeout(0);
    socket.unshift(early);
    if (tunnel(url, socket)) this.#room.release(socket);
  }

  #isPolling(head: RequestHead): boolean {
    return isProbe(head) || (this.#options.keys.unsigned !== undefined && isBareRequest(head));
  }

  async #hold(request: IncomingMessage, response: ServerResponse, seeded: AbortSignal) {
    await pause(LIMITS.seed_hold_ms, seeded);
    if (seeded.aborted) this.#route(request, response);
    else askToRetry(request, response, 503, 'Keyspan is still applying its seed.');
  }

  #route(request: IncomingMessage, response: ServerResponse): void {
    const { forward, s3, keys, isReady, version, seeded, restart } = this.#options;
    if (seeded?.aborted === false && !this.#isPolling(readHead(request)))
      return void this.#hold(request, response, seeded);
    if (forward?.(request, response)) return;
    const head = readHead(request);
    const isPolling = this.#isPolling(head);
    if (s3 && !isPolling && isS3Request(head)) {
      if (allowLocalPage(head, response)) discardBody(request, response);
      else void this.#pipeline.serve(request, response, head, s3());
      return;
    }
    limitBodyTime(request, response);
    this.#room.awaitBody(request);
    if (head.headers.has('expect')) response.writeContinue();
    if (isPublicRequest(request)) {
      servePublicFile(this.#options, request, response).catch(() => response.destroy());
    } else if (isPolling && restart && keys.unsigned && isRestartRoute(head)) {
      serveRestart({ request, response, head }, restart).catch(() => response.destroy());
    } else if (isPolling) {
      const hooks = this.#options.readHooks?.();
      // a hook may itself wait for the services
      const isSetUp =
        hooks?.completed.READY !== false || this.#options.isFromHook?.(request.socket);
      answerProbe(head, response, { isReady: isReady() && isSetUp === true, version, hooks });
    } else if (!allowLocalPage(head, response)) {
      void this.#pipeline.serve(request, response, head);
    }
  }
}
