// Recognizes text that decodes to another secret than its author meant. Every hex digit and letter
// is valid base64, so a typing mistake or a label often leaves text that still decodes.
import { parseBase64 } from '../bytes.js';
import { positionIn } from './input-text.js';

/** Random base64 has such a run less than once in 10^12 secrets. */
const HEX_RUN = /[\da-f]{32,}/gi;
/** The shortest secret, of 28 bytes, has 38 digits in base64. */
const ENCODED_RUN = /[A-Za-z\d+/]{38}/;
const WRONG_DIGIT = /[^\da-f\s]/giu;
/** Random base64 has so few letters beyond F less than once in 10^10 secrets. */
const WRONG_DIGITS_MAX_SHARE = 1 / 6;
const HEX_DIGITS_MIN = 32;
const SHORT_START = /^((?:\S{1,24}\s+)+)(\S{38}.*)$/s;
const WORD = /^(?:[A-Z]?[a-z]+(?:[A-Z][a-z]{2,})*|[A-Z]+|\/\/)?\d*$/;
/** Those of 28, 32, 48, 64 and 128 bytes. */
const USUAL_HEX_LENGTHS = [56, 64, 96, 128, 256];
/** A single word could be the end of wrapped base64, so this needs two. */
const TRAILING_COMMENT = /\S{38}\s+(?:\S{1,24} +)+\S{1,24}$/;
const MARKED_LABEL = /#|^\s*["']?[\w .-]{1,32}["']?\s*[:=]\s*["']?[A-Za-z\d+/]{38}/;
/** The first two offsets of `od` and `hexdump`. */
const DUMP_OFFSETS = /^0{6,8}:? +[\da-f]{2,4} .*\r?\n0{4,6}[12]0\b/i;

/** As in C's arrays, and in what OpenSSL and .NET print. */
const MARKED_BYTES = /^(?:0x[\da-f]{2},?){2,}$|^[\da-f]{2}(?:[:-][\da-f]{2})+$/i;

const LABEL = 'it seems to have a label or a comment beside the secret';

const removeSpaces = (text: string): string => text.replaceAll(/\s/g, '');

/** Removes spaces, a leading `0x`, and the `0x`, commas, colons or dashes between bytes. */
export function removeHexMarks(text: string): string {
  const digits = removeSpaces(text);
  return digits.replaceAll(MARKED_BYTES.test(digits) ? /0x|[,:-]/gi : /^0x/gi, '');
}

/** Zero bytes, which keys for tests are full of, are the hex digit A in base64. */
const isMostlyZeroBytes = (digits: string): boolean =>
  digits.replaceAll('A', '').length < digits.length / 2;

const hasHexRun = (digits: string): boolean =>
  (digits.match(HEX_RUN) ?? []).some((run) => !isMostlyZeroBytes(run));

function isNearlyHex(digits: string): boolean {
  if (digits.length < HEX_DIGITS_MIN || digits.endsWith('=')) return false;
  const wrong = digits.match(WRONG_DIGIT)?.length ?? 0;
  return wrong <= digits.length * WRONG_DIGITS_MAX_SHARE && !isMostlyZeroBytes(digits);
}

/** Whether hex or base64 of a secret's length is somewhere in the text. */
export function hasEncodedSecret(text: string): boolean {
  const digits = removeSpaces(text);
  return ENCODED_RUN.test(digits) || isNearlyHex(digits);
}

/**
 * Says why a text is probably more than a secret in hex or base64, without quoting it.
 * @returns undefined for hex and base64, however a tool has wrapped or spaced them
 */
export function findSecretMistake(text: string): string | undefined {
  const digits = removeSpaces(text);
  if (DUMP_OFFSETS.test(text)) return 'it is a hex dump with offsets';
  if (/^0x[\da-f]+$/i.test(digits) && isNearlyHex(digits)) return 'it is hex that begins with 0x';
  if (MARKED_BYTES.test(digits)) return 'it is hex with marks between its bytes';
  if (hasLabel(text.trim())) return LABEL;
  const firstWrong = text.search(WRONG_DIGIT);
  if (firstWrong < 0) return undefined;
  const place = positionIn(text, firstWrong);
  if (isNearlyHex(digits)) return `it looks like hex, but ${place} is not a hex digit`;
  return hasHexRun(digits) ? LABEL : undefined;
}

const hasLabel = (text: string): boolean =>
  hasEncodedSecret(text) &&
  (MARKED_LABEL.test(text) || TRAILING_COMMENT.test(text) || beginsWithWords(text));

/** No tool that wraps lines begins with a short one, but a person may. */
function beginsWithWords(text: string): boolean {
  const [, start, rest = ''] = SHORT_START.exec(text) ?? [];
  if (!start?.split(/\s+/).every((word) => WORD.test(word))) return false;
  const isAllHex = text.search(WRONG_DIGIT) < 0;
  return !isAllHex || USUAL_HEX_LENGTHS.includes(removeSpaces(rest).length);
}

/**
 * Says why the spaces and line breaks of valid hex or base64 suggest more than one secret.
 * @param options.usualLength the bytes of a secret that is as short as its key allows
 */
export function findSpacingMistake(
  text: string,
  { format, usualLength }: { readonly format: 'hex' | 'base64'; readonly usualLength: number },
): string | undefined {
  const countBytes = (word: string): number | undefined =>
    format === 'hex' ? word.length / 2 : parseBase64(word)?.length;
  const words = text.trim().split(/\s+/);
  // two secrets on two lines look the same as one that is wrapped
  if (words.length > 1 && words.every((word) => countBytes(word) === usualLength)) {
    return `it seems to hold ${words.length} secrets`;
  }
  // any word is valid base64, so a label would become part of the secret
  const index = format === 'base64' ? text.split('\n').findIndex(hasIrregularSpaces) : -1;
  return index < 0 ? undefined : `line ${index + 1} has irregular spaces, as if it had a label`;
}

/** Regular groups have one length. The last may be shorter if it has padding, or follows two. */
function hasIrregularSpaces(line: string): boolean {
  const [first = 0, ...others] = line
    .trim()
    .split(/\s+/)
    .map(({ length }) => length);
  const mayEndEarly = others.length > 1 || line.trimEnd().endsWith('=');
  const mayBeShorter = (at: number): boolean => mayEndEarly && at === others.length - 1;
  return others.some((length, at) => (mayBeShorter(at) ? length > first : length !== first));
}
