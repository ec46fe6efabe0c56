import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { wipe } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { pinSecurityLevel } from '../../core/network/tls-security-level.js';
import { serveFairly } from '../../core/network/fair-http.js';
import { HTTP_TIMEOUTS } from '../../core/network/http-limits.js';
import type { Logger } from '../../core/logs/log.js';
import type { DiskHealth } from '../../core/files/disk-health.js';
import { closeHttp, listen, originAt } from '../../core/network/server.js';
import { TurnScheduler } from '../../core/tasks/turn-scheduler.js';
import { writeXksBody } from '../../protocol/xks/body.js';
import { XKS_ERRORS } from '../../protocol/xks/errors.js';
import { readBody } from '../endpoint/request-body.js';
import { toXksRefusal, type XksRefusal } from './failure.js';
import type { XksProxy } from './proxy.js';

/** All values are in PEM format. */
export interface XksTls {
  readonly key: string;
  readonly cert: string;
  /**
   * which client certificates are accepted; if absent, anyone may connect, but requests must still
   * be signed
   */
  readonly clients?: { readonly ca: string; readonly commonName: string | undefined } | undefined;
}

export interface XksServerOptions {
  readonly proxy: Pick<XksProxy, 'perform' | 'isServing'>;
  readonly disk?: DiskHealth | undefined;
  readonly tls: XksTls;
  readonly log: Logger;
}

interface XksResponse {
  readonly status: number;
  readonly body: string;
}

/** Paths for load balancer health checks, with GET or HEAD. */
const PING_PATHS: ReadonlySet<string> = new Set(['/', '/ping']);

/** The XKS proxy's HTTPS server. */
export class XksServer implements AsyncDisposable {
  readonly #options: XksServerOptions;
  readonly #server: Server;
  readonly #turns = new TurnScheduler(LIMITS.http_requests_per_turn_max);
  /** the connections whose handshake has passed all checks */
  readonly #admitted = new WeakSet<Socket>();
  #inflight = 0;

  constructor(options: XksServerOptions) {
    this.#options = options;
    const { key, cert, clients } = options.tls;
    this.#server = createServer({
      key,
      cert,
      minVersion: 'TLSv1.2',
      ciphers: pinSecurityLevel(),
      ...(clients && { ca: clients.ca, requestCert: true, rejectUnauthorized: true }),
      maxHeaderSize: LIMITS.aws_header_max_bytes,
      handshakeTimeout: LIMITS.handshake_timeout_ms,
      ...HTTP_TIMEOUTS,
      keepAliveTimeout: LIMITS.xks_keep_alive_ms,
    });
    serveFairly(this.#server, {
      name: 'the XKS proxy',
      max: LIMITS.xks_connections_max,
      serve: (request, response) => void this.#serve(request, response),
      refusal: { errorName: 'ThrottlingException' },
    });
    const commonName = clients?.commonName;
    this.#server.on('secureConnection', (socket) => {
      const isExpected = commonName === undefined || getCommonName(socket) === commonName;
      if (isExpected) this.#admitted.add(socket);
      else socket.destroy();
    });
  }

  /** requests in progress whose bodies have been read */
  get inflight(): number {
    return this.#inflight;
  }

  /**
   * @param at port 0 selects any free port
   * @returns the URL
   * @throws KeyspanError KeyspanConfig if the port is unavailable
   */
  async listen(at: { readonly port: number; readonly host: string }): Promise<string> {
    try {
      await listen(this.#server, at);
    } catch (cause) {
      const message = `The XKS proxy cannot listen on port ${at.port} of ${at.host}.`;
      throw new KeyspanError('KeyspanConfig', message, { cause });
    }
    const { port } = this.#server.address() as AddressInfo;
    return originAt('https', at.host, port);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await closeHttp(this.#server);
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (!this.#admitted.has(request.socket)) return void request.socket.destroy();
    try {
      const { status, body } = await this.#answer(request, response);
      response.writeHead(status, [
        'content-type',
        'application/json',
        'content-length',
        String(Buffer.byteLength(body)),
      ]);
      response.end(body);
    } catch (error) {
      this.#options.log.debug({ err: error }, 'the client closed the connection during a request');
      response.destroy();
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<XksResponse> {
    if (request.method !== 'POST') return this.#answerWithoutBody(request, response);
    const body = await readBody(request, LIMITS.xks_body_max_bytes);
    this.#inflight += 1;
    const isFull = this.#inflight > LIMITS.xks_inflight_max;
    if (!isFull) await this.#turns.next();
    try {
      const answer = await this.#options.proxy.perform({ request, body, isFull });
      const text = writeXksBody(answer);
      if ('plaintext' in answer) wipe(answer.plaintext);
      return { status: 200, body: text };
    } catch (error) {
      return errorResponse(toXksRefusal(error));
    } finally {
      this.#inflight -= 1;
      wipe(body);
    }
  }

  /**
   * Handles methods other than POST. Load balancers check health with GET, which the XKS API does
   * not use.
   */
  #answerWithoutBody({ method, url = '' }: IncomingMessage, response: ServerResponse): XksResponse {
    const isRead = method === 'GET' || method === 'HEAD';
    if (isRead && PING_PATHS.has(url)) {
      const { proxy, disk } = this.#options;
      const isServing = proxy.isServing() && !disk?.isStuck;
      return { status: isServing ? 200 : 503, body: method === 'HEAD' ? '' : '{}' };
    }
    response.setHeader('allow', 'POST');
    return { status: 405, body: '' };
  }
}

const errorResponse = (failure: XksRefusal): XksResponse => {
  const { errorName, publicMessage: errorMessage } = failure;
  return { status: XKS_ERRORS[errorName], body: JSON.stringify({ errorName, errorMessage }) };
};

const getCommonName = (socket: TLSSocket): unknown => {
  const { subject } = socket.getPeerCertificate();
  return (subject as { CN?: unknown } | undefined)?.CN;
};
