import { printable } from '../../../core/text/printable-text.js';

const PLAIN = /^[\w@%+=:,./-]+$/;

/** Quotes a value, so that a shell passes it on as one unchanged argument. */
function quote(value: string): string {
  if (PLAIN.test(value)) return value;
  if (printable(value) === value) return `'${value.replaceAll("'", `'\\''`)}'`;
  // a terminal would interpret control characters when they are pasted, even inside quotes
  const escaped = value.replaceAll(/['\\]/g, '\\$&').replaceAll(/[^ -~]/gu, toEscapes);
  return `$'${escaped}'`;
}

const toEscapes = (character: string): string =>
  Array.from(
    new TextEncoder().encode(character),
    (byte) => `\\x${byte.toString(16).padStart(2, '0')}`,
  ).join('');

/** Builds a shell command in which every inserted value is quoted. */
export const sh = (parts: TemplateStringsArray, ...values: readonly (string | number)[]): string =>
  parts.reduce((text, part, at) => text + quote(String(values[at - 1])) + part);

/** Formats options with a leading space. Those without a value are left out. */
export const options = (values: Readonly<Record<string, string | undefined>>): string =>
  Object.entries(values)
    .map(([name, value]) => (value ? ` --${name} ${quote(value)}` : ''))
    .join('');

/** Joins a value and options. A value that looks like an option goes last, after `--`. */
export const withOperand = (value: string, flags: string): string =>
  value.startsWith('-') ? `${flags} -- ${quote(value)}` : `${quote(value)} ${flags}`;
