/**
 * Caches values computed from strings. The cache is cleared when it reaches `max` entries. Errors
 * thrown by `make` are not cached.
 */
export class Memo<T extends object> {
  readonly #make: (text: string) => T;
  readonly #max: number;
  readonly #known = new Map<string, T>();

  constructor(make: (text: string) => T, max: number) {
    this.#make = make;
    this.#max = max;
  }

  get(text: string): T {
    const known = this.#known.get(text);
    if (known) return known;
    const made = this.#make(text);
    if (this.#known.size >= this.#max) this.#known.clear();
    this.#known.set(text, made);
    return made;
  }
}
