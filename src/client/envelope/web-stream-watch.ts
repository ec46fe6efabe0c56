import { Readable } from 'node:stream';
import type { ByteSource } from './envelope-source.js';
import { observeCalls, takenElsewhere, type SourceWatch } from './source-watch.js';

const CONSUMING_METHODS = [
  'cancel',
  'getReader',
  'pipeThrough',
  'pipeTo',
  'values',
  Symbol.asyncIterator,
];

/** Watches a web stream until Keyspan's first read. From then on, its lock keeps others out. */
export class WebStreamWatch implements SourceWatch {
  readonly #stream: ReadableStream;
  /** the caller may have read a prefix on purpose, before the first call */
  readonly #wasReadBefore: boolean;
  #wasAccessed = false;

  constructor(stream: ReadableStream) {
    this.#stream = stream;
    this.#wasReadBefore = wasRead(stream);
    if (!this.#wasReadBefore) return;
    for (const name of CONSUMING_METHODS) {
      observeCalls(stream, name, () => (this.#wasAccessed = true));
    }
  }

  verify(chunks: ByteSource): ByteSource {
    if (this.#wasReadSinceCall()) throw takenElsewhere();
    return chunks;
  }

  mayHaveOtherReader(): boolean {
    return this.#stream.locked || this.#wasReadSinceCall();
  }

  /** A cancelled stream looks empty to a new reader, so this cancels it and keeps the lock. */
  failLaterReaders(): void {
    if (this.#stream.locked) return;
    const reader = this.#stream.getReader();
    reader.cancel().catch(() => undefined);
  }

  #wasReadSinceCall(): boolean {
    return this.#wasReadBefore ? this.#wasAccessed : wasRead(this.#stream);
  }
}

/** `isDisturbed` accepts web streams too, although its declared type does not. */
const wasRead = (stream: object): boolean => Readable.isDisturbed(stream as Readable);
