import { chmodSync, rmSync, symlinkSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import type { Duplex } from 'node:stream';
import { LIMITS } from '../../core/limits.js';
import { listenPrivately } from '../../core/network/server.js';
import type { ConnectedApplication } from '../../protocol/console/application-views.js';
import type { P11Server, P11ServerOptions, PortClient, RemoteClient } from './server.js';

/**
 * The PKCS #11 endpoint. It accepts connections on a unix socket that the daemon's user or a
 * configured group can open, and streams from other endpoints. The server code is loaded on the
 * first connection.
 */
export class P11Endpoint implements AsyncDisposable {
  readonly #options: P11ServerOptions;
  readonly #listener: Server;
  #server: Promise<P11Server> | undefined;
  #served: P11Server | undefined;
  #isClosed = false;

  constructor(options: P11ServerOptions) {
    this.#options = options;
    this.#listener = createServer((socket) => this.accept(socket));
    this.#listener.maxConnections = LIMITS.p11_connections_max + LIMITS.p11_surplus_connections_max;
  }

  /** the number of open connections */
  get size(): number {
    return this.#served?.size ?? 0;
  }

  listApplications(): ConnectedApplication[] {
    return this.#served?.listApplications() ?? [];
  }

  listSlots(): ReturnType<P11ServerOptions['clusters']> {
    return this.#options.clusters();
  }

  /**
   * @param path the socket's path, in a directory that others cannot open
   * @param link for a group's socket, where to create a symlink to it in the owner's directory
   */
  async listen(path: string, link?: string): Promise<void> {
    await listenPrivately(this.#listener, path);
    if (link === undefined) return;
    chmodSync(path, 0o660);
    rmSync(link, { force: true });
    symlinkSync(path, link);
  }

  /**
   * Serves one application over a stream.
   * @param remote absent for the local socket, which shows all clusters
   */
  accept(stream: Duplex, remote?: RemoteClient | PortClient): void {
    if (this.#served) return this.#served.accept(stream, remote);
    // the client may leave while the server loads
    stream.on('error', () => stream.destroy());
    this.#server ??= this.#load();
    this.#server.then(
      (server) => server.accept(stream, remote),
      () => stream.destroy(),
    );
  }

  async #load(): Promise<P11Server> {
    const { P11Server: Loaded } = await import('./server.js');
    if (this.#isClosed) throw new Error('the PKCS #11 endpoint is closed');
    return (this.#served = new Loaded(this.#options));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    const closed = new Promise<void>((resolve) => this.#listener.close(() => resolve()));
    this.#served?.[Symbol.dispose]();
    await closed;
  }
}
