import type { Writable } from 'node:stream';
import { countUnsent, forgetUnsent, type AnswerHolder } from './unsent-answers.js';

/** A stream is given no further messages while it holds this much. */
export const OUTBOX_PIECE_BYTES = 512 << 10;

export interface OutboxOptions<Message> {
  readonly stream: Writable;
  /** writes a message to `stream` */
  readonly write: (message: Message) => void;
  /** with more unsent bytes than this, and a full stream, the client is behind */
  readonly backlogMaxBytes: number;
  /** called each time that the client has read a part of its backlog */
  readonly onProgress: () => void;
  /** closes the connection at once */
  readonly end: () => void;
}

/**
 * The answers that one connection has yet to send. It passes them to its stream in pieces, because
 * a stream reports no progress until it has written all that it holds. A client that reads slowly
 * would otherwise look like one that never reads.
 */
export class Outbox<Message extends { readonly length: number }> implements AnswerHolder {
  readonly #options: OutboxOptions<Message>;
  #queued: Message[] = [];
  #queuedBytes = 0;
  #isBehind = false;

  constructor(options: OutboxOptions<Message>) {
    this.#options = options;
    options.stream.on('drain', () => this.#continue());
    options.stream.once('close', () => this.#drop());
  }

  get unsentBytes(): number {
    return this.#queuedBytes + this.#options.stream.writableLength;
  }

  /** true from the moment at which the client falls behind until it has caught up */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  send(message: Message): void {
    const { stream, write, backlogMaxBytes } = this.#options;
    if (stream.destroyed) return;
    if (this.#queued.length === 0 && this.#hasRoom()) write(message);
    else {
      this.#queued.push(message);
      this.#queuedBytes += message.length;
    }
    if (!stream.writableNeedDrain) return;
    if (this.unsentBytes > backlogMaxBytes) this.#isBehind = true;
    countUnsent(this);
  }

  /** Passes everything to the stream, before the owner writes its last words there. */
  flush(): void {
    this.#writeWhile(() => true);
  }

  end(): void {
    this.#drop();
    this.#options.end();
  }

  #hasRoom(): boolean {
    return this.#options.stream.writableLength < OUTBOX_PIECE_BYTES;
  }

  #writeWhile(hasRoom: () => boolean): void {
    let count = 0;
    for (const message of this.#queued) {
      if (!hasRoom()) break;
      count += 1;
      this.#queuedBytes -= message.length;
      this.#options.write(message);
    }
    this.#queued.splice(0, count);
  }

  #continue(): void {
    this.#writeWhile(() => this.#hasRoom());
    if (!this.#options.stream.writableNeedDrain) this.#isBehind = false;
    this.#options.onProgress();
  }

  #drop(): void {
    this.#queued = [];
    this.#queuedBytes = 0;
    forgetUnsent(this);
  }
}
