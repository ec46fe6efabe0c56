import { distance } from 'fastest-levenshtein';

const EDITS_MAX = 2;
const PART_MIN_CHARS = 3;

/**
 * The known name that the user probably meant: one that differs in case, punctuation or a typo, or
 * else the only one that contains the given name.
 */
export function findSimilarName(given: string, known: readonly string[]): string | undefined {
  const wanted = simplify(given);
  const [nearest] = known
    .map((name) => ({ name, edits: distance(wanted, simplify(name)) }))
    .filter(({ edits }) => edits <= EDITS_MAX && edits < wanted.length)
    .sort((a, b) => a.edits - b.edits);
  if (nearest) return nearest.name;
  const longer = known.filter((name) => simplify(name).includes(wanted));
  return longer.length === 1 && wanted.length >= PART_MIN_CHARS ? longer[0] : undefined;
}

const simplify = (name: string): string => name.toLowerCase().replaceAll(/[\s_-]/g, '');
