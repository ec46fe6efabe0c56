import { onTestFinished } from 'vitest';

/** A point at which work waits, so that a test can change something while it is under way. */
export class HeldCall {
  /** resolves when the work has come to this point */
  readonly reached: Promise<void>;
  readonly #released: Promise<void>;
  #reach = (): void => undefined;
  #release = (): void => undefined;

  constructor() {
    this.reached = new Promise((resolve) => (this.#reach = resolve));
    this.#released = new Promise((resolve) => (this.#release = resolve));
    onTestFinished(() => this.release());
  }

  /** The work calls this. */
  wait(): Promise<void> {
    this.#reach();
    return this.#released;
  }

  release(): void {
    this.#release();
  }
}
