// Finds code that reads the words of a message, for test/tidy.test.ts.
import { withoutComments } from '../../scripts/testing/imports.mjs';
import { type SourceFile } from './tidy.js';

const TEXT = String.raw`\b\w*(?:[mM]essage|[rR]eason|[aA]dvice|[hH]int|[wW]arning|description)\b`;
const SEARCH = '(?:startsWith|endsWith|includes|indexOf|match|matchAll|replace|replaceAll|split)';
/** A string or a pattern with a word in it. Punctuation and layout work for any wording. */
const WORDS = String.raw`(?:'[^']*?|\x60[^\x60$]*?|/(?:[^/\\]|\\.)*?)(?<!\\)[A-Za-z]{2}`;

const MATCHES = [
  String.raw`${TEXT}\)?\??\.${SEARCH}\(\s*(?:${WORDS}|[A-Z_]{3})`,
  String.raw`\.(?:test|exec)\([^)]*${TEXT}`,
  String.raw`${TEXT} [!=]== (?:'\w+ |[A-Z_]{3})`,
].map((pattern) => new RegExp(pattern));

/** @returns the paths of the files that match on a message */
export const listTextMatches = (files: readonly SourceFile[]): string[] =>
  files
    .filter(({ text }) => MATCHES.some((pattern) => pattern.test(withoutComments(text))))
    .map(({ path }) => path);
