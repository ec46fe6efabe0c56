import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { Events } from '../../audit/events.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { serveFairly } from '../../core/network/fair-http.js';
import { HTTP_TIMEOUTS, serveInTurns } from '../../core/network/http-limits.js';
import type { Logger } from '../../core/logs/log.js';
import { closeHttp, listen } from '../../core/network/server.js';
import { replyWithError, serveAction } from '../../operator/json-actions.js';
import type { Asset } from './assets.js';
import { hasSecret, isOwnHost, isSameOrigin, SECURITY_HEADERS } from './guards.js';
import { Tickets } from './tickets.js';

/** Runs an action for the page at the address `peer`. */
export type PageAction = (params: unknown, peer: string) => Promise<object>;

export interface ConsoleServerOptions {
  readonly secret: string;
  /** see `isOwnHost` */
  readonly names: readonly string[] | undefined;
  /** whether a connection is known to be another user's, who may have read a ticket */
  readonly isOtherUser: (socket: Socket) => boolean;
  readonly assets: ReadonlyMap<string, Asset>;
  readonly actions: ReadonlyMap<string, PageAction>;
  /** sends live frames until the response is closed */
  readonly stream: (response: ServerResponse) => void;
  readonly events: Pick<Events, 'refusalEvent'>;
  readonly log: Logger;
}

const REFUSALS = {
  host: [403, 'The console does not answer to this host name. Use its IP address, or up --name.'],
  origin: [403, 'The console does not accept requests from other pages.'],
  secret: [401, 'The secret is missing or wrong. Run: keyspan console'],
  ticket: [401, 'The ticket is used up, too old, or not yours. Run: keyspan console'],
} as const;

/** Serves the console's files to anyone, and its API to those who have the secret. */
export class ConsoleServer implements AsyncDisposable {
  readonly tickets = new Tickets();
  readonly #options: ConsoleServerOptions;
  readonly #server: Server;

  constructor(options: ConsoleServerOptions) {
    this.#options = options;
    this.#server = createServer(HTTP_TIMEOUTS);
    serveFairly(this.#server, {
      name: 'the console',
      max: LIMITS.console_connections_max,
      serve: serveInTurns((request, response) => this.#serve(request, response)),
    });
  }

  /**
   * @returns the port
   * @throws KeyspanError KeyspanConfig if the address or port is unavailable
   */
  async listen(host: string, port: number): Promise<number> {
    try {
      await listen(this.#server, { host, port });
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      const message = `The console cannot listen on port ${port} of ${host} (${code}).`;
      throw new KeyspanError('KeyspanConfig', message, { cause });
    }
    return (this.#server.address() as AddressInfo).port;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = closeHttp(this.#server);
    // a browser opens connections in advance, and those do not count as idle
    this.#server.closeAllConnections();
    await closed;
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const { names, secret } = this.#options;
    const [path = ''] = (request.url ?? '').split('?', 1);
    for (const [name, value] of Object.entries(SECURITY_HEADERS)) response.setHeader(name, value);
    if (!isOwnHost(request.headers.host, names)) return this.#refuse('host', response);
    if (!isSameOrigin(request)) return this.#refuse('origin', response);
    if (!path.startsWith('/api/')) return this.#serveAsset(path, response);
    if (path === '/api/SignIn') return this.#signIn(request, response);
    if (!hasSecret(request, secret)) return this.#refuse('secret', response);
    if (path === '/api/live' && request.method === 'GET') return this.#options.stream(response);
    const action = this.#options.actions.get(path.slice('/api/'.length));
    const peer = request.socket.remoteAddress ?? 'unknown';
    void serveAction(response, action && ((params) => action(params, peer)), {
      log: this.#options.log,
    });
  }

  #signIn({ headers, socket }: IncomingMessage, response: ServerResponse): void {
    const { secret, isOtherUser, log } = this.#options;
    const ticket = headers.authorization?.replace(/^Bearer /, '') ?? '';
    if (isOtherUser(socket) || !this.tickets.redeem(ticket))
      return this.#refuse('ticket', response);
    void serveAction(response, async () => ({ secret }), { log });
  }

  #serveAsset(path: string, response: ServerResponse): void {
    const asset = this.#options.assets.get(path);
    if (!asset || !['GET', 'HEAD'].includes(response.req.method ?? '')) {
      return replyWithError(response, 404, new KeyspanError('UnknownOperationException'));
    }
    response.writeHead(200, { 'content-type': asset.type, 'content-length': asset.content.length });
    response.end(asset.content);
  }

  #refuse(reason: keyof typeof REFUSALS, response: ServerResponse): void {
    const [status, message] = REFUSALS[reason];
    const code = 'AccessDeniedException';
    this.#options.events.refusalEvent({
      door: 'console',
      peer: response.socket?.remoteAddress,
      code,
    });
    replyWithError(response, status, new KeyspanError(code, message));
  }
}
