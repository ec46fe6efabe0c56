/** How often each name has occurred. */
export type Counts = Readonly<Record<string, number>>;

export const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

/** Combines the numbers that have the same name, by default by adding them. */
export function sumCounts(
  all: readonly Counts[],
  combine = (a: number, b: number) => a + b,
): Counts {
  // programs choose some of the names, so they must not meet an object's own properties
  const total = new Map<string, number>();
  for (const [name, count] of all.flatMap((counts) => Object.entries(counts))) {
    total.set(name, combine(total.get(name) ?? 0, count));
  }
  return Object.fromEntries(total);
}
