import type { RequestListener, Server } from 'node:http';
import type { Socket } from 'node:net';
import { ConnectionRoom, type ConnectionRoomOptions } from './connection-room.js';
import { limitPipelining } from './http-limits.js';
import { countResponse } from './unsent-answers.js';

export interface FairHttpOptions extends Pick<ConnectionRoomOptions, 'name' | 'max'> {
  readonly serve: RequestListener;
  /** the JSON body that refuses a request which is pipelined too deeply */
  readonly refusal?: object;
}

/** Serves an HTTP server's requests so that no client's connections can keep out the others. */
export function serveFairly(server: Server, { name, max, serve, refusal }: FairHttpOptions): void {
  const room = new ConnectionRoom({ name, max });
  const serveInOrder = limitPipelining((request, response) => {
    room.awaitBody(request);
    serve(request, response);
  }, refusal);
  server.on('connection', (socket: Socket) => room.admit(socket));
  server.on('request', (request, response) => {
    room.noteRequest(request.socket, response);
    countResponse(response);
    serveInOrder(request, response);
  });
}
