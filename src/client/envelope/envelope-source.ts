import type { Readable } from 'node:stream';

export type ByteSource = AsyncIterable<Uint8Array>;

/** If it starts to read its source, it must also close it. */
type Transform = (source: ByteSource) => ByteSource;

/**
 * Transforms a source, and owns it from this call on: the output reports the source's errors, and
 * releases the source however it ends. Nothing is read until the output is.
 */
export function transformSource(
  source: ByteSource,
  transform: Transform,
): AsyncGenerator<Uint8Array> {
  const output = runTransform(new OwnedSource(source), transform);
  // a generator that is closed before it has started would skip its `finally`
  void output.next();
  return output;
}

/** The first chunk is a placeholder, which the caller discards. */
async function* runTransform(
  source: OwnedSource,
  transform: Transform,
): AsyncGenerator<Uint8Array> {
  try {
    yield new Uint8Array();
    yield* transform(source);
  } finally {
    // a failure to release must not hide why the output has ended
    await source.releaseIfUnread().catch(() => undefined);
  }
}

/**
 * Looks after a source until its first read. Only from then on does the iterator of a Node.js
 * stream handle errors and destroy the stream.
 */
class OwnedSource implements ByteSource {
  readonly #source: ByteSource;
  #error: Error | undefined;
  #hasStarted = false;

  constructor(source: ByteSource) {
    this.#source = source;
    // the listener stays, because a file can still fail to open after it was released
    if (isNodeStream(source)) source.on('error', (error) => (this.#error ??= error));
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    if (this.#error) throw this.#error;
    this.#hasStarted = true;
    yield* this.#source;
  }

  async releaseIfUnread(): Promise<void> {
    if (this.#hasStarted) return;
    const source = this.#source;
    if (!isNodeStream(source)) await source[Symbol.asyncIterator]().return?.();
    else if (!isServerRequest(source)) source.destroy();
  }
}

/** `instanceof` would miss the streams of packages such as readable-stream. */
function isNodeStream(source: ByteSource): source is Readable {
  const stream = source as Partial<Readable> | undefined;
  return typeof stream?.on === 'function' && typeof stream.destroy === 'function';
}

/**
 * Destroying a request would close the connection before its handler can respond. The HTTP server
 * discards an unread body by itself.
 */
const isServerRequest = (stream: Readable): boolean =>
  'httpVersion' in stream && 'method' in stream && typeof stream.method === 'string';
