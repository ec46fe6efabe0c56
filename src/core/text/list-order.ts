// How the console's lists are sorted and filtered, whether the browser or the daemon does it.

export type Sortable = string | number | undefined;

let collator: Intl.Collator | undefined;

/** Texts are in natural order: `key-2` comes before `key-10`. */
function compare(a: string | number, b: string | number): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  collator ??= new Intl.Collator('en', { numeric: true });
  return collator.compare(String(a), String(b));
}

/** Rows without a value come last in both directions, and equal rows keep their order. */
export function sortRows<Row>(
  rows: readonly Row[],
  read: (row: Row) => Sortable,
  isDescending: boolean,
): Row[] {
  const valued = rows.map((row) => ({ row, value: read(row) ?? '' }));
  valued.sort(({ value: a }, { value: b }) => {
    if (a === '' || b === '') return Number(a === '') - Number(b === '');
    return isDescending ? compare(b, a) : compare(a, b);
  });
  return valued.map(({ row }) => row);
}

/** Returns a test of whether a text contains all words of the filter, in any case. */
export function matchWords(filter: string): (text: string) => boolean {
  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  return (text) => {
    const lower = text.toLowerCase();
    return words.every((word) => lower.includes(word));
  };
}
