/**
 * Whether a store's disk has refused to undo a change. The store then fails every write, and every
 * read that is not in memory. A disk that only refuses new changes does not count.
 */
export class DiskHealth {
  readonly #listeners = new Set<() => void>();
  #isStuck = false;

  get isStuck(): boolean {
    return this.#isStuck;
  }

  set isStuck(isStuck: boolean) {
    if (isStuck === this.#isStuck) return;
    this.#isStuck = isStuck;
    for (const listener of this.#listeners) listener();
  }

  onChange(listener: () => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }
}
