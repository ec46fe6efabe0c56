// An ENI that is out of reach must be given up quickly, but one on a busy machine needs time. What
// tells them apart is that the second one's system accepts the connection.
import type { ClientRequest } from 'node:http';
import { deadlineIn, hasPassed } from '../../core/deadline.js';
import { timedOut } from '../../core/errors/timeout.js';
import { LIMITS } from '../../core/limits.js';
import { describeTimeout } from '../../core/limits/timeouts.js';

class HandshakeTimeout extends Error {}
class SlowHandshake extends HandshakeTimeout {}

export const isHandshakeTimeout = (error: unknown): boolean => error instanceof HandshakeTimeout;

/** The limit after a slow handshake, until one succeeds. All connections share it. */
let raisedMs: number | undefined;

/** Sends the opening request of a WebSocket or a tunnel, with a time limit. */
export function sendHandshake(request: ClientRequest, signal?: AbortSignal): void {
  const limitMs = raisedMs ?? LIMITS.client_handshake_timeout_ms;
  const expire = (): void => {
    const message = describeTimeout('no handshake', limitMs);
    if (request.socket?.connecting !== false)
      return void request.destroy(new HandshakeTimeout(message));
    raisedMs = Math.min(2 * limitMs, LIMITS.client_handshake_max_ms);
    request.destroy(new SlowHandshake(message));
  };
  const timer = setTimeout(expire, limitMs);
  const abort = (): void => void request.destroy(new Error('the handshake was cancelled'));
  signal?.addEventListener('abort', abort);
  for (const end of ['upgrade', 'connect', 'close'])
    request.once(end, () => signal?.removeEventListener('abort', abort));
  request.once('close', () => clearTimeout(timer));
  if (signal?.aborted) return abort();
  request.once('upgrade', () => (raisedMs = undefined));
  request.end();
}

/** Repeats `connect` for as long as it fails because the ENIs are slow. */
export async function waitForSlowEnis<T>(connect: () => Promise<T>): Promise<T> {
  const deadline = deadlineIn(LIMITS.work_timeout_ms);
  for (;;) {
    try {
      return await connect();
    } catch (cause) {
      if (!((cause as Error).cause instanceof SlowHandshake)) throw cause;
      if (!hasPassed(deadline)) continue;
      const what = 'The ENIs accept connections, but none completed a handshake';
      throw timedOut('KeyspanConnection', { what, limitMs: LIMITS.work_timeout_ms, cause });
    }
  }
}
