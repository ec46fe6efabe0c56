import { Readable } from 'node:stream';
import { OwnedSource, type ByteSource } from './envelope-source.js';

type Chunk = Uint8Array<ArrayBuffer>;

/** An encryption or a decryption whose arguments have been checked. */
interface Conversion {
  /** the caller's signal */
  readonly signal: AbortSignal | undefined;
  /** @param ended aborts if the output ends early, and must interrupt each wait */
  run(source: AsyncIterable<Uint8Array>, ended: AbortSignal): AsyncGenerator<Chunk>;
}

/** Takes a source, and releases it however the output ends, even if `prepare` throws. */
export function convertStream(
  source: ByteSource,
  prepare: () => Conversion,
): AsyncGenerator<Chunk> {
  const owned = new OwnedSource(source);
  try {
    return new Output(owned, prepare());
  } catch (error) {
    owned.release();
    throw error;
  }
}

const ignore = (): void => undefined;

const closedEarly = (): Error =>
  new DOMException('The output was closed before its end.', 'AbortError');

/**
 * A generator function would not do, because its `return` waits for a pending `next`. It is also a
 * stream, because `pipeline` tells only a stream that it has given up. A read that is cut short
 * always fails, so that no reader takes a part of the output for the whole.
 */
class Output extends Readable implements AsyncGenerator<Chunk> {
  readonly #source: OwnedSource;
  readonly #signal: AbortSignal | undefined;
  readonly #ended = new AbortController();
  readonly #chunks: AsyncGenerator<Chunk>;
  /** the consumer has stopped before any abort, so further reads report the end */
  #isClosed = false;

  constructor(source: OwnedSource, conversion: Conversion) {
    super({ objectMode: true, highWaterMark: 1 });
    this.#source = source;
    this.#signal = conversion.signal;
    this.#chunks = conversion.run(source.read(this.#ended.signal), this.#ended.signal);
    if (this.#signal?.aborted) this.#abort();
    else this.#signal?.addEventListener('abort', this.#abort);
  }

  async next(): Promise<IteratorResult<Chunk>> {
    if (this.#isClosed) return { done: true, value: undefined };
    try {
      const result = await this.#chunks.next();
      this.#ended.signal.throwIfAborted();
      if (result.done) this.#release();
      return result;
    } catch (error) {
      this.#release();
      this.#ended.signal.throwIfAborted();
      throw error;
    }
  }

  async return(value?: unknown): Promise<IteratorResult<Chunk>> {
    await this.#close();
    return { done: true, value: await value };
  }

  async throw(error: unknown): Promise<never> {
    await this.#close();
    throw error;
  }

  override [Symbol.asyncIterator](): this {
    return this;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.#close();
  }

  override _read(): void {
    this.next().then(
      ({ done, value }) => this.push(done ? null : value),
      (error: Error) => this.destroy(error),
    );
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // a later read fails, because the output has not ended
    void this.#stop(error ?? closedEarly());
    done(error);
  }

  #close(): Promise<unknown> {
    if (!this.#ended.signal.aborted) this.#isClosed = true;
    return this.#stop(closedEarly());
  }

  readonly #abort = (): void => void this.#stop(this.#signal?.reason);

  /** Resolves when the conversion has wiped its keys. */
  #stop(reason: unknown): Promise<unknown> {
    this.#ended.abort(reason);
    this.#release();
    return this.#chunks.return(undefined).catch(ignore);
  }

  #release(): void {
    this.#signal?.removeEventListener('abort', this.#abort);
    this.#source.release();
  }
}
