import type { RequestListener, ServerOptions, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { LIMITS } from '../limits.js';
import { TurnScheduler } from '../tasks/turn-scheduler.js';

/** Options of an HTTP server that close connections whose request does not arrive in time. */
export const HTTP_TIMEOUTS = {
  headersTimeout: LIMITS.handshake_timeout_ms,
  requestTimeout: LIMITS.handshake_timeout_ms,
  connectionsCheckingInterval: LIMITS.close_grace_ms,
} as const satisfies ServerOptions;

/** Starts a few requests in each turn of the event loop, unless their clients have left by then. */
export function serveInTurns(serve: RequestListener): RequestListener {
  const turns = new TurnScheduler(LIMITS.http_requests_per_turn_max);
  return (request, response) => {
    turns.join(() => {
      if (!request.socket.destroyed) serve(request, response);
      return false;
    });
  };
}

/**
 * Serves the requests of a connection one at a time, so that a client that pipelines them gets no
 * more of the server than any other. Requests beyond the limit are refused with 429.
 *
 * The refusals are also the backpressure: node:http stops reading from a connection while enough
 * finished responses wait behind an unfinished one, and has no other public way to do so. Over TLS
 * it may close the connection instead, when decrypted bytes reach its paused parser.
 * @param refusal sends a refusal, or is its JSON body
 */
export function limitPipelining(
  serve: RequestListener,
  refusal: RequestListener | object = {},
): RequestListener {
  const refuse = typeof refusal === 'function' ? (refusal as RequestListener) : sendJson(refusal);
  const backlog = new Backlog();
  const serveLater = serveInTurns(serve);
  return (request, response) => {
    // a response gets the socket when all earlier ones have been sent
    if (response.socket) return serve(request, response);
    const { socket } = request;
    if (socket.destroyed) return;
    if (backlog.size >= LIMITS.pipelined_responses_max) return void socket.destroy();
    if (backlog.add(socket, response) > LIMITS.pipelined_requests_max) {
      request.resume();
      return refuse(request, response);
    }
    response.once('socket', () => serveLater(request, response));
  };
}

function sendJson(refusal: object): RequestListener {
  const body = JSON.stringify(refusal);
  const headers = { 'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(body) };
  return (_, response) => void response.writeHead(429, headers).end(body);
}

/** Counts the responses that wait for their connection. */
class Backlog {
  readonly #counts = new Map<Socket, number>();
  /** on all connections */
  size = 0;

  /** @returns the number of responses now waiting on this connection */
  add(socket: Socket, response: ServerResponse): number {
    if (!this.#counts.has(socket)) {
      this.#counts.set(socket, 0);
      socket.once('close', () => {
        this.size -= this.#counts.get(socket) ?? 0;
        this.#counts.delete(socket);
      });
    }
    // node:http then closes a connection whose client does not read
    socket.setTimeout(LIMITS.pipelined_stall_ms);
    response.once('socket', () => this.#change(socket, -1));
    return this.#change(socket, 1);
  }

  #change(socket: Socket, by: number): number {
    const count = this.#counts.get(socket);
    if (count === undefined) return 0;
    this.#counts.set(socket, count + by);
    this.size += by;
    return count + by;
  }
}
