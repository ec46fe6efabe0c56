import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { monotonic } from '../../../core/clock.js';
import { LIMITS } from '../../../core/limits.js';

/** A new connection's first request may be on its way for this long. */
const FIRST_REQUEST_MS = 1_000;

/** A TLS socket and the one below it have the same ends. */
const identify = (socket: Socket): string =>
  `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`;

/**
 * Keeps the AWS endpoint's connections within their limit. A program that makes a new client for
 * each call leaves idle connections behind, and must not lock out the others with them.
 */
export class ConnectionRoom {
  readonly #counted = new Map<string, Socket>();
  /** those that wait for a request, beginning with the one that has waited longest */
  readonly #idle = new Map<Socket, { readonly bytesRead: number; readonly fromMs: number }>();
  /** those for which there was no room */
  readonly #surplus = new WeakSet<Socket>();
  readonly #lastResponses = new WeakMap<Socket, ServerResponse>();

  /** Counts a new connection, or closes it if even the room for refusals is used up. */
  admit(socket: Socket): void {
    const id = identify(socket);
    this.#counted.set(id, socket);
    socket.once('close', () => {
      this.#idle.delete(socket);
      if (this.#counted.get(id) === socket) this.#counted.delete(id);
    });
    this.#idle.set(socket, { bytesRead: 0, fromMs: monotonic() + FIRST_REQUEST_MS });
    const excess = this.#counted.size - LIMITS.aws_connections_max;
    if (excess <= 0 || this.#closeIdle()) return;
    if (excess > LIMITS.aws_surplus_connections_max) socket.destroy();
    else this.#surplus.add(socket);
  }

  /** @returns false if the request must be refused, because its connection has no room */
  noteRequest(socket: Socket, response: ServerResponse): boolean {
    this.#lastResponses.set(socket, response);
    const counted = this.#counted.get(identify(socket));
    // another daemon has forwarded it, and counts it
    if (!counted) return true;
    this.#idle.delete(counted);
    response.once('finish', () => {
      const isIdle = this.#lastResponses.get(socket) === response && !counted.destroyed;
      if (isIdle) this.#idle.set(counted, { bytesRead: counted.bytesRead, fromMs: 0 });
    });
    return !this.#surplus.has(counted);
  }

  isBusy(socket: Socket): boolean {
    return this.#lastResponses.get(socket)?.writableFinished === false;
  }

  /** Stops counting a connection, because another server has taken it over. */
  release(socket: Socket): void {
    const id = identify(socket);
    this.#idle.delete(this.#counted.get(id) ?? socket);
    this.#counted.delete(id);
  }

  #closeIdle(): boolean {
    for (const [socket, { bytesRead, fromMs }] of this.#idle) {
      // its next request has begun to arrive
      if (socket.bytesRead > bytesRead || monotonic() < fromMs) continue;
      this.release(socket);
      socket.destroy();
      return true;
    }
    return false;
  }
}
