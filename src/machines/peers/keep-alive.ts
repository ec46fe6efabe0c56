import type { Http2Session } from 'node:http2';
import { LIMITS } from '../../core/limits.js';

/**
 * Pings the other side of a connection, and closes the connection when it stops answering. It
 * counts intervals instead of time, so that a daemon that was paused does not blame its peers.
 * @returns a function that tells whether an answer is overdue
 */
export function keepAlive(session: Http2Session): () => boolean {
  let missed = 0;
  const answered = (error: Error | null): void => {
    if (!error) missed = 0;
  };
  const timer = setInterval(() => {
    missed += 1;
    if (missed > LIMITS.peer_pings_missed_max) session.destroy();
    else if (missed === 1 && !session.destroyed) session.ping(answered);
  }, LIMITS.peer_ping_interval_ms).unref();
  session.once('close', () => clearInterval(timer));
  return () => missed > 1;
}
