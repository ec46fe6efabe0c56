import type { IncomingMessage } from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import type { Socket } from 'node:net';
import {
  createSecureContext,
  rootCertificates,
  type DetailedPeerCertificate,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import { monotonic } from '../../core/clock.js';
import { remainingMs, type Deadline } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { pinSecurityLevel } from '../../core/network/tls-security-level.js';
import type { AllowedAddresses } from './allowed-addresses.js';
import { explainConnectionError } from './connection-errors.js';
import { XksFailure, type ConnectionFault, type FailureDetail } from './failure.js';

/**
 * A proxy must support at least one of these ciphers ("API content type"). The names are OpenSSL's.
 */
const CIPHERS = [
  'TLS_AES_256_GCM_SHA384',
  'TLS_CHACHA20_POLY1305_SHA256',
  'ECDHE-RSA-AES256-GCM-SHA384',
  'ECDHE-ECDSA-AES256-GCM-SHA384',
].join(':');

/** The time ran out before any handshake had succeeded. */
const NEVER_CONNECTED: FailureDetail = { kind: 'connection', problem: 'other' };

/** How KMS connects to proxies. */
export interface ConnectionSettings {
  readonly addresses: AllowedAddresses;
  /** `HOST` or `HOST:PORT` to connect to; the certificate must still name the endpoint */
  readonly target?: string | undefined;
  /** PEM: CAs to trust in addition to the public ones */
  readonly ca?: string | undefined;
  /** PEM: presented to a proxy that requests a client certificate */
  readonly identity?: { readonly cert: string; readonly key: string } | undefined;
}

export interface HttpRequest {
  readonly method: string;
  /** the path, sent unchanged */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

export interface HttpResponse {
  readonly status: number;
  readonly type: string | undefined;
  readonly body: Buffer;
  /** whether the proxy lets the connection be used again */
  readonly keepsAlive: boolean;
}

let last: (Omit<ConnectionSettings, 'addresses'> & { readonly context: SecureContext }) | undefined;

/** A daemon's connections share one TLS context, because loading all CAs blocks it for 30 ms. */
function getSecureContext({ ca, identity }: ConnectionSettings): SecureContext {
  if (last && last.ca === ca && last.identity === identity) return last.context;
  const context = createSecureContext({
    minVersion: 'TLSv1.2',
    ciphers: pinSecurityLevel(CIPHERS),
    ...(ca !== undefined && { ca: [...rootCertificates, ca] }),
    ...identity,
  });
  last = { ca, identity, context };
  return context;
}

/**
 * Keep-alive HTTPS connections to one proxy. Each request finishes by its deadline, and responses
 * are limited in size. Redirects are not followed.
 */
export class HttpsConnection implements Disposable {
  /** the Host header */
  readonly host: string;
  /** the proxy's, from the latest full handshake */
  certificate: DetailedPeerCertificate | undefined;
  /** where to connect */
  readonly #url: URL;
  readonly #agent: Agent;
  readonly #addresses: AllowedAddresses;
  /** when each connection last delivered a response, in monotonic time */
  readonly #answeredAtMs = new WeakMap<Socket, number>();
  #established = 0;

  /**
   * @param endpoint for example `https://localhost:8443`
   * @throws XksFailure for an invalid host name or port
   */
  constructor(endpoint: string, settings: ConnectionSettings) {
    const { addresses, target } = settings;
    if (!URL.canParse(endpoint))
      throw new XksFailure('Unreachable', `${endpoint} is not a valid URL`);
    this.#url = new URL(endpoint);
    this.host = this.#url.host;
    // Node takes the name for TLS from the Host header
    if (target !== undefined) this.#url.host = target;
    this.#addresses = addresses;
    this.#agent = new Agent({
      keepAlive: true,
      maxSockets: LIMITS.key_store_connecting_max,
      timeout: LIMITS.key_store_idle_ms,
      lookup: addresses.lookup,
      secureContext: getSecureContext(settings),
    });
  }

  /** @throws XksFailure */
  async send(request: HttpRequest, deadline: Deadline): Promise<HttpResponse> {
    this.#addresses.requireHost(this.#hostname);
    const first = await this.#attempt(request, deadline);
    if (first !== 'stale') return first;
    this.#closeIdleConnections();
    const second = await this.#attempt(request, deadline);
    if (second !== 'stale') return second;
    throw new XksFailure('Unreachable', `${this.host} closed two connections without responding`, {
      detail: { kind: 'connection', problem: 'hang-up' },
    });
  }

  /**
   * Makes the next request use a new connection. A load balancer that has forgotten one idle
   * connection has probably forgotten the others too.
   * @param sinceMs spares the connections that have delivered a response since this time
   */
  #closeIdleConnections(sinceMs = Infinity): void {
    const idle = Object.values(this.#agent.freeSockets).flatMap((sockets) => sockets ?? []);
    for (const socket of idle) {
      if ((this.#answeredAtMs.get(socket) ?? 0) < sinceMs) socket.destroy();
    }
  }

  get #hostname(): string {
    return this.#url.hostname.replace(/^\[|\]$/g, '');
  }

  /** @returns `stale` if the proxy had already closed the keep-alive connection */
  #attempt(
    { method, target, headers, body }: HttpRequest,
    deadline: Deadline,
  ): Promise<HttpResponse | 'stale'> {
    return new Promise((resolve, reject) => {
      const progress = new Progress();
      const beganMs = monotonic();
      const request = httpsRequest({
        agent: this.#agent,
        host: this.#hostname,
        port: this.#url.port === '' ? 443 : this.#url.port,
        method,
        path: target,
        headers: { ...headers, host: this.host, 'content-length': body.length },
      });
      const expire = (): void => {
        if (request.reusedSocket && !progress.hasResponse) this.#closeIdleConnections(beganMs);
        const isReached = this.#established > 0;
        const message = `${this.host} ${progress.explainDelay(isReached)}`;
        const detail = isReached ? undefined : NEVER_CONNECTED;
        reject(new XksFailure(progress.whenLate(isReached), message, { isLate: true, detail }));
        if (progress.isSent) timer = setTimeout(end, LIMITS.key_store_late_ms).unref();
        else end();
      };
      const end = (): unknown => request.destroy();
      let timer = setTimeout(expire, Math.max(0, Math.ceil(remainingMs(deadline))));
      const fail = (error: Error): void => {
        clearTimeout(timer);
        if (request.reusedSocket && isClosed(error) && !progress.hasResponse)
          return resolve('stale');
        return reject(progress.failure(this.host, error));
      };
      request.on('socket', (socket) => progress.follow(socket, () => this.#connected(socket)));
      request.on('error', fail);
      request.on('response', (response) => {
        progress.hasResponse = true;
        this.#answeredAtMs.set(response.socket, monotonic());
        readResponse(response).then((answer) => {
          clearTimeout(timer);
          resolve(answer);
        }, fail);
      });
      request.end(body);
    });
  }

  /**
   * Lets the agent open more connections, beyond the established ones, up to the limit on
   * concurrent handshakes.
   */
  #connected(socket: Socket): void {
    const count = (more: number): void => {
      this.#established += more;
      const { key_store_connecting_max: handshakes, key_store_connections_max: max } = LIMITS;
      this.#agent.maxSockets = Math.min(this.#established + handshakes, max);
    };
    count(1);
    const certificate = (socket as TLSSocket).getPeerCertificate(true);
    // a resumed session has none
    if (certificate.raw) this.certificate = certificate;
    socket.once('close', () => count(-1));
  }

  /** Closes all connections. Requests in progress fail. */
  [Symbol.dispose](): void {
    this.#agent.destroy();
  }
}

/** How far a request got, which determines what an error on its socket means. */
class Progress {
  #step: 'waiting' | 'connecting' | 'securing' | 'asking' = 'waiting';
  hasResponse = false;

  /** @param connected called when a new socket has finished connecting */
  follow(socket: Socket, connected: () => void): void {
    if (!socket.connecting && (socket as TLSSocket).getCipher?.() !== undefined) {
      this.#step = 'asking';
      return;
    }
    this.#step = 'connecting';
    socket.once('connect', () => (this.#step = 'securing'));
    socket.once('secureConnect', () => {
      this.#step = 'asking';
      connected();
    });
  }

  /** Whether the request has a connection, which others can reuse afterwards. */
  get isSent(): boolean {
    return this.#step !== 'waiting';
  }

  /** @param isReached whether other requests have connections to the proxy */
  whenLate(isReached: boolean): ConnectionFault {
    const isWaiting = this.#step === 'connecting' || this.#step === 'waiting';
    return isWaiting && !isReached ? 'Unreachable' : 'TimedOut';
  }

  explainDelay(isReached: boolean): string {
    if (this.hasResponse) return 'did not end its answer in time. Does it lack Content-Length?';
    if (this.#step !== 'securing' || !isReached) return 'did not answer in time';
    return 'did not accept a further connection in time. It must serve several at once';
  }

  failure(host: string, error: Error): XksFailure {
    if (error instanceof XksFailure) return error;
    const { problem, text } = explainConnectionError(error);
    return new XksFailure(this.#classifyError(error), `${host}: ${text}`, {
      cause: error,
      detail: { kind: 'connection', problem },
    });
  }

  #classifyError(error: Error): ConnectionFault {
    const code = getErrorCode(error);
    // with TLS 1.3, a proxy rejects our certificate only after it has accepted the connection
    if (this.#step === 'securing' || code.startsWith('ERR_SSL_')) return 'TlsRefused';
    if (code.startsWith('HPE_') || this.hasResponse) return 'Malformed';
    return 'Unreachable';
  }
}

const getErrorCode = (error: Error): string => (error as NodeJS.ErrnoException).code ?? '';
const isClosed = (error: Error): boolean => ['ECONNRESET', 'EPIPE'].includes(getErrorCode(error));

/** @throws XksFailure, or the error of a connection that broke */
async function readResponse(response: IncomingMessage): Promise<HttpResponse> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > LIMITS.key_store_answer_max_bytes) {
      response.destroy();
      throw new XksFailure(
        'Malformed',
        `the response is longer than ${LIMITS.key_store_answer_max_bytes} bytes`,
        { detail: { kind: 'too-long' } },
      );
    }
    chunks.push(chunk);
  }
  const { statusCode: status = 0, headers } = response;
  const keepsAlive = response.httpVersion !== '1.0' && headers.connection !== 'close';
  return { status, keepsAlive, type: headers['content-type'], body: Buffer.concat(chunks, length) };
}
