import type { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { KeyspanError } from '../../core/errors.js';
import type { ByteSource } from './envelope-source.js';
import { alreadyUsed, observeCalls, takenElsewhere, type SourceWatch } from './source-watch.js';

/** Counts the bytes that leave a Node.js stream. Every way of reading emits them as `data`. */
export class NodeStreamWatch implements SourceWatch {
  readonly #stream: Readable;
  /** bytes that have left the stream, and were neither encrypted nor put back */
  #missingBytes = 0;

  constructor(stream: Readable) {
    this.#stream = stream;
    // a `data` listener would start the flow
    observeCalls(stream, 'emit', (event, chunk) => {
      if (event === 'data') this.#missingBytes += countBytes(chunk);
    });
    observeCalls(stream, 'unshift', (chunk, encoding) => this.#accountFor(chunk, encoding));
    if (stream instanceof Socket) keepFromDraining(stream);
  }

  async *verify(chunks: ByteSource): ByteSource {
    if (isDiscardedBody(this.#stream)) throw bodyDiscarded();
    this.#requireNothingMissing();
    const mayReadAhead =
      this.#stream[Symbol.asyncIterator] !== Readable.prototype[Symbol.asyncIterator];
    for await (const chunk of chunks) {
      this.#accountFor(chunk);
      if (!mayReadAhead) this.#requireNothingMissing();
      yield chunk;
    }
    this.#requireNothingMissing();
  }

  mayHaveOtherReader(): boolean {
    const listeners = this.#stream.listenerCount('data') + this.#stream.listenerCount('readable');
    return listeners > 0 || this.#missingBytes > 0;
  }

  /** `pipeline` and `for await` notice a destroyed stream, but `pipe` would wait forever. */
  failLaterReaders(): void {
    const stream = this.#stream;
    stream.on('newListener', (event) => {
      if (stream.destroyed && (event === 'data' || event === 'readable')) {
        setImmediate(() => stream.emit('error', alreadyUsed()));
      }
    });
  }

  /** Bytes that were taken before the call and put back later must not hide a loss. */
  #accountFor(chunk: unknown, encoding?: unknown): void {
    this.#missingBytes = Math.max(0, this.#missingBytes - countBytes(chunk, encoding));
  }

  #requireNothingMissing(): void {
    if (this.#missingBytes > 0) throw takenElsewhere();
  }
}

function countBytes(chunk: unknown, encoding?: unknown): number {
  if (typeof chunk === 'string') return Buffer.byteLength(chunk, encoding as BufferEncoding);
  return ArrayBuffer.isView(chunk) ? chunk.byteLength : 0;
}

/** When a child process exits, Node.js discards the output that nobody has begun to read. */
function keepFromDraining(socket: Socket): void {
  socket.on('resume', () => {
    if (socket.listenerCount('data') === 0) socket.pause();
  });
}

/** After its response, an HTTP server drops an unread body without emitting it. */
function isDiscardedBody(stream: Readable): boolean {
  if (Reflect.get(stream, '_dumped') !== true) return false;
  const { headers } = stream as IncomingMessage;
  return Number(headers['content-length']) > 0 || 'transfer-encoding' in headers;
}

const bodyDiscarded = (): KeyspanError =>
  new KeyspanError(
    'KeyspanUsage',
    "the HTTP server has discarded the request's body; encrypt it before you end the response",
  );
