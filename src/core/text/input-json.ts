import { visit, type JSONVisitor } from 'jsonc-parser';
import { LIMITS } from '../limits.js';
import { decodeText, positionIn, InputError, normalizeLineEnds } from './input-text.js';

/** What the grammar allows next, and the error if something else follows. */
const WANTED = {
  value: 'a value is missing',
  'value or end': 'a value or ] is missing',
  name: 'a name in double quotes is missing',
  'name or end': 'a name in double quotes or } is missing',
  colon: 'a colon is missing',
  'comma or end': 'a comma is missing, or a string or list ended too early',
  end: 'there is text after the end',
};

/** Common mistakes. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [/^'/, "strings need double quotes, not '"],
  [/^[\u2018-\u201f\u00ab\u00bb]/, 'these are typographic quotes: JSON needs "'],
  [/^\u00a0/, 'this is a no-break space: JSON allows only plain spaces'],
  [/^(?:\/[/*]|#)/, 'JSON has no comments'],
  [/^```/, 'this is Markdown, not JSON'],
];

/** Matches a valid escape, or a single character that a string must not contain. */
const ESCAPE_OR_INVALID = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})|\\|[^ -\uffff]/g;

const errorAt = (text: string, at: number, problem: string): InputError =>
  new InputError(`${positionIn(text, at)}: ${problem}`);

function explainString(text: string, start: number): InputError {
  for (const { 0: found, index } of text.slice(start).matchAll(ESCAPE_OR_INVALID)) {
    const at = start + index;
    if (found === '\\') return errorAt(text, at, 'unknown escape: write \\\\ for a backslash');
    if (found < ' ') return errorAt(text, at, 'a line break or control character within a string');
  }
  return errorAt(text, start, 'the string that begins here is never closed');
}

function explainToken(text: string, at: number, next: keyof typeof WANTED): InputError {
  if (text.trim() === '') return new InputError('it is empty');
  const rest = text.slice(at);
  if (rest === '') return errorAt(text, at, 'it ends too early');
  if (rest.startsWith('"') && /^(?:name|value)/.test(next)) return explainString(text, at);
  const isTrailingComma = /^[\]}]/.test(rest) && text.slice(0, at).trimEnd().endsWith(',');
  const hint = HINTS.find(([pattern]) => pattern.test(rest))?.[1];
  return errorAt(text, at, isTrailingComma ? 'nothing follows the comma' : (hint ?? WANTED[next]));
}

/** Throws at the first syntax error (RFC 8259), repeated name or excessive nesting. */
function validate(text: string): void {
  // for an open object, the names seen so far; undefined for an array
  const open: (Set<string> | undefined)[] = [];
  let next: keyof typeof WANTED = 'value';
  const begin = (at: number, names?: Set<string>): void => {
    if (open.push(names) > LIMITS.input_nesting_max) {
      throw errorAt(text, at, `it is nested more than ${LIMITS.input_nesting_max} deep`);
    }
    next = names ? 'name or end' : 'value or end';
  };
  const end = (): void => {
    open.pop();
    next = open.length === 0 ? 'end' : 'comma or end';
  };
  const visitor: JSONVisitor = {
    onObjectBegin: (at) => begin(at, new Set()),
    onArrayBegin: (at) => begin(at),
    onObjectEnd: end,
    onArrayEnd: end,
    onObjectProperty(name, at) {
      if (open.at(-1)?.has(name))
        throw errorAt(text, at, 'this name is already used in the object');
      open.at(-1)?.add(name);
      next = 'colon';
    },
    onSeparator(separator) {
      next = separator === ',' && open.at(-1) ? 'name' : 'value';
    },
    onLiteralValue(value, at, length) {
      // the parser would read 01 or 1.2.3 as a number followed by something else
      const isCut = typeof value === 'number' && /[\w.+-]/.test(text.charAt(at + length));
      if (isCut) throw explainToken(text, at, next);
      next = open.length === 0 ? 'end' : 'comma or end';
    },
    onError(_code, at) {
      throw explainToken(text, at, next);
    },
  };
  visit(text, visitor, { disallowComments: true });
}

/**
 * Parses JSON that a user wrote. JSON.parse is not enough: it accepts duplicate names, usually does
 * not say where the error is, and quotes the input, which may reveal a secret.
 * @throws InputError with line and column
 */
export function parseInputJson(text: string): unknown {
  validate(text);
  return JSON.parse(text) as unknown;
}

/**
 * Like `parseInputJson`, but for the bytes of a file.
 * @throws InputError
 */
export const decodeJson = (bytes: Uint8Array): unknown =>
  parseInputJson(normalizeLineEnds(decodeText(bytes)));
