import type { ServerResponse } from 'node:http';

/**
 * Writes the headers and body as one chunk. `end(body)` would add an empty chunk, and writing
 * several chunks costs a plain server a tenth of its time.
 */
export function sendBody(response: ServerResponse, body: string): void {
  const { socket } = response;
  // there is no socket while an earlier response on this connection is still being sent
  if (!socket) return void response.end(body);
  socket.cork();
  response.write(body);
  socket.uncork();
  response.end();
}
