import type { Server as HttpServer } from 'node:http';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { ConnectionRoom } from '../../../core/network/connection-room.js';
import { pinSecurityLevel } from '../../../core/network/tls-security-level.js';
import type { Logger } from '../../../core/logs/log.js';
import {
  closeHttp,
  describeListenFailure,
  isWildcardAddress,
  listen,
} from '../../../core/network/server.js';

/** A TLS key and certificate in PEM. */
export interface ServerIdentity {
  readonly key: string;
  readonly cert: string;
}

export interface ListenerOptions {
  readonly server: HttpServer;
  /** called on the first HTTPS connection, because creating an identity is slow */
  readonly identity: () => Promise<ServerIdentity>;
  readonly room: ConnectionRoom;
  readonly log: Logger;
}

/** An IP address instead of `localhost`, which a resolver could map to another machine. */
const LOCAL = '127.0.0.1';
/** the first byte of a TLS handshake (RFC 8446, 5.1); HTTP begins with a letter */
const HANDSHAKE = 22;

/** Listens on an HTTP server's addresses, accepting both HTTP and HTTPS on each. */
export class Listener implements AsyncDisposable {
  readonly #options: ListenerOptions;
  readonly #serveHttp: (socket: Socket) => void;
  /**
   * connections that have sent nothing yet, and TLS connections; the HTTP server cannot close these
   */
  readonly #others = new Set<Socket>();
  /** those that listen, by their ports */
  readonly #servers = new Map<number, readonly Server[]>();
  #address = LOCAL;
  #tls: Promise<TlsServer> | undefined;

  constructor(options: ListenerOptions) {
    this.#options = options;
    const { server } = options;
    const [serve] = server.listeners('connection');
    this.#serveHttp = (socket) => void serve?.call(server, socket);
    server.removeAllListeners('connection');
    server.on('connection', (socket: Socket) => this.#accept(socket));
  }

  /**
   * Listens on 127.0.0.1, and on an additional address if one is given.
   * @param at port 0 means any free port
   * @returns the port
   * @throws KeyspanError KeyspanConfig if the port is unavailable
   */
  async listen(at: {
    readonly port: number;
    readonly address?: string | undefined;
  }): Promise<number> {
    this.#address = at.address ?? LOCAL;
    return await this.#open(this.#options.server, at.port);
  }

  /**
   * Listens on these ports from now on, and on no others.
   * @throws KeyspanError KeyspanConfig if one is unavailable
   */
  async move(ports: readonly number[]): Promise<void> {
    for (const [port, servers] of this.#servers) {
      if (ports.includes(port)) continue;
      for (const server of servers) server.close();
      this.#servers.delete(port);
    }
    for (const port of ports) if (!this.#servers.has(port)) await this.#open(this.#create(), port);
  }

  get ports(): number[] {
    return [...this.#servers.keys()];
  }

  #create(): Server {
    return createServer({ noDelay: true }, (socket) => this.#accept(socket));
  }

  async #open(first: Server, port: number): Promise<number> {
    const address = this.#address;
    const host = isWildcardAddress(address) ? address : LOCAL;
    await listenOn(first, { port, host });
    const { port: used } = first.address() as AddressInfo;
    const second = address === host ? undefined : this.#create();
    try {
      if (second) await listenOn(second, { port: used, host: address });
    } catch (error) {
      await closed(first);
      throw error;
    }
    this.#servers.set(used, second ? [first, second] : [first]);
    return used;
  }

  /** Serves plain HTTP on a connection that was accepted elsewhere. */
  adopt(socket: Socket): void {
    this.#serveHttp(socket);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { server } = this.#options;
    const added = [...this.#servers.values()]
      .flat()
      .filter((one) => one !== server)
      .map(closed);
    const end = (): void => this.#others.forEach((socket) => socket.destroy());
    setTimeout(end, LIMITS.close_grace_ms).unref();
    await Promise.all([closeHttp(server), ...added]);
  }

  /** Waits for the first byte of a connection, which reveals its protocol. */
  #accept(socket: Socket): void {
    const end = (): void => void socket.destroy();
    // otherwise a connection that the client closes before its first request would stay open
    socket.allowHalfOpen = false;
    this.#others.add(socket);
    socket.once('close', () => this.#others.delete(socket));
    socket.once('error', end);
    this.#options.room.admit(socket);
    socket.setTimeout(LIMITS.handshake_timeout_ms, end);
    socket.once('data', (chunk: Buffer) => {
      socket.off('timeout', end).setTimeout(0);
      socket.pause();
      socket.unshift(chunk);
      if (chunk[0] === HANDSHAKE) {
        void this.#startTls(socket);
        return;
      }
      this.#others.delete(socket);
      this.#serveHttp(socket);
      socket.resume();
    });
  }

  async #startTls(socket: Socket): Promise<void> {
    try {
      this.#tls ??= this.#openTls();
      (await this.#tls).emit('connection', socket);
    } catch (error) {
      this.#tls = undefined;
      this.#options.log.error({ err: error }, 'could not set up the certificate for HTTPS');
      socket.destroy();
    }
  }

  async #openTls(): Promise<TlsServer> {
    const settings = {
      ...(await this.#options.identity()),
      minVersion: 'TLSv1.2',
      ciphers: pinSecurityLevel(),
      ALPNProtocols: ['http/1.1'],
      handshakeTimeout: LIMITS.handshake_timeout_ms,
    } as const;
    const server = createTlsServer(settings, (socket) => this.#serveHttp(socket));
    return server.on('tlsClientError', (_, socket) => void socket.destroy());
  }
}

const closed = (server: Server): Promise<void> =>
  new Promise((resolve) => void server.close(() => resolve()));

async function listenOn(server: Server, at: { port: number; host: string }): Promise<void> {
  try {
    await listen(server, at);
  } catch (cause) {
    const reason = describeListenFailure(cause);
    const message = `Cannot listen on port ${at.port} of ${at.host}: ${reason}.`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}
