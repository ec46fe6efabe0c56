const EDITS_MAX = 2;
const PART_MIN_CHARS = 3;

/**
 * The known name that the user probably meant: one that differs in case, punctuation or a typo, or
 * else the only one that contains the given name.
 */
export function findSimilarName(given: string, known: readonly string[]): string | undefined {
  const wanted = simplify(given);
  const [nearest] = known
    .map((name) => ({ name, edits: countEdits(wanted, simplify(name)) }))
    .filter(({ edits }) => edits <= EDITS_MAX && edits < wanted.length)
    .sort((a, b) => a.edits - b.edits);
  if (nearest) return nearest.name;
  const longer = known.filter((name) => simplify(name).includes(wanted));
  return longer.length === 1 && wanted.length >= PART_MIN_CHARS ? longer[0] : undefined;
}

const simplify = (name: string): string => name.toLowerCase().replaceAll(/[\s_-]/g, '');

/** The Levenshtein distance; Infinity if the lengths alone rule out a typo. */
function countEdits(a: string, b: string): number {
  if (Math.abs(a.length - b.length) > EDITS_MAX) return Infinity;
  let above = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 0; i < a.length; i += 1) {
    const row = [i + 1];
    for (let j = 0; j < b.length; j += 1) {
      const replaced = (above[j] ?? 0) + (a[i] === b[j] ? 0 : 1);
      row.push(Math.min(replaced, (above[j + 1] ?? 0) + 1, (row[j] ?? 0) + 1));
    }
    above = row;
  }
  return above[b.length] ?? 0;
}
