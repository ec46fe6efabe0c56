import { STATUS_CODES } from 'node:http';
import type { Duplex } from 'node:stream';
import type { ErrorCode } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';

/** Why a client gets no WebSocket, or no tunnel. */
export interface Refusal {
  readonly status: number;
  readonly code: ErrorCode;
  readonly message: string;
}

export const unauthorized = (message: string): Refusal => ({
  status: 401,
  code: 'UnrecognizedClientException',
  message,
});

export const badRequest = (message: string): Refusal => ({
  status: 400,
  code: 'ValidationException',
  message,
});

/** The client should try again. */
export const unavailable = (message: string): Refusal => ({
  status: 503,
  code: 'KeyspanUnavailable',
  message,
});

/** Responds on a socket that the HTTP server has handed over, and closes it. */
export function refuse(socket: Duplex, { status, code, message }: Refusal): void {
  const body = JSON.stringify({ error: { code, message } });
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    'Connection: close',
    'Content-Type: application/json',
    `Content-Length: ${Buffer.byteLength(body)}`,
  ];
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`);
  setTimeout(() => socket.destroy(), LIMITS.close_grace_ms).unref();
}
