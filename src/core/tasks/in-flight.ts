const SLOTS_MAX = 65_536;

/**
 * Tracks items in flight by ever-increasing numbers. It avoids a Map, which would keep garbage
 * alive at tens of thousands of insertions and deletions per second: V8 links each table that a Map
 * outgrows to the next one, so one old table retains all later ones until the next full garbage
 * collection.
 */
export class InFlight<T> {
  readonly #items: (T | undefined)[] = [];
  /** the number of the item in each slot */
  readonly #numbers: number[] = [];
  readonly #free: number[] = [];
  #sequence = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** The number of the next item. */
  get next(): number {
    const slot = this.#free[this.#free.length - 1] ?? this.#items.length;
    // exact up to 2^53, which is enough for more than 10^11 items
    return (this.#sequence + 1) * SLOTS_MAX + slot;
  }

  /** @returns the number of the item */
  add(item: T): number {
    const number = this.next;
    const slot = number % SLOTS_MAX;
    if (this.#free.length > 0) this.#free.pop();
    this.#items[slot] = item;
    this.#numbers[slot] = number;
    this.#sequence += 1;
    this.#size += 1;
    return number;
  }

  get(number: number): T | undefined {
    const slot = number % SLOTS_MAX;
    return this.#numbers[slot] === number ? this.#items[slot] : undefined;
  }

  /** @returns the item, if it was still in flight */
  remove(number: number): T | undefined {
    const item = this.get(number);
    if (item === undefined) return undefined;
    const slot = number % SLOTS_MAX;
    this.#items[slot] = undefined;
    this.#free.push(slot);
    this.#size -= 1;
    return item;
  }

  /** All items with their numbers, oldest first. */
  entries(): [number, T][] {
    const found: [number, T][] = [];
    for (const [slot, item] of this.#items.entries()) {
      if (item !== undefined) found.push([this.#numbers[slot] as number, item]);
    }
    return found.sort(([a], [b]) => a - b);
  }
}
