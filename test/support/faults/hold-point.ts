import { onTestFinished, vi } from 'vitest';

/** A point at which an operation waits until the test releases it, or until the test ends. */
export class HoldPoint {
  /** resolves when the first operation has arrived */
  readonly reached: Promise<void>;
  readonly #released: Promise<void>;
  #arrive = (): void => undefined;
  #release = (): void => undefined;

  constructor() {
    this.reached = new Promise((resolve) => (this.#arrive = resolve));
    this.#released = new Promise((resolve) => (this.#release = resolve));
    onTestFinished(() => this.release());
  }

  wait(): Promise<void> {
    this.#arrive();
    return this.#released;
  }

  release(): void {
    this.#release();
  }
}

type AsyncMethod = (...args: unknown[]) => Promise<unknown>;

/** Holds the next call of an asynchronous method, before it runs. */
export function holdNextCall<T extends object>(target: T, name: keyof T): HoldPoint {
  const point = new HoldPoint();
  const spy = vi.spyOn(target as Record<string, AsyncMethod>, name as string);
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: Record<keyof T, AsyncMethod>, ...args) {
    spy.mockRestore();
    await point.wait();
    return await this[name](...args);
  });
  return point;
}
