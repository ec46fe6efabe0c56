/** The code units of a pattern. ANY matches any characters, ONE a single character. */
export type Pattern = readonly number[];

export const ANY = -1;
export const ONE = -2;

/** Parses a pattern with the wildcards `*` and `?`. */
export function readPattern(text: string): Pattern {
  return codeUnits(text).map((unit) => (unit === STAR ? ANY : unit === QUESTION ? ONE : unit));
}

/** Builds a pattern that matches a literal string. */
export function codeUnits(text: string): number[] {
  return Array.from({ length: text.length }, (_, at) => text.charCodeAt(at));
}

export const hasWildcard = (text: string): boolean => /[*?]/.test(text);

const STAR = 0x2a;
const QUESTION = 0x3f;
const COLON = 0x3a;

/**
 * Whether `text` matches the pattern. Avoids regular expressions, so that a policy's author cannot
 * make matching slow: the time is at most proportional to the product of the two lengths.
 */
export function matchesPattern(pattern: Pattern, text: string): boolean {
  let at = 0;
  let star = -1;
  let retry = 0;
  let p = 0;
  while (at < text.length) {
    const wanted = pattern[p];
    if (wanted === ANY) {
      star = p;
      retry = at;
      p += 1;
    } else if (wanted === ONE || wanted === text.charCodeAt(at)) {
      p += 1;
      at += 1;
    } else if (star >= 0) {
      // the last star matches one more character
      p = star + 1;
      retry += 1;
      at = retry;
    } else {
      return false;
    }
  }
  while (pattern[p] === ANY) p += 1;
  return p === pattern.length;
}

/** The number of colons that separate an ARN's parts; the last part may contain more. */
const ARN_COLONS = 5;

export function hasArnParts(pattern: Pattern): boolean {
  let end = -1;
  for (let colon = 0; colon < ARN_COLONS; colon += 1) {
    end = pattern.indexOf(COLON, end + 1);
    if (end < 0) return false;
  }
  return true;
}

/** Whether each of the six parts of an ARN matches its part of the pattern. */
export function matchesArn(pattern: Pattern, arn: string): boolean {
  let from = 0;
  let begin = 0;
  for (let colon = 0; colon < ARN_COLONS; colon += 1) {
    const end = pattern.indexOf(COLON, from);
    const stop = arn.indexOf(':', begin);
    if (end < 0 || stop < 0) return false;
    if (!matchesPattern(pattern.slice(from, end), arn.slice(begin, stop))) return false;
    from = end + 1;
    begin = stop + 1;
  }
  return matchesPattern(pattern.slice(from), arn.slice(begin));
}
