// Builds the commands that are shown to people, with values that may be any text.
import { printable } from './printable-text.js';

const PLAIN = /^[\w@%+=:,./-]+$/;

/** Quotes a word for a script that any POSIX shell can run. Control characters stay as they are. */
export const quoteForScript = (word: string): string =>
  /^[\w./@:+-]+$/.test(word) ? word : inSingleQuotes(word);

const inSingleQuotes = (word: string): string => `'${word.replaceAll("'", String.raw`'\''`)}'`;

/** Quotes a word of a command that someone will read, and paste into a shell. */
export function quoteWord(word: string): string {
  if (PLAIN.test(word)) return word;
  if (printable(word) === word) return inSingleQuotes(word);
  // a terminal would interpret control characters when they are pasted, even inside quotes
  const escaped = word.replaceAll(/['\\]/g, '\\$&').replaceAll(/[^ -~]/gu, toEscapes);
  return `$'${escaped}'`;
}

const toEscapes = (character: string): string =>
  Array.from(
    new TextEncoder().encode(character),
    (byte) => `\\x${byte.toString(16).padStart(2, '0')}`,
  ).join('');

/** A part of a command that needs no further quoting. */
export interface Quoted {
  readonly quoted: string;
}

export type Word = string | number | Quoted;

/**
 * A template tag for a command, which makes one word of each value. A line break in the template
 * stands for a space. A test checks each `keyspan` command in such a template against the real
 * options, so write the command's name and its options in the template itself.
 */
export function sh(parts: TemplateStringsArray, ...words: readonly Word[]): string {
  const quoted = words.map((word) =>
    typeof word === 'object' ? word.quoted : quoteWord(String(word)),
  );
  return String.raw({ raw: parts.map((part) => part.replaceAll(/\n */g, ' ')) }, ...quoted);
}

/** Like `sh`, but puts the command in backticks, as it stands inside a sentence. */
export const inlineSh = (parts: TemplateStringsArray, ...words: readonly Word[]): string =>
  `\`${sh(parts, ...words)}\``;

/** Formats options to follow a command, each after a space. Those without a value are left out. */
export const formatOptions = (values: Readonly<Record<string, string | undefined>>): string =>
  Object.entries(values)
    .map(([name, value]) => (value ? ` --${name} ${quoteWord(value)}` : ''))
    .join('');

/** Joins a value and options. A value that looks like an option goes last, after `--`. */
export const withOperand = (value: string, flags: string): string =>
  value.startsWith('-') ? `${flags} -- ${quoteWord(value)}` : `${quoteWord(value)} ${flags}`;
