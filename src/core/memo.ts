/** A map that holds at most `max` entries. To make room, it evicts the oldest one. */
export class BoundedMap<T> extends Map<string, T> {
  readonly #max: number;

  constructor(max: number) {
    super();
    this.#max = max;
  }

  override set(key: string, value: T): this {
    super.set(key, value);
    if (this.size > this.#max) this.delete(this.keys().next().value as string);
    return this;
  }

  // the inherited methods would not call `set`, and so ignore the bound
  override getOrInsert(key: string, value: T): T {
    return this.getOrInsertComputed(key, () => value);
  }

  override getOrInsertComputed(key: string, create: (key: string) => T): T {
    let value = this.get(key);
    if (value === undefined) this.set(key, (value = create(key)));
    return value;
  }
}

/** Caches the results of a function of one string, for at most `max` strings. */
export class Memo<T> {
  readonly get: (text: string) => T;

  constructor(compute: (text: string) => T, max: number) {
    const known = new BoundedMap<T>(max);
    this.get = (text) => known.getOrInsertComputed(text, compute);
  }
}

/** Computes a value when it is first needed. */
export function once<T extends object>(compute: () => T): () => T {
  let value: T | undefined;
  return () => (value ??= compute());
}
