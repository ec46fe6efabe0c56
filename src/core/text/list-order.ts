// How the console's lists are sorted and filtered, whether the browser or the daemon does it.
import { printableName } from './printable-text.js';

export type Sortable = string | number | undefined;

let collator: Intl.Collator | undefined;

/** Texts are in natural order: `key-2` comes before `key-10`. */
function compare(a: string | number, b: string | number): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  collator ??= new Intl.Collator('en', { numeric: true });
  return collator.compare(String(a), String(b));
}

/**
 * Rows without a value come last in both directions, and equal rows keep their order.
 * @param count returns only the first rows, which saves sorting the others
 */
export function sortRows<Row>(
  rows: readonly Row[],
  read: (row: Row) => Sortable,
  isDescending: boolean,
  count = Infinity,
): Row[] {
  type Entry = { readonly row: Row; readonly value: string | number };
  const order = ({ value: a }: Entry, { value: b }: Entry): number => {
    if (a === '' || b === '') return Number(a === '') - Number(b === '');
    return isDescending ? compare(b, a) : compare(a, b);
  };
  let kept: Entry[] = [];
  let last: Entry | undefined;
  for (const row of rows) {
    const entry = { row, value: read(row) ?? '' };
    if (last && order(entry, last) >= 0) continue;
    if (kept.push(entry) < 2 * count) continue;
    kept = kept.sort(order).slice(0, count);
    last = kept.at(-1);
  }
  return kept
    .sort(order)
    .slice(0, count)
    .map(({ row }) => row);
}

/** Lets a filter with a backslash find the escapes that a list shows for hidden characters. */
export const toSearchable = (text: string, filter: string): string =>
  (filter.includes('\\')
    ? [text, ...text.split('\n').map(printableName)].join('\n')
    : text
  ).toLowerCase();

/** Returns a test of whether a text contains all words of the filter, in any case. */
export function matchWords(filter: string): (text: string) => boolean {
  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  return (text) => {
    const lower = toSearchable(text, filter);
    return words.every((word) => lower.includes(word));
  };
}
