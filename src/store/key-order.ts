import { LIMITS } from '../core/limits.js';
import { SortedList } from '../core/text/sorted-list.js';
import type { RangeOptions } from './store.js';

/**
 * Moves surrogates after all other code units, which is the only way in which UTF-16 order differs
 * from UTF-8 order.
 */
function rank(unit: number): number {
  if (unit >= 0xe000) return unit - 0x800;
  return unit >= 0xd800 ? unit + 0x2000 : unit;
}

/** Compares keys by their UTF-8 bytes, without encoding them. */
export function compareKeys(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i += 1) {
    const left = a.charCodeAt(i);
    const right = b.charCodeAt(i);
    if (left !== right) return rank(left) - rank(right);
  }
  return a.length - b.length;
}

/** The maximum number of entries in a page of a range. */
export function pageSize(options: RangeOptions): number {
  return Math.max(0, Math.min(options.limit ?? LIMITS.store_range_max, LIMITS.store_range_max));
}

/** Keys in byte order. */
export class SortedKeys extends SortedList<string> {
  constructor() {
    super([], (key) => key, compareKeys);
  }

  /** At most `limit` keys that begin with `prefix` and sort after `after`. */
  select(prefix: string, options: { after?: string | undefined; limit: number }): string[] {
    const { after, limit } = options;
    const hasPrefix = (key: string): boolean => key.startsWith(prefix);
    if (after !== undefined && compareKeys(after, prefix) >= 0)
      return this.takeWhile(after, limit, hasPrefix);
    const exact = limit > 0 && this.has(prefix) ? [prefix] : [];
    return [...exact, ...this.takeWhile(prefix, limit - exact.length, hasPrefix)];
  }
}
