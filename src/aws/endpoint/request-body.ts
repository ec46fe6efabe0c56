import type { IncomingMessage, ServerResponse } from 'node:http';
import { LIMITS } from '../../core/limits.js';

/**
 * An oversized body is read up to this multiple of the limit, so that the client receives the
 * response instead of a reset connection.
 */
const DISCARD_FACTOR = 16;
/** Chunks are joined at this number, because each takes a hundred bytes more than it holds. */
const CHUNKS_MAX = 1_024;

/** Closes the connection unless the rest of the request arrives in time. */
export function limitBodyTime(request: IncomingMessage, response: ServerResponse): void {
  const expire = (): void => {
    if (request.complete) return;
    if (!response.headersSent) response.writeHead(408, { Connection: 'close' }).flushHeaders();
    request.socket.destroySoon();
  };
  const timer = setTimeout(expire, LIMITS.handshake_timeout_ms).unref();
  request.on('close', () => clearTimeout(timer));
}

/** Reads the rest of a body, because many clients read no response until they have sent it. */
export function discardBody(request: IncomingMessage, response: ServerResponse): void {
  request.unpipe().resume();
  if (!request.complete) limitBodyTime(request, response);
}

/**
 * Reads a body, or returns undefined if it exceeds `maxBytes`.
 * @throws Error if the client disconnects or exceeds the limit many times over
 */
export function readBody(
  request: IncomingMessage,
  maxBytes: number,
): Promise<Uint8Array | undefined> {
  // use events, because async iteration over a stream costs as much as verifying the signature
  return new Promise((resolve, reject) => {
    let chunks: Buffer[] = [];
    let length = 0;
    request.on('data', (chunk: Buffer) => {
      length += chunk.length;
      if (length <= maxBytes) chunks.push(chunk);
      else chunks = [];
      if (chunks.length === CHUNKS_MAX) chunks = [Buffer.concat(chunks)];
      if (length > DISCARD_FACTOR * maxBytes)
        request.destroy(new Error('the request body is too long'));
    });
    // no abort handler is needed, because an aborted request also emits `error`
    request.on('end', () => {
      if (length > maxBytes) resolve(undefined);
      else resolve(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks, length));
    });
    request.on('error', reject);
  });
}
