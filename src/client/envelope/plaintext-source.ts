// A short plaintext still gives a valid encrypted file, so nothing later can reveal the loss. This
// module therefore tracks each source across calls (src/client/DESIGN.md, "Encrypted files").
import { Socket } from 'node:net';
import { KeyspanError } from '../../core/errors.js';
import { isNodeStream, OwnedSource, type ByteSource } from './envelope-source.js';
import { RetryHold } from './retry-hold.js';

/** `abandoned` also covers a source that a call is still reading. */
type Progress = 'unread' | 'abandoned' | 'finished';

const sources = new WeakMap<ByteSource, PlaintextSource>();

/** The source of `encryptStream`, shared by all calls that are given it. */
export class PlaintextSource implements ByteSource {
  readonly #source: ByteSource;
  readonly #owned: OwnedSource;
  /** the caller may have read a prefix on purpose, before the first call */
  readonly #wasReadBefore: boolean;
  #progress: Progress = 'unread';
  #hasGivenData = false;
  /** the calls that have taken the source, and whose output has not ended */
  #calls = 0;
  #hold: RetryHold | undefined;
  /** the last iterator that an iterable has returned, unless it was read to its end */
  #unfinishedIterator: AsyncIterator<Uint8Array> | undefined;

  private constructor(source: ByteSource) {
    this.#source = source;
    const isIterable = !isSingleUse(source) && Symbol.asyncIterator in Object(source);
    const watched = { [Symbol.asyncIterator]: () => this.#openIterable() };
    this.#owned = new OwnedSource(isIterable ? watched : source);
    this.#wasReadBefore = wasRead(source);
    if (source instanceof Socket) keepFromDraining(source);
  }

  /** The call must end with `release` or `holdForRetry`. */
  static take(source: ByteSource): PlaintextSource {
    const taken = sources.get(source) ?? new PlaintextSource(source);
    if (typeof source === 'object' && source !== null) sources.set(source, taken);
    taken.#hold?.cancel();
    taken.#calls += 1;
    return taken;
  }

  /** @throws KeyspanError (KeyspanUsage) if some of the data is known to be gone */
  requireWhole(): void {
    if (this.#progress === 'abandoned' && isSingleUse(this.#source)) throw alreadyUsed();
    if (this.#progress === 'unread' && this.#isReadElsewhere() && isFlowing(this.#source)) {
      const message = 'the source was flowing before it could be read, so some of its data is lost';
      throw new KeyspanError('KeyspanUsage', message);
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    this.requireWhole();
    // an iterable may only wrap a stream, and then has nothing left for a second call
    const mayBeExhausted = this.#progress === 'abandoned' || isSingleUse(this.#source);
    const expectsData = this.#hasGivenData && mayBeExhausted;
    let isEmpty = true;
    this.#progress = 'abandoned';
    for await (const chunk of this.#owned) {
      isEmpty = false;
      this.#hasGivenData = true;
      yield chunk;
    }
    if (isEmpty && expectsData) throw alreadyUsed();
    this.#progress = 'finished';
    this.#unfinishedIterator = undefined;
  }

  /** Ends a call, and releases the source unless another call has it too. */
  async release(): Promise<void> {
    this.#calls -= 1;
    if (this.#calls === 0) await this.#releaseIfUnread();
  }

  /** Ends a call that has read nothing, and leaves the source open for a while. */
  holdForRetry(): void {
    this.#calls -= 1;
    if (this.#calls > 0 || this.#progress !== 'unread') return;
    this.#hold = new RetryHold(() => {
      // otherwise the caller has given up on encryption, and is reading the source itself
      if (!this.#isReadElsewhere()) void this.#releaseIfUnread();
    });
  }

  /** An iterable that returns the same iterator again does not start afresh. */
  #openIterable(): AsyncIterator<Uint8Array> {
    const iterator = this.#source[Symbol.asyncIterator]();
    if (iterator === this.#unfinishedIterator) throw alreadyUsed();
    this.#unfinishedIterator = iterator;
    return iterator;
  }

  #isReadElsewhere(): boolean {
    return !this.#wasReadBefore && wasRead(this.#source);
  }

  async #releaseIfUnread(): Promise<void> {
    if (this.#progress === 'unread') this.#progress = 'abandoned';
    await this.#owned.release();
  }
}

const alreadyUsed = (): KeyspanError =>
  new KeyspanError(
    'KeyspanUsage',
    'an earlier call of encryptStream has read or closed the source; open it again',
  );

/** Streams and iterators, such as generators, cannot start again from their first byte. */
function isSingleUse(source: ByteSource): boolean {
  const methods = source as Partial<Record<'getReader' | 'next', unknown>> | undefined;
  const isWebStream = typeof methods?.getReader === 'function';
  return isNodeStream(source) || isWebStream || typeof methods?.next === 'function';
}

const wasRead = (source: ByteSource): boolean => isNodeStream(source) && source.readableDidRead;

/** A flowing stream passes its data to its listeners, or discards it. */
const isFlowing = (source: ByteSource): boolean =>
  isNodeStream(source) && source.readableFlowing === true;

/** When a child process exits, Node.js discards the output that nobody has begun to read. */
function keepFromDraining(socket: Socket): void {
  socket.on('resume', () => {
    if (socket.listenerCount('data') === 0) socket.pause();
  });
}
