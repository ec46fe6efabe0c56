import {
  createSecureServer,
  type Http2SecureServer,
  type Http2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { ConnectionRoom } from '../../core/network/connection-room.js';
import { pinSecurityLevel } from '../../core/network/tls-security-level.js';
import type { Logger } from '../../core/logs/log.js';
import { listen } from '../../core/network/server.js';
import { readSubject, type Credentials, type Subject } from './certificates.js';
import { keepAlive } from './keep-alive.js';
import {
  encodeError,
  encodeMessage,
  ERROR_HEADER,
  PARAMS_HEADER,
  readMessage,
  SESSION_MEMORY_MB,
  SESSION_WINDOW_BYTES,
  type Method,
  type Tunnel,
} from './messages.js';
import { TunnelSocket } from './tunnel-socket.js';

interface Route {
  readonly caller: Subject['kind'];
  serve(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, from: string): Promise<void>;
}

export interface PeerServerOptions {
  readonly credentials: Credentials;
  readonly isMember: (machine: string) => boolean;
  readonly log: Logger;
}

/** Serves the other machines. It accepts only certificates from the installation's own CA. */
export class PeerServer implements Disposable {
  readonly #options: PeerServerOptions;
  readonly #server: Http2SecureServer;
  readonly #routes = new Map<string, Route>();
  readonly #sockets = new Set<Socket>();

  constructor(options: PeerServerOptions) {
    this.#options = options;
    this.#server = createSecureServer({
      ...options.credentials,
      requestCert: true,
      rejectUnauthorized: true,
      minVersion: 'TLSv1.3',
      ciphers: pinSecurityLevel(),
      handshakeTimeout: LIMITS.handshake_timeout_ms,
      maxSessionMemory: SESSION_MEMORY_MB,
      settings: { maxConcurrentStreams: LIMITS.peer_streams_max },
    });
    const max = LIMITS.peer_connections_max;
    const room = new ConnectionRoom({ name: 'the port for other machines', max });
    this.#server.on('secureConnection', (socket) => room.keep(socket));
    this.#server.on('session', (session) => this.#accept(session));
    this.#server.on('connection', (socket: Socket) => {
      room.admit(socket);
      this.#sockets.add(socket.setNoDelay().once('close', () => this.#sockets.delete(socket)));
    });
  }

  /**
   * @returns the port
   * @throws KeyspanError KeyspanConfig
   */
  async listen(at: { readonly host: string; readonly port: number }): Promise<number> {
    try {
      await listen(this.#server, at);
    } catch (cause) {
      const message =
        `Cannot listen for other machines on port ${at.port} of ${at.host}. ` +
        'Give a free port on an address of this machine with --advertise.';
      throw new KeyspanError('KeyspanConfig', message, { cause });
    }
    return (this.#server.address() as AddressInfo).port;
  }

  /** @param handler also gets the id of the calling machine or invitation */
  handle<P, R>(
    { name }: Method<P, R>,
    handler: (params: P, from: string) => R | Promise<R>,
    caller: Subject['kind'] = 'machine',
  ): void {
    const serve: Route['serve'] = async (stream, _headers, from) => {
      const body = encodeMessage(await handler((await readMessage(stream)) as P, from));
      if (stream.destroyed) return;
      stream.respond({ ':status': 200 });
      stream.end(body);
    };
    this.#routes.set(`/${name}`, { caller, serve });
  }

  /** @param open throws to refuse the tunnel, or returns the function that takes its stream */
  handleTunnel<P>({ tunnel }: Tunnel<P>, open: (params: P) => (stream: Duplex) => void): void {
    const serve: Route['serve'] = async (stream, headers) => {
      const take = open(JSON.parse(String(headers[PARAMS_HEADER])) as P);
      stream.respond({ ':status': 200 });
      take(new TunnelSocket(stream));
    };
    this.#routes.set(`/${tunnel}`, { caller: 'machine', serve });
  }

  #accept(session: Http2Session): void {
    session.on('error', () => session.destroy());
    const subject = readSubject((session.socket as TLSSocket).getPeerCertificate());
    if (!subject) return session.destroy();
    session.setLocalWindowSize(SESSION_WINDOW_BYTES);
    keepAlive(session);
    session.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      stream.on('error', () => stream.destroy());
      this.#serve(stream, headers, subject).catch((error: unknown) => this.#refuse(stream, error));
    });
  }

  async #serve(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    { kind, id }: Subject,
  ): Promise<void> {
    const route = this.#routes.get(headers[':path'] ?? '');
    if (!route) throw new KeyspanError('KeyspanUnavailable', 'The machine is still starting.');
    if (route.caller !== kind)
      throw new KeyspanError('KeyspanRefused', 'This call is not allowed.');
    if (kind === 'machine' && !this.#options.isMember(id)) {
      throw new KeyspanError('KeyspanUnavailable', 'The caller is not a member.');
    }
    await route.serve(stream, headers, id);
  }

  #refuse(stream: ServerHttp2Stream, error: unknown): void {
    if (stream.destroyed || stream.closed) return;
    if (!isKeyspanError(error)) this.#options.log.error({ err: error }, "a machine's call failed");
    if (stream.headersSent) return void stream.destroy();
    stream.respond({ ':status': 409, [ERROR_HEADER]: encodeError(error) }, { endStream: true });
    stream.resume();
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
