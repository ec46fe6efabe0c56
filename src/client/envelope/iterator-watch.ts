import { isGeneratorObject } from 'node:util/types';
import type { ByteSource } from './envelope-source.js';
import {
  alreadyUsed,
  interceptCalls,
  observeCalls,
  takenElsewhere,
  type SourceWatch,
} from './source-watch.js';

/** Notices when other code calls the methods of an iterator, such as a generator. */
export class IteratorWatch implements SourceWatch {
  readonly #iterator: object;
  readonly #isObservable: boolean;
  #expectsOwnRead = false;
  #wasReadElsewhere = false;
  #wasClosed = false;
  #failsOnceClosed = false;

  constructor(iterator: object) {
    this.#iterator = iterator;
    this.#isObservable = interceptCalls(iterator, 'next', (proceed) => this.#next(proceed));
    observeCalls(iterator, 'return', () => (this.#wasClosed = true));
    observeCalls(iterator, 'throw', () => (this.#wasClosed = true));
  }

  async *verify(chunks: ByteSource): ByteSource {
    // a queue still delivers its items after it was closed, but a generator does not
    let mayBeDiscarded = this.#wasClosed;
    this.#requireNoOtherReader();
    this.#expectsOwnRead = true;
    for await (const chunk of chunks) {
      this.#expectsOwnRead = false;
      mayBeDiscarded = false;
      try {
        this.#requireNoOtherReader();
        yield chunk;
      } finally {
        // leaving the loop closes the iterator
        if (this.#wasReadElsewhere) this.failLaterReaders();
      }
      this.#expectsOwnRead = true;
    }
    this.#requireNoOtherReader();
    if (mayBeDiscarded) throw takenElsewhere();
  }

  mayHaveOtherReader(): boolean {
    return this.#wasReadElsewhere || !this.#isObservable;
  }

  failLaterReaders(): void {
    this.#failsOnceClosed = true;
  }

  #next(proceed: () => unknown): unknown {
    if (this.#wasClosed && this.#failsOnceClosed) {
      if (Symbol.asyncIterator in this.#iterator) return Promise.reject(alreadyUsed());
      throw alreadyUsed();
    }
    if (!this.#expectsOwnRead) this.#wasReadElsewhere = true;
    // any other iterator may call its own `next` again to answer one read
    if (isGeneratorObject(this.#iterator)) this.#expectsOwnRead = false;
    return proceed();
  }

  #requireNoOtherReader(): void {
    if (this.#wasReadElsewhere) throw takenElsewhere();
  }
}
