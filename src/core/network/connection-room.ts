import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { monotonic } from '../clock.js';
import { LIMITS } from '../limits.js';
import { warnAboutFullListener } from './refused-connections.js';

/** Something that takes up one of a limited number of places. */
export interface Occupant {
  /** the monotonic time from which it may be closed to make room; undefined while it is in use */
  readonly idleFromMs: number | undefined;
}

export function findLongestIdle<T extends Occupant>(occupants: Iterable<T>): T | undefined {
  let longest: T | undefined;
  let earliestMs = monotonic();
  for (const occupant of occupants) {
    const { idleFromMs } = occupant;
    if (idleFromMs === undefined || idleFromMs > earliestMs) continue;
    longest = occupant;
    earliestMs = idleFromMs;
  }
  return longest;
}

/** The time from which a connection is idle, if what it is expected to send now does not come. */
export const afterArrivalGrace = (): number => monotonic() + LIMITS.arrival_grace_ms;

/** A TLS socket and the one below it have the same ends. A unix socket has none. */
const identify = (socket: Socket): string | Socket =>
  socket.remotePort === undefined
    ? socket
    : `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`;

/** One connection in a room. */
class Place implements Occupant {
  readonly socket: Socket;
  readonly id: string | Socket;
  isSurplus = false;
  /** when it became idle, or will if its client sends no more; undefined while it is in use */
  waitsFromMs: number | undefined = afterArrivalGrace();
  /** the request that puts it in use, as soon as its body is complete */
  awaited: IncomingMessage | undefined;

  constructor(socket: Socket) {
    this.socket = socket;
    this.id = identify(socket);
  }

  get idleFromMs(): number | undefined {
    return this.awaited?.complete ? undefined : this.waitsFromMs;
  }

  wait(fromMs: number | undefined, awaited?: IncomingMessage): void {
    this.waitsFromMs = fromMs;
    this.awaited = awaited;
  }
}

export interface ConnectionRoomOptions {
  /** the listener's name in the log */
  readonly name: string;
  readonly max: number;
  /** further connections that stay open only so that their first request can be refused */
  readonly surplusMax?: number;
}

/**
 * Keeps a listener's connections within their limit. A program that makes a new client for each
 * call leaves idle connections behind, and must not lock out the others with them. A connection is
 * idle while the server waits for its client: for a handshake, a request, or the rest of one.
 */
export class ConnectionRoom {
  readonly #options: ConnectionRoomOptions;
  readonly #places = new Map<string | Socket, Place>();
  readonly #lastResponses = new WeakMap<Socket, ServerResponse>();
  /** saves identifying a socket for each request */
  readonly #found = new WeakMap<Socket, Place>();

  constructor(options: ConnectionRoomOptions) {
    this.#options = options;
  }

  /** whether a new connection would find no room */
  get isFull(): boolean {
    return this.#places.size >= this.#options.max && !findLongestIdle(this.#places.values());
  }

  /** Counts a new connection, or closes it if even the room for refusals is used up. */
  admit(socket: Socket): void {
    const { name, max, surplusMax = 0 } = this.#options;
    const place = new Place(socket);
    place.isSurplus = this.#places.size >= max && !this.#closeIdle();
    if (place.isSurplus) warnAboutFullListener(name, max);
    if (place.isSurplus && this.#places.size >= max + surplusMax) return void socket.destroy();
    this.#places.set(place.id, place);
    socket.once('close', () => this.#remove(place));
  }

  /** @returns false if the request must be refused, because its connection has no room */
  noteRequest(socket: Socket, response: ServerResponse): boolean {
    this.#lastResponses.set(socket, response);
    const place = this.#find(socket);
    // another daemon has forwarded it, and counts it
    if (!place) return true;
    place.wait(undefined);
    response.on('finish', () => {
      if (this.#lastResponses.get(socket) === response) place.wait(monotonic());
    });
    return !place.isSurplus;
  }

  /** Counts a connection as idle while the body of its request is overdue. */
  awaitBody(request: IncomingMessage): void {
    this.#find(request.socket)?.wait(afterArrivalGrace(), request);
  }

  /** Never closes this connection to make room, because its client relies on it from now on. */
  keep(socket: Socket): void {
    this.#find(socket)?.wait(undefined);
  }

  isBusy(socket: Socket): boolean {
    return this.#lastResponses.get(socket)?.writableFinished === false;
  }

  /** Stops counting a connection, because another server has taken it over. */
  release(socket: Socket): void {
    const place = this.#find(socket);
    if (place) this.#remove(place);
  }

  #find(socket: Socket): Place | undefined {
    const known = this.#found.get(socket);
    if (known) return known;
    const place = this.#places.get(identify(socket));
    if (place) this.#found.set(socket, place);
    return place;
  }

  #remove(place: Place): void {
    if (this.#places.get(place.id) === place) this.#places.delete(place.id);
  }

  #closeIdle(): boolean {
    const place = findLongestIdle(this.#places.values());
    if (!place) return false;
    this.#remove(place);
    place.socket.destroy();
    return true;
  }
}
