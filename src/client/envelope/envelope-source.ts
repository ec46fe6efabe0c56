// A short plaintext still gives a valid encrypted file, so nothing later can reveal the loss. A
// call therefore owns its source from the start (src/client/DESIGN.md, "Encrypted files").
import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { isAnyArrayBuffer } from 'node:util/types';
import { unlessAborted } from '../../core/tasks/abortable.js';
import { readBytes, usageError } from '../calls/arguments.js';
import { copyBytes } from '../calls/own-memory.js';

/** Bytes, or a stream or another iterable of them. Every byte of a view counts. */
export type ByteSource =
  | AsyncIterable<ArrayBufferView>
  | Iterable<ArrayBufferView>
  | ArrayBufferView;

/** One way to read each kind of source. */
interface Reader {
  next(): Promise<{ readonly done?: boolean; readonly value?: unknown }>;
  /** Must not wait for a pending read, which may never end. */
  close(): unknown;
  /** @throws KeyspanError KeyspanUsage if the source shows that data is missing */
  requireComplete?(bytes: number): void;
}

const ignore = (): void => undefined;

const alreadyUsed = (): Error =>
  usageError(
    'The source was used or has ended before this call, so data may be missing. Open the data ' +
      'again, and pass the stream on before you await anything.',
  );

const secondReader = (): Error =>
  usageError(
    'Other code reads the source too, so one of the two would miss data. To hash or count it, ' +
      'use one pipeline with a Transform: ' +
      'pipeline(source, transform, (data) => encryptStream(kms, data, options), output)',
  );

/** Iterators, and the iterables that may wrap them, do not show that they were read. */
const taken = new WeakSet<object>();

function take(source: object): void {
  if (taken.has(source)) throw alreadyUsed();
  taken.add(source);
}

export class OwnedSource {
  readonly #reader: Reader;
  readonly #first: ReturnType<Reader['next']>;
  #hasEnded = false;

  /**
   * Begins to read at once, because Node.js discards a child's output or a request's body that
   * nobody has begun to read.
   * @throws KeyspanError KeyspanUsage
   */
  constructor(source: unknown) {
    this.#reader = openReader(source);
    this.#first = this.#reader.next();
    this.#first.catch(ignore);
  }

  /** @param signal ends a pending read, which a released source may report as its regular end */
  async *read(signal: AbortSignal): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    for (let pending = this.#first; ; pending = this.#reader.next()) {
      const read = await unlessAborted(pending, signal);
      signal.throwIfAborted();
      if (read.done) break;
      const chunk = readBytes('Each chunk of the source', read.value);
      bytes += chunk.length;
      yield chunk;
    }
    this.#hasEnded = true;
    this.#reader.requireComplete?.(bytes);
  }

  /** Destroys the source, unless it has ended. A failure must not hide why the call has ended. */
  release(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    new Promise((resolve) => resolve(this.#reader.close())).catch(ignore);
  }
}

function openReader(source: unknown): Reader {
  const isBytes = ArrayBuffer.isView(source) || isAnyArrayBuffer(source);
  if (isBytes || typeof source === 'string') return readCopies([source]);
  if (Array.isArray(source)) return readCopies(source);
  const object = Object(source) as object;
  if (!(Symbol.asyncIterator in object || Symbol.iterator in object))
    throw usageError(
      'The source must be bytes, or a stream or iterable of them, as blob.stream() is.',
    );
  take(object);
  if (source instanceof Readable) return readNodeStream(source);
  if (Readable.isDisturbed(source as Readable)) throw alreadyUsed();
  if (source instanceof ReadableStream) return readWebStream(source);
  return readIterable(source as AsyncIterable<unknown>);
}

/** The caller may reuse or wipe its buffers as soon as the call has returned. */
const readCopies = (chunks: readonly unknown[]): Reader =>
  readIterable(chunks.map((chunk) => copyBytes(readBytes('The source', chunk))));

function readIterable(source: AsyncIterable<unknown> | Iterable<unknown>): Reader {
  const iterator =
    Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
  if ((iterator as object) !== source) take(iterator);
  return { next: async () => await iterator.next(), close: () => iterator.return?.() };
}

/** The lock stays, because a cancelled stream would look empty to a later reader. */
function readWebStream(stream: ReadableStream): Reader {
  if (stream.locked) throw secondReader();
  const reader = stream.getReader();
  return { next: () => reader.read(), close: () => reader.cancel() };
}

const READING_EVENTS: readonly (string | symbol)[] = ['data', 'readable'];

function readNodeStream(stream: Readable): Reader {
  if (stream.errored) throw stream.errored;
  if (stream.readableDidRead || stream.readableEnded || stream.destroyed) throw alreadyUsed();
  const hasListener = READING_EVENTS.some((event) => stream.listenerCount(event) > 0);
  if (hasListener || stream.readableFlowing) throw secondReader();

  // with a listener for `readable`, each read by anyone emits `data`, and nothing else does
  let emittedBytes = 0;
  stream.on('readable', ignore).on('error', ignore);
  stream.on('data', (chunk: Partial<ArrayBufferView>) => (emittedBytes += chunk.byteLength ?? 0));
  const iterator = stream.iterator();
  // the iterator's own listener comes with the first read, before any other code runs
  let first: ReturnType<Reader['next']> | undefined = iterator.next();
  stream.on('newListener', (event: string | symbol) => {
    if (READING_EVENTS.includes(event)) stream.destroy(secondReader());
  });
  return {
    next() {
      const read = first ?? iterator.next();
      first = undefined;
      return read;
    },
    close() {
      // as in `pipeline`, a request leaves its connection open, so that the server can respond
      if (isServerRequest(stream)) Reflect.set(stream, 'socket', null);
      stream.destroy();
    },
    requireComplete(bytes) {
      if (emittedBytes > bytes) throw secondReader();
      if ('rstCode' in stream && stream.rstCode)
        throw usageError('The source is an HTTP/2 stream that was reset, so data may be missing.');
      if (isServerRequest(stream) && Number(stream.headers['content-length']) > bytes)
        throw usageError("The request's body is incomplete. Read it before you end the response.");
    },
  };
}

const isServerRequest = (stream: Readable): stream is IncomingMessage =>
  'httpVersion' in stream && 'method' in stream && typeof stream.method === 'string';
