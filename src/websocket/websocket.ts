import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { WebSocketServer, type WebSocket } from 'ws';
import { isRegion } from '../core/arn.js';
import { monotonic } from '../core/clock.js';
import { isKeyspanError, type KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import type { HsmId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import { readSender, SENDER_HEADER } from '../core/processes/sender.js';
import { TurnScheduler } from '../core/tasks/turn-scheduler.js';
import type { Principal } from '../auth/principal.js';
import {
  DISK_HEADER,
  ENDPOINTS_EVENT,
  FOLLOW_HEADER,
  AWS_PORTS_HEADER,
  REQUEST_IDS_HEADER,
  SET_UP_HEADER,
  P11_SUBPROTOCOL,
  SUBPROTOCOLS,
  type Subprotocol,
} from '../protocol/keyspan/client-frames.js';
import {
  cloudHsmSettings,
  P11_CLOUDHSM_HEADER,
  type CloudHsmSettings,
} from '../protocol/keyspan/cloudhsm-client.js';
import { ApplicationStreams, pickRelayedHeaders, type FindStream } from './application-streams.js';
import { getChain } from './client-certificate.js';
import { readCertifiedCaller } from './client-principal.js';
import { KMS_ONLY_REFUSAL } from './kms-only.js';
import { Connection, type RequestLoad, type WebSocketEndpointOptions } from './connection.js';
import { isSigned, signedCaller, type AuthenticatedCaller } from './signed-upgrade.js';
import { badRequest, refuse, unauthorized, unavailable, type Refusal } from './refusal.js';

const P11_PATH = /^\/p11\/([a-z0-9-]+)\/?$/;
const PATH = /^\/(?:v1\/([a-z0-9-]+)\/?)?(?:\?.*)?$/;

const NOT_FOUND: Refusal = {
  status: 404,
  code: 'NotFoundException',
  message: 'The path must be /v1/REGION, such as /v1/us-east-1.',
};
const STREAM_LOST: Refusal = {
  status: 410,
  code: 'NotFoundException',
  message: 'The stream has ended, and cannot be resumed.',
};
const NO_CREDENTIALS = unauthorized(
  'Present a certificate from keyspan cert issue, or sign the request with an access key.',
);
const NO_CERTIFICATE = unauthorized('Present a certificate from keyspan cert issue.');
const needsSubprotocol = (names: readonly string[]): Refusal =>
  badRequest(`Offer the subprotocol ${names.join(' or ')} in Sec-WebSocket-Protocol.`);

/** The WebSocket endpoint: authenticates upgrade requests and creates connections. */
export class WebSocketEndpoint {
  readonly #options: WebSocketEndpointOptions;
  readonly #server: WebSocketServer;
  readonly #connections = new Set<Connection>();
  readonly #applications = new Set<WebSocket>();
  /** applications that have not answered the last ping */
  readonly #silent = new WeakSet<WebSocket>();
  readonly #streams = new ApplicationStreams();
  /** the caller that opened each PKCS #11 stream */
  readonly #owners = new Map<Duplex, AuthenticatedCaller>();
  readonly #load: RequestLoad = { inflight: 0 };
  readonly #turns = new TurnScheduler(LIMITS.stream_requests_per_turn_max);
  readonly #ping: NodeJS.Timeout;
  readonly #offer: Disposable | undefined;
  readonly #diskWatch: Disposable | undefined;
  #pingedAt = monotonic();

  constructor(options: WebSocketEndpointOptions) {
    this.#options = options;
    this.#server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: LIMITS.request_size_max_bytes,
      handleProtocols: (offered, request) => {
        if (P11_PATH.test(request.url ?? '')) return P11_SUBPROTOCOL;
        return SUBPROTOCOLS.find((name) => offered.has(name)) ?? false;
      },
    });
    this.#server.on('headers', (headers) => {
      if (options.awsPorts) headers.push(`${AWS_PORTS_HEADER}: ${options.awsPorts().join()}`);
      if (options.disk?.isStuck) headers.push(`${DISK_HEADER}: yes`);
    });
    this.#diskWatch = options.disk?.onChange(() => {
      for (const connection of this.#connections) connection.reportDisk();
    });
    this.#ping = setInterval(() => this.#pingAll(), LIMITS.ping_interval_ms);
    this.#offer = options.streamRelay?.offer(this.#findRelayed);
  }

  /** requests in flight on all connections */
  get inflight(): number {
    return this.#load.inflight;
  }

  /** @param hsm the HSM whose ENI received the handshake */
  upgrade(hsm: HsmId, request: IncomingMessage, socket: TLSSocket, head: Buffer): void {
    socket.on('error', () => socket.destroy());
    if (P11_PATH.test(request.url ?? '')) return this.#pkcs11(request, socket, head);
    const region = this.#parseRegion(request.url ?? '/');
    if (region === undefined) return refuse(socket, NOT_FOUND);
    const caller = this.#authenticate(request, socket, region);
    if ('status' in caller) return refuse(socket, caller);
    const offered = request.headers['sec-websocket-protocol'] ?? '';
    if (!offered.split(/ *, */).some(isSubprotocol)) {
      return refuse(socket, needsSubprotocol(SUBPROTOCOLS));
    }
    this.#server.handleUpgrade(request, socket, head, (webSocket: WebSocket) => {
      const connection = new Connection({
        ...this.#options,
        webSocket,
        socket,
        ...caller,
        region,
        host: readHost(request),
        hsm,
        load: this.#load,
        turns: this.#turns,
        subprotocol: webSocket.protocol as Subprotocol,
        isSetUp: SET_UP_HEADER in request.headers,
        wantsRequestIds: REQUEST_IDS_HEADER in request.headers,
        wantsDiskEvents: DISK_HEADER in request.headers,
        sender: { ...readSender(request.headers[SENDER_HEADER]), socket },
        isFollowing: request.headers[FOLLOW_HEADER] === ENDPOINTS_EVENT,
      });
      this.#connections.add(connection);
      webSocket.once('close', () => this.#connections.delete(connection));
    });
  }

  /** Authenticates the caller by client certificate, or else by signature. */
  #authenticate(
    request: IncomingMessage,
    socket: TLSSocket,
    region: string,
  ): AuthenticatedCaller | Refusal {
    const { callers, revocations, owners, events } = this.#options;
    try {
      const certified = readCertifiedCaller(socket, { revocations, owners, keys: callers?.keys });
      if (certified) return certified;
      return callers && isSigned(request) ? signedCaller(request, region, callers) : NO_CREDENTIALS;
    } catch (error) {
      const code = isKeyspanError(error) ? error.code : 'InternalFailure';
      events.refusalEvent({ door: 'websocket', peer: socket.remoteAddress, code });
      if (isAwsError(error)) return { status: 401, code, message: error.message };
      return unavailable('The credentials cannot be checked at the moment.');
    }
  }

  /** Handles a remote PKCS #11 application, using the same protocol as the local socket. */
  #pkcs11(request: IncomingMessage, socket: TLSSocket, head: Buffer): void {
    const { pkcs11 } = this.#options;
    const region = P11_PATH.exec(request.url ?? '')?.[1] ?? '';
    if (!pkcs11 || !isRegion(region)) return refuse(socket, NOT_FOUND);
    const header = request.headers[P11_CLOUDHSM_HEADER];
    if (!socket.authorized && !header) return refuse(socket, NO_CERTIFICATE);
    const caller = this.#authenticate(request, socket, region);
    if ('status' in caller) return refuse(socket, caller);
    if (caller.isKmsOnly) {
      const { code } = KMS_ONLY_REFUSAL;
      this.#options.events.refusalEvent({ door: 'websocket', peer: socket.remoteAddress, code });
      return refuse(socket, KMS_ONLY_REFUSAL);
    }
    const cloudHsm = header === undefined ? undefined : readCloudHsmSettings(String(header));
    if (header !== undefined && !cloudHsm) {
      return refuse(socket, badRequest(`The header ${P11_CLOUDHSM_HEADER} is invalid.`));
    }
    const serve = (stream: Duplex): void => {
      this.#owners.set(stream, caller);
      stream.once('close', () => this.#owners.delete(stream));
      pkcs11(stream, { chain: getChain(socket), cloudHsm, isRevoked: () => isRevoked(caller) });
    };
    const offered = (request.headers['sec-websocket-protocol'] ?? '').split(/ *, */);
    if (!offered.includes(P11_SUBPROTOCOL)) {
      return refuse(socket, needsSubprotocol([P11_SUBPROTOCOL]));
    }
    const carry = this.#streams.find(request.headers, caller.principal, serve);
    if (!carry) return void this.#relay(request, socket, caller.principal);
    this.#upgradeApplication(request, socket, head, carry);
  }

  /** Handles a stream that this daemon does not have. */
  async #relay(request: IncomingMessage, socket: TLSSocket, { arn }: Principal): Promise<void> {
    const { streamRelay, cluster } = this.#options;
    const headers = pickRelayedHeaders(request.headers);
    const resumption = { cluster, principal: { arn }, url: request.url, headers };
    const outcome = streamRelay ? await streamRelay.resume(resumption, socket) : 'gone';
    if (outcome === 'gone') refuse(socket, STREAM_LOST);
    if (outcome === 'unreachable') {
      refuse(socket, unavailable('The machine that has the stream does not respond.'));
    }
  }

  readonly #findRelayed: FindStream = ({ cluster, principal, url, headers }) => {
    if (cluster !== this.#options.cluster) return undefined;
    const carry = this.#streams.find(headers, principal);
    const request = { method: 'GET', url, headers } as IncomingMessage;
    return carry && ((tunnel) => this.#upgradeApplication(request, tunnel, Buffer.alloc(0), carry));
  };

  #upgradeApplication(
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    take: (webSocket: WebSocket) => void,
  ): void {
    this.#server.handleUpgrade(request, socket, head, (webSocket: WebSocket) => {
      webSocket.on('pong', () => this.#silent.delete(webSocket));
      this.#applications.add(webSocket);
      webSocket.once('close', () => this.#applications.delete(webSocket));
      take(webSocket);
    });
  }

  /** Waits for the requests about mutual TLS that are in flight, each of which has a deadline. */
  async finishMtlsRequests(): Promise<void> {
    await Promise.all([...this.#connections].map(({ mtlsAnswered }) => mtlsAnswered));
  }

  /** Closes the connections of one ENI, or of all ENIs, once their in-flight requests finish. */
  async leave(hsm?: HsmId): Promise<void> {
    const connections = [...this.#connections].filter(
      (one) => hsm === undefined || one.hsm === hsm,
    );
    await Promise.all(connections.map((connection) => connection.leave()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#ping);
    this.#offer?.[Symbol.dispose]();
    this.#diskWatch?.[Symbol.dispose]();
    this.#streams[Symbol.dispose]();
    await Promise.all([this.leave(), ...[...this.#applications].map(closeApplication)]);
  }

  #parseRegion(url: string): string | undefined {
    const match = PATH.exec(url);
    if (!match) return undefined;
    const region = match[1] ?? this.#options.region;
    return isRegion(region) ? region : undefined;
  }

  /**
   * Pings all connections. Skips the round if the daemon was paused, because pongs may still be
   * waiting to be read.
   */
  #pingAll(): void {
    const sinceMs = monotonic() - this.#pingedAt;
    this.#pingedAt += sinceMs;
    if (sinceMs > 1.5 * LIMITS.ping_interval_ms) return;
    for (const connection of this.#connections) connection.ping();
    for (const webSocket of this.#applications) this.#pingApplication(webSocket);
    for (const [stream, caller] of this.#owners) if (isRevoked(caller)) stream.destroy();
  }

  /** A client that stops in the middle of a frame cannot answer, and is cut off. */
  #pingApplication(webSocket: WebSocket): void {
    // while the daemon does not read from it, its answer cannot arrive
    if (webSocket.isPaused) this.#silent.delete(webSocket);
    else if (this.#silent.has(webSocket)) return webSocket.terminate();
    else this.#silent.add(webSocket);
    webSocket.ping();
  }
}

const readCloudHsmSettings = (header: string): CloudHsmSettings | undefined =>
  tryOr(() => cloudHsmSettings(JSON.parse(header)), undefined);

/** Returns the host name or address that the client used to reach this machine. */
function readHost({ headers }: IncomingMessage): string | undefined {
  const url = `wss://${headers.host ?? ''}`;
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[(.*)\]$/, '$1') : undefined;
}

const isSubprotocol = (name: string): boolean => (SUBPROTOCOLS as readonly string[]).includes(name);

/** Closes an application's connection, and terminates it if the client does not respond. */
async function closeApplication(webSocket: WebSocket): Promise<void> {
  const timer = setTimeout(() => webSocket.terminate(), LIMITS.close_grace_ms);
  const closed = new Promise((resolve) => webSocket.once('close', resolve));
  webSocket.close();
  await closed;
  clearTimeout(timer);
}

const isAwsError = (error: unknown): error is KeyspanError =>
  isKeyspanError(error) && error.code.endsWith('Exception');

/**
 * A store that is briefly unavailable does not count, because the application would lose its login.
 */
function isRevoked({ check }: AuthenticatedCaller): boolean {
  try {
    check();
    return false;
  } catch (error) {
    return isAwsError(error);
  }
}
