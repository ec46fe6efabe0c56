import { closest, distance } from 'fastest-levenshtein';

const EDITS_MAX = 2;
const PART_MIN_CHARS = 3;

/** The known name that takes the fewest edits, however many that is. */
export function findNearestName(given: string, known: readonly string[]): string | undefined {
  const simple = known.map(simplify);
  return known[simple.indexOf(closest(simplify(given), simple))];
}

/**
 * The known name that the user probably meant: one that differs in case, punctuation or a typo, or
 * else the only one that contains the given name.
 */
export function findSimilarName(given: string, known: readonly string[]): string | undefined {
  const wanted = simplify(given);
  const nearest = findNearestName(given, known);
  const edits = nearest === undefined ? Infinity : distance(wanted, simplify(nearest));
  if (edits <= EDITS_MAX && edits < wanted.length) return nearest;
  const longer = known.filter((name) => simplify(name).includes(wanted));
  return longer.length === 1 && wanted.length >= PART_MIN_CHARS ? longer[0] : undefined;
}

const simplify = (name: string): string => name.toLowerCase().replaceAll(/[\s_-]/g, '');
