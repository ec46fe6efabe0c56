import { KeyspanError } from '../../core/errors.js';

/** A quoted part, an escaped character, white space, plain text, or anything else. */
const PART = /'([^']*)'|"((?:[^"\\]|\\[\s\S])*)"|\\([\s\S])|(\s+)|([^\s'"\\]+)|([\s\S])/g;

/** Complete parts, perhaps an open double quote, and then a backslash that escapes nothing. */
const CONTINUED = /^(?:'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[^'"\\])*(?:"(?:[^"\\]|\\.)*)?\\$/s;

/** Whether a line ends in a backslash that is neither escaped nor in single quotes. */
export const isContinued = (line: string): boolean => line.endsWith('\\') && CONTINUED.test(line);

/**
 * Splits a line into words with shell quoting, without any expansion.
 * @throws KeyspanError KeyspanUsage when a quote is not closed
 */
export function splitWords(line: string): string[] {
  const words: string[] = [];
  let word: string | undefined;
  for (const [, single, double, escaped, gap, plain] of line.matchAll(PART)) {
    if (gap !== undefined) {
      if (word !== undefined) words.push(word);
      word = undefined;
      continue;
    }
    const part = single ?? double?.replaceAll(/\\(["\\$`])/g, '$1') ?? escaped ?? plain;
    if (part === undefined) throw new KeyspanError('KeyspanUsage', 'A quote is not closed');
    word = (word ?? '') + part;
  }
  return word === undefined ? words : [...words, word];
}
