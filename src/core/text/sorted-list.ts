type Comparison = (a: string, b: string) => number;

const compareCodeUnits: Comparison = (a, b) => (a < b ? -1 : Number(a > b));

/** Finds by bisection the first item that passes a test which all later items pass too. */
export function findFirstAfter<T>(items: readonly T[], isAfter: (item: T) => boolean): number {
  let low = 0;
  let high = items.length;
  if (high === 0 || !isAfter(items[high - 1] as T)) return high;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isAfter(items[middle] as T)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** A list that stays sorted as it changes, so that reading a page never needs a new sort. */
export class SortedList<T> {
  readonly #items: T[];
  readonly #getPosition: (item: T) => string;
  readonly #compare: Comparison;

  /** @param getPosition returns what to sort by, which must be unique */
  constructor(items: readonly T[], getPosition: (item: T) => string, compare = compareCodeUnits) {
    this.#getPosition = getPosition;
    this.#compare = compare;
    this.#items = items
      .map((item) => ({ item, position: getPosition(item) }))
      .sort((a, b) => compare(a.position, b.position))
      .map(({ item }) => item);
  }

  /** Adds an item, or replaces the one at its position. Appending the last item is cheap. */
  add(item: T): void {
    const { end, isPresent } = this.#locate(item);
    if (isPresent) this.#items[end - 1] = item;
    else this.#items.splice(end, 0, item);
  }

  delete(item: T): void {
    const { end, isPresent } = this.#locate(item);
    if (isPresent) this.#items.splice(end - 1, 1);
  }

  /** The first `limit` items after a position that pass the test. */
  after(position: string, limit: number, test: (item: T) => boolean = () => true): T[] {
    const items = this.#items;
    const found: T[] = [];
    for (let at = this.#firstAfter(position); at < items.length && found.length < limit; at += 1) {
      const item = items[at] as T;
      if (test(item)) found.push(item);
    }
    return found;
  }

  /** The items after one position, up to and including another. */
  between(start: string, end: string): T[] {
    return this.#items.slice(this.#firstAfter(start), this.#firstAfter(end));
  }

  has(item: T): boolean {
    return this.#locate(item).isPresent;
  }

  /** The first `limit` items after a position, up to the first one that fails the test. */
  takeWhile(position: string, limit: number, test: (item: T) => boolean): T[] {
    const found: T[] = [];
    for (let at = this.#firstAfter(position); found.length < limit; at += 1) {
      const item = this.#items[at];
      if (item === undefined || !test(item)) break;
      found.push(item);
    }
    return found;
  }

  #locate(item: T): { end: number; isPresent: boolean } {
    const position = this.#getPosition(item);
    const end = this.#firstAfter(position);
    return { end, isPresent: end > 0 && this.#getPosition(this.#items[end - 1] as T) === position };
  }

  #firstAfter(position: string): number {
    const isAfter = (item: T): boolean => this.#compare(this.#getPosition(item), position) > 0;
    return findFirstAfter(this.#items, isAfter);
  }
}
