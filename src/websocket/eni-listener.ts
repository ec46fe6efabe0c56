import { X509Certificate } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  createServer as createTlsServer,
  type Server as TlsServer,
  type TlsOptions,
  type TLSSocket,
} from 'node:tls';
import type { Mtls } from '../cluster/trust/mtls.js';
import { LIMITS } from '../core/limits.js';
import type { ConnectionRoom } from '../core/network/connection-room.js';
import { pinSecurityLevel } from '../core/network/tls-security-level.js';
import { HTTP_TIMEOUTS } from '../core/network/http-limits.js';
import type { Logger } from '../core/logs/log.js';
import { listen } from '../core/network/server.js';
import {
  explainDistrust,
  getChain,
  isValidClientCertificate,
  rememberChain,
} from './client-certificate.js';
import { badRequest, refuse, unauthorized, type Refusal } from './refusal.js';

/** The cluster's key and certificate, and the client CA, all in PEM format. */
export interface TlsIdentity {
  readonly key: string;
  readonly cert: string;
  readonly clientCa: string;
}

export interface EniListenerOptions {
  readonly ip: string;
  readonly port: number;
  readonly tls: TlsIdentity;
  readonly mtls: Pick<Mtls, 'trusts' | 'isEnforced'>;
  readonly log: Logger;
  /** shared by all ENIs of the cluster */
  readonly room: ConnectionRoom;
  /** handles a WebSocket handshake */
  upgrade(request: IncomingMessage, socket: TLSSocket, head: Buffer): void;
}

const NEEDS_ANCHOR =
  'The cluster enforces mutual TLS, so it needs a client certificate from a trust anchor.';

const TUNNEL_NEEDS_CERTIFICATE = unauthorized(
  'The tunnel needs a client certificate, from keyspan cert issue or from a trust anchor.',
);

const UNKNOWN_CONNECTION = unauthorized('The connection has not completed a TLS handshake here.');

const HAS_BODY = badRequest('A WebSocket upgrade must not have a body.');

const announcesBody = ({ headers }: IncomingMessage): boolean =>
  headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) !== 0;

const toServerOptions = ({ key, cert }: TlsIdentity): TlsOptions => ({
  key,
  cert,
  // empty, because `isValidClientCertificate` verifies client certificates instead
  ca: [],
  minVersion: 'TLSv1.2',
  ciphers: pinSecurityLevel(),
  requestCert: true,
  // a client without a certificate may sign its upgrade instead, and an untrusted one is told why
  // it is refused
  rejectUnauthorized: false,
  handshakeTimeout: LIMITS.handshake_timeout_ms,
});

/** The HTTPS server of one HSM's ENI. It listens while the HSM is in service. */
export class EniListener {
  readonly #options: EniListenerOptions;
  readonly #server: Server;
  readonly #clientCa: X509Certificate;
  /** TCP connections, including those that have not finished the TLS handshake */
  readonly #sockets = new Set<Socket>();
  readonly #secured = new Set<TLSSocket>();
  readonly #tunnelled = new WeakSet<TLSSocket>();
  #tls: TlsIdentity;
  /** does the handshakes of tunnelled connections, which lets us tell them from direct ones */
  #tunnelServer: TlsServer | undefined;

  constructor(options: EniListenerOptions) {
    this.#options = options;
    this.#tls = options.tls;
    this.#clientCa = new X509Certificate(options.tls.clientCa);
    this.#server = createServer({ ...toServerOptions(options.tls), ...HTTP_TIMEOUTS });
    // Node.js would silently drop the headers beyond its limit. Their total size stays limited
    this.#server.maxHeadersCount = 0;
    this.#server.on('connection', (socket: Socket) => this.#count(socket));
    this.#server.on('secureConnection', (socket) => this.#accept(socket));
    this.#server.on('tlsClientError', (_error, socket) => socket.destroy());
    this.#server.on('clientError', (_error, socket) => socket.destroy());
    this.#server.on('upgrade', (request, stream, head) => this.#upgrade(request, stream, head));
    this.#server.on('request', (_request, response) => {
      response.writeHead(426, { upgrade: 'websocket', connection: 'close' });
      response.end('Upgrade to WebSocket required.\n');
    });
  }

  async listen(): Promise<void> {
    await listen(this.#server, { port: this.#options.port, host: this.#options.ip });
  }

  /** Serves a connection that came through the tunnel, and has yet to begin its TLS handshake. */
  adopt(socket: Socket): void {
    this.#count(socket);
    if (socket.destroyed) return;
    this.#tunnelServer ??= createTlsServer(toServerOptions(this.#tls), (secured) => {
      this.#tunnelled.add(secured);
      this.#server.emit('secureConnection', secured);
    }).on('tlsClientError', (_error, failed) => failed.destroy());
    this.#tunnelServer.emit('connection', socket);
  }

  /** Presents another certificate to new connections. */
  useIdentity(tls: TlsIdentity): void {
    this.#tls = tls;
    this.#server.setSecureContext(toServerOptions(tls));
    this.#tunnelServer = undefined;
  }

  /** Stops listening. Open connections stay until their owners close them. */
  close(): void {
    this.#server.close();
    this.#server.closeIdleConnections();
  }

  /** Closes all connections. */
  destroy(): void {
    this.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #count(socket: Socket): void {
    this.#options.room.admit(socket);
    if (socket.destroyed) return;
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
  }

  #accept(socket: TLSSocket): void {
    socket.on('error', () => socket.destroy());
    const [certificate] = rememberChain(socket) ?? [];
    socket.authorized =
      certificate !== undefined &&
      isValidClientCertificate(this.#clientCa, certificate, Date.now());
    this.#secured.add(socket);
    socket.once('close', () => this.#secured.delete(socket));
    // a refused client gets only the time to send its request and read the reason
    if (this.#findRefusal(socket))
      setTimeout(() => socket.destroy(), LIMITS.close_grace_ms).unref();
  }

  /**
   * @param stream the request's socket, or a wrapper while a body is outstanding. The wrapper says
   * nothing about the client, and repeats the socket's errors.
   */
  #upgrade(request: IncomingMessage, stream: Duplex, head: Buffer): void {
    stream.on('error', () => stream.destroy());
    const socket = request.socket as TLSSocket;
    const hasBody = stream !== socket || announcesBody(request);
    const refusal = this.#judge(socket) ?? (hasBody ? HAS_BODY : undefined);
    if (refusal) return refuse(socket, refusal);
    this.#options.room.keep(socket);
    this.#options.upgrade(request, socket, head);
  }

  /** Closes the connections that the cluster's policy for mutual TLS no longer admits. */
  applyMtls(): void {
    for (const socket of this.#secured) if (this.#judge(socket)) socket.destroy();
  }

  /** Like `findRefusal`, but logs the refusal. */
  #judge(socket: TLSSocket): Refusal | undefined {
    const refusal = this.#findRefusal(socket);
    if (!refusal) return undefined;
    const chain = getChain(socket);
    const { subject, issuer, validTo } = chain?.[0] ?? {};
    const message = chain
      ? 'refused a client certificate'
      : 'refused a client without a certificate';
    const details = {
      peer: socket.remoteAddress,
      subject,
      issuer,
      validTo,
      reason: refusal.message,
    };
    this.#options.log.info(details, message);
    return refusal;
  }

  /** A certificate from the client CA, or none, is enough only while mutual TLS is not enforced. */
  #findRefusal(socket: TLSSocket): Refusal | undefined {
    if (!this.#secured.has(socket)) return UNKNOWN_CONNECTION;
    const { mtls } = this.#options;
    const chain = getChain(socket);
    if (mtls.trusts(chain)) return undefined;
    const untrusted = socket.authorized ? undefined : chain?.[0];
    const distrust = untrusted && explainDistrust(untrusted, Date.now());
    if (mtls.isEnforced)
      return { status: 403, code: 'HsmMtlsRequired', message: distrust ?? NEEDS_ANCHOR };
    // programs know a certificate that TLS does not trust by this code
    if (distrust) return { status: 401, code: 'KeyspanConnection', message: distrust };
    if (!chain && this.#tunnelled.has(socket)) return TUNNEL_NEEDS_CERTIFICATE;
    return undefined;
  }
}
