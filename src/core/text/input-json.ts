import { LIMITS } from '../limits.js';
import { decodeText, positionIn, InputError, normalizeLineEnds } from './input-text.js';

const GAP = /[ \t\n\r]*/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
const WORD = /(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)(?![\w.+-])/y;

/** What the grammar allows next. */
type Next = 'value' | 'value or end' | 'name' | 'name or end' | 'colon' | 'comma or end' | 'end';

const WANTED: Readonly<Record<Next, string>> = {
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
  [/'/y, "strings need double quotes, not '"],
  [/[\u2018-\u201f\u00ab\u00bb]/y, 'these are typographic quotes: JSON needs "'],
  [/\u00a0/y, 'this is a no-break space: JSON allows only plain spaces'],
  [/\/[/*]|#/y, 'JSON has no comments'],
  [/```/y, 'this is Markdown, not JSON'],
];

/** For an open object, the field names seen so far; undefined for an array. */
type Container = Set<string> | undefined;

/**
 * Finds the first position where a string is not valid JSON (RFC 8259) or an object repeats a name.
 * It is not recursive, so deeply nested input cannot overflow the stack.
 */
class JsonValidator {
  readonly #text: string;
  readonly #open: Container[] = [];
  #next: Next = 'value';
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** @throws InputError */
  run(): void {
    for (;;) {
      this.#match(GAP);
      if (this.#at === this.#text.length) break;
      this.#step(this.#text[this.#at] ?? '');
    }
    if (this.#next === 'end') return;
    throw this.#text.trim() === ''
      ? new InputError('it is empty')
      : this.#fault('it ends too early');
  }

  #step(character: string): void {
    const next = this.#next;
    const isValue = next === 'value' || next === 'value or end';
    if (isValue && (character === '{' || character === '[')) return this.#begin(character);
    if (next.endsWith('or end') && character === this.#closing()) return this.#close();
    if (next === 'colon' && character === ':') return this.#pass('value');
    if (next === 'comma or end' && character === ',') {
      return this.#pass(this.#open.at(-1) ? 'name' : 'value');
    }
    if (next.startsWith('name') && character === '"') return this.#name();
    if (isValue && (character === '"' ? this.#string() : this.#match(WORD))) {
      this.#next = this.#open.length === 0 ? 'end' : 'comma or end';
      return;
    }
    const isSpare = (next === 'name' || next === 'value') && character === this.#closing();
    throw this.#fault(isSpare ? 'nothing follows the comma' : (this.#hint() ?? WANTED[next]));
  }

  #pass(next: Next): void {
    this.#at += 1;
    this.#next = next;
  }

  #begin(bracket: string): void {
    if (this.#open.length === LIMITS.input_nesting_max) {
      throw this.#fault(`it is nested more than ${LIMITS.input_nesting_max} deep`);
    }
    const isObject = bracket === '{';
    this.#open.push(isObject ? new Set() : undefined);
    this.#pass(isObject ? 'name or end' : 'value or end');
  }

  #closing(): string {
    return this.#open.at(-1) ? '}' : ']';
  }

  #close(): void {
    this.#open.pop();
    this.#pass(this.#open.length === 0 ? 'end' : 'comma or end');
  }

  #name(): void {
    const from = this.#at;
    this.#string();
    const name = JSON.parse(this.#text.slice(from, this.#at)) as string;
    const names = this.#open.at(-1);
    if (names?.has(name)) throw this.#fault('this name is already used in the object', from);
    names?.add(name);
    this.#next = 'colon';
  }

  #string(): true {
    const from = this.#at;
    this.#at += 1;
    for (;;) {
      const code = this.#text.charCodeAt(this.#at);
      if (Number.isNaN(code))
        throw this.#fault('the string that begins here is never closed', from);
      if (code < 0x20) throw this.#fault('a line break or control character within a string');
      if (code === 0x5c) {
        if (!this.#match(ESCAPE)) throw this.#fault('unknown escape: write \\\\ for a backslash');
        continue;
      }
      this.#at += 1;
      if (code === 0x22) return true;
    }
  }

  /** @returns whether anything matched */
  #match(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0] ?? '';
    this.#at += found.length;
    return found !== '';
  }

  #hint(): string | undefined {
    return HINTS.find(([pattern]) => {
      pattern.lastIndex = this.#at;
      return pattern.test(this.#text);
    })?.[1];
  }

  #fault(what: string, at = this.#at): InputError {
    return new InputError(`${positionIn(this.#text, at)}: ${what}`);
  }
}

/**
 * Parses JSON that a user wrote. JSON.parse is not enough: it accepts duplicate names, usually does
 * not say where the error is, and quotes the input, which may reveal a secret.
 * @throws InputError with line and column
 */
export function parseInputJson(text: string): unknown {
  new JsonValidator(text).run();
  return JSON.parse(text) as unknown;
}

/**
 * Like `parseInputJson`, but for the bytes of a file.
 * @throws InputError
 */
export const decodeJson = (bytes: Uint8Array): unknown =>
  parseInputJson(normalizeLineEnds(decodeText(bytes)));
