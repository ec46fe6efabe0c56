import { invalidRequest } from './operation.js';

/** The filters of a Describe action, each with the value that it matches against. */
export type FilterTable<T> = Readonly<Record<string, (item: T, nowMs: number) => string>>;

/**
 * Builds a predicate for items that match at least one value of every filter.
 * @throws CloudHsmInvalidRequestException for an unknown filter
 */
export function readFilters<T>(
  given: ReadonlyMap<string, readonly string[]> | undefined,
  table: FilterTable<T>,
): (item: T, nowMs: number) => boolean {
  const tests = [...(given ?? [])].map(([name, values]) => {
    const read = Object.hasOwn(table, name) ? table[name] : undefined;
    if (read) return { read, values };
    const names = Object.keys(table).join(', ');
    throw invalidRequest(`Unknown filter ${name}. Valid filters: ${names}.`);
  });
  return (item, nowMs) => tests.every(({ read, values }) => values.includes(read(item, nowMs)));
}
