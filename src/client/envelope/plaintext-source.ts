// A short plaintext still gives a valid encrypted file, so nothing later can reveal the loss. This
// module therefore tracks each source across calls (src/client/DESIGN.md, "Encrypted files").
import { isNodeStream, OwnedSource, type ByteSource } from './envelope-source.js';
import { keepDescriptorsFree } from './held-files.js';
import { IteratorWatch } from './iterator-watch.js';
import { NodeStreamWatch } from './node-stream-watch.js';
import { RetryHold } from './retry-hold.js';
import { alreadyUsed, type SourceWatch } from './source-watch.js';
import { WebStreamWatch } from './web-stream-watch.js';

/** `abandoned` also covers a source that a call is still reading. */
type Progress = 'unread' | 'abandoned' | 'finished';

const sources = new WeakMap<ByteSource, PlaintextSource>();

/** The source of `encryptStream`, shared by all calls that are given it. */
export class PlaintextSource implements ByteSource {
  readonly #source: ByteSource;
  readonly #owned: OwnedSource;
  /** only for a source that can be read once, and until it has been read to its end */
  #watch: SourceWatch | undefined;
  readonly #isSingleUse: boolean;
  #progress: Progress = 'unread';
  #hasGivenData = false;
  /** the calls that have taken the source, and whose output has not ended */
  #calls = 0;
  #hold: RetryHold | undefined;
  /** the last iterator that an iterable has returned, unless it was read to its end */
  #unfinishedIterator: AsyncIterator<Uint8Array> | undefined;

  private constructor(source: ByteSource) {
    this.#source = source;
    this.#watch = watchSingleUse(source);
    this.#isSingleUse = this.#watch !== undefined;
    const isIterable = !this.#isSingleUse && Symbol.asyncIterator in Object(source);
    const watched = { [Symbol.asyncIterator]: () => this.#openIterable() };
    this.#owned = new OwnedSource(isIterable ? watched : source);
  }

  /** The call must end with `release` or `holdForRetry`. */
  static take(source: ByteSource): PlaintextSource {
    const taken = sources.get(source) ?? new PlaintextSource(source);
    if (typeof source === 'object' && source !== null) sources.set(source, taken);
    taken.#hold?.cancel();
    taken.#calls += 1;
    return taken;
  }

  /** @throws KeyspanError (KeyspanUsage) if an earlier call has read or closed the source */
  requireUnused(): void {
    if (this.#progress === 'abandoned' && this.#isSingleUse) throw alreadyUsed();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    this.requireUnused();
    // an iterable may only wrap a stream, and then has nothing left for a second call
    const mayBeExhausted = this.#progress === 'abandoned' || this.#isSingleUse;
    const expectsData = this.#hasGivenData && mayBeExhausted;
    let isEmpty = true;
    this.#progress = 'abandoned';
    for await (const chunk of this.#watch?.verify(this.#owned) ?? this.#owned) {
      isEmpty = false;
      this.#hasGivenData = true;
      yield chunk;
    }
    if (isEmpty && expectsData) throw alreadyUsed();
    this.#progress = 'finished';
    this.#watch = undefined;
    this.#unfinishedIterator = undefined;
  }

  /** Ends a call, and releases the source unless another call has it too. */
  async release(): Promise<void> {
    this.#calls -= 1;
    if (this.#calls > 0) return;
    if (!this.#owned.hasStarted && this.#watch?.mayHaveOtherReader()) {
      this.#watch.failLaterReaders();
    }
    await this.#releaseIfUnread();
  }

  /** Ends a call that has read nothing, and leaves the source open for a while. */
  async holdForRetry(): Promise<void> {
    this.#calls -= 1;
    if (this.#calls > 0 || this.#progress !== 'unread') return;
    this.#hold = new RetryHold(this.#source, () => {
      // the caller may have given up on encryption, and be reading the source itself
      if (this.#watch?.mayHaveOtherReader()) return;
      this.#watch?.failLaterReaders();
      void this.#releaseIfUnread();
    });
    await keepDescriptorsFree(this.#source);
  }

  /** An iterable that returns the same iterator again does not start afresh. */
  #openIterable(): AsyncIterator<Uint8Array> {
    const iterator = this.#source[Symbol.asyncIterator]();
    if (iterator === this.#unfinishedIterator) throw alreadyUsed();
    this.#unfinishedIterator = iterator;
    return iterator;
  }

  async #releaseIfUnread(): Promise<void> {
    if (this.#progress === 'unread') this.#progress = 'abandoned';
    await this.#owned.release();
  }
}

/** Streams and iterators, such as generators, cannot start again from their first byte. */
function watchSingleUse(source: ByteSource): SourceWatch | undefined {
  if (isNodeStream(source)) return new NodeStreamWatch(source);
  const methods = source as Partial<Record<'getReader' | 'next', unknown>> | undefined;
  if (typeof methods?.getReader === 'function') return new WebStreamWatch(source as ReadableStream);
  return typeof methods?.next === 'function' ? new IteratorWatch(source) : undefined;
}
