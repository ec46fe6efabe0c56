import type { Writable } from 'node:stream';
import { LIMITS } from '../limits.js';

type Message = Uint8Array | string;

/** A user's test may fake the global timers later, which must not hold back its requests. */
const { setImmediate: afterTurn } = globalThis;

/**
 * Returns a function that sends WebSocket messages. The messages of one event loop turn share a
 * system call. A long turn is written in several batches, so that the peer can start on the first.
 * @param socket the connection that carries the WebSocket
 */
export function createMessageWriter(
  webSocket: { send(message: Message): void },
  socket: Writable,
): (message: Message) => void {
  let pending = 0;
  const flush = (): void => {
    if (pending > 0) socket.uncork();
    pending = 0;
  };
  return (message) => {
    if (pending === 0) {
      socket.cork();
      afterTurn(flush);
    }
    pending += 1;
    webSocket.send(message);
    if (pending === LIMITS.batch_messages_max) flush();
  };
}
