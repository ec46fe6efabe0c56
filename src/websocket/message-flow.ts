import type { Socket } from 'node:net';
import type { RawData, WebSocket } from 'ws';
import { LIMITS } from '../core/limits.js';
import { Outbox } from '../core/network/outbox.js';
import { createMessageWriter } from '../core/streams/message-writer.js';
import { TurnQueue } from '../core/tasks/turn-queue.js';
import type { TurnScheduler } from '../core/tasks/turn-scheduler.js';

type Message = Uint8Array | string;

export interface MessageFlowOptions {
  readonly webSocket: WebSocket;
  /** the connection that carries the WebSocket */
  readonly socket: Socket;
  readonly turns: TurnScheduler;
}

/**
 * Paces the messages of one WebSocket. Requests start in their turn, and not at all while the
 * client is behind with its answers. The socket is read ahead, so pings overtake waiting requests.
 */
export class MessageFlow {
  readonly #webSocket: WebSocket;
  readonly #requests: TurnQueue;
  readonly #answers: Outbox<Message>;
  /** whether the client has shown since the last ping that it is alive */
  #isAlive = true;

  /** @param receive called with each message when its turn has come */
  constructor({ webSocket, socket, turns }: MessageFlowOptions, receive: (bytes: Buffer) => void) {
    this.#webSocket = webSocket;
    const onProgress = (): void => this.#noteProgress();
    this.#requests = new TurnQueue({ turns, isHeld: () => this.#answers.isBehind, onProgress });
    this.#answers = new Outbox({
      stream: socket,
      write: createMessageWriter(webSocket, socket),
      backlogMaxBytes: LIMITS.send_buffer_max_bytes,
      onProgress,
      end: () => webSocket.terminate(),
    });
    webSocket.on('message', (data: RawData) => {
      const bytes = Buffer.isBuffer(data) ? data : Buffer.concat(data as Buffer[]);
      this.#requests.add(() => receive(bytes), bytes.length);
      this.#pace();
    });
    webSocket.on('pong', () => {
      this.#isAlive = true;
    });
    // ws itself answers an oversized or malformed frame with a close code
    webSocket.on('error', () => undefined);
    webSocket.once('close', () => this.#requests.clear());
  }

  get isOpen(): boolean {
    return this.#webSocket.readyState === this.#webSocket.OPEN;
  }

  send(message: Message): void {
    this.#answers.send(message);
    this.#pace();
  }

  /** Closes the connection if the previous ping was not answered. */
  ping(): void {
    if (!this.#isAlive) return this.#webSocket.terminate();
    this.#isAlive = false;
    this.#webSocket.ping();
  }

  /** Begins the closing handshake, after the answers so far. */
  close(code: number, reason: string): void {
    this.#answers.flush();
    this.#webSocket.close(code, reason);
  }

  #noteProgress(): void {
    // its pongs are not read meanwhile
    if (this.#webSocket.isPaused) this.#isAlive = true;
    this.#requests.wake();
    this.#pace();
  }

  #pace(): void {
    const mustPause = this.#answers.isBehind || this.#requests.isFull;
    if (mustPause === this.#webSocket.isPaused) return;
    if (mustPause) this.#webSocket.pause();
    else this.#webSocket.resume();
  }
}
