import type { Readable } from 'node:stream';

export type ByteSource = AsyncIterable<Uint8Array>;

/**
 * Returns a generator that calls `cleanUp` however it ends, even if it is closed before its first
 * read. Nothing is read from `output` until then.
 */
export function withCleanUp(
  output: ByteSource,
  cleanUp: () => Promise<void> | void,
): AsyncGenerator<Uint8Array> {
  async function* run(): AsyncGenerator<Uint8Array> {
    try {
      // a placeholder, which is discarded below
      yield new Uint8Array();
      yield* output;
    } finally {
      await cleanUp();
    }
  }
  const generator = run();
  // a generator that is closed before it has started would skip its `finally`
  void generator.next();
  return generator;
}

/**
 * Looks after a source until its first read. Only from then on does the iterator of a Node.js
 * stream handle errors and destroy the stream.
 */
export class OwnedSource implements ByteSource {
  readonly #source: ByteSource;
  #error: Error | undefined;
  #hasStarted = false;

  constructor(source: ByteSource) {
    this.#source = source;
    // the listener stays, because a file can still fail to open after it was released
    if (isNodeStream(source)) source.on('error', (error) => (this.#error ??= error));
  }

  get hasStarted(): boolean {
    return this.#hasStarted;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    if (this.#error) throw this.#error;
    this.#hasStarted = true;
    yield* this.#source;
  }

  /** Closes the source, unless reading has started: its reader closes it then. Never fails. */
  async release(): Promise<void> {
    if (this.#hasStarted) return;
    const source = this.#source;
    try {
      if (!isNodeStream(source)) await source[Symbol.asyncIterator]().return?.();
      else if (!isServerRequest(source)) source.destroy();
    } catch {
      // a failure to release must not hide why the output has ended
    }
  }
}

/** `instanceof` would miss the streams of packages such as readable-stream. */
export function isNodeStream(source: ByteSource): source is Readable {
  const stream = source as Partial<Readable> | undefined;
  return typeof stream?.on === 'function' && typeof stream.destroy === 'function';
}

/**
 * Destroying a request would close the connection before its handler can respond. The HTTP server
 * discards an unread body by itself.
 */
const isServerRequest = (stream: Readable): boolean =>
  'httpVersion' in stream && 'method' in stream && typeof stream.method === 'string';
