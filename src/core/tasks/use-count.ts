import { assert } from '../assert.js';

/**
 * Counts the requests that use a resource, such as a client or a login, so that it is closed only
 * after the last one. Each request has a deadline, which bounds how long that takes.
 */
export class UseCount {
  readonly #close: () => void;
  #users = 0;
  #isRetired = false;

  constructor(close: () => void) {
    this.#close = close;
  }

  /**
   * Keeps the resource open until the result is disposed of. Call it without an `await` after
   * looking the resource up.
   */
  hold(): Disposable {
    assert(!this.#isUnused(), 'a resource is held before it is closed');
    this.#users += 1;
    const release = (): void => {
      this.#users -= 1;
      if (this.#isUnused()) this.#close();
    };
    return { [Symbol.dispose]: release };
  }

  /** Closes the resource as soon as nobody holds it. New requests must no longer find it. */
  retire(): void {
    this.#isRetired = true;
    if (this.#isUnused()) this.#close();
  }

  #isUnused(): boolean {
    return this.#isRetired && this.#users === 0;
  }
}
