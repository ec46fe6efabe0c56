const PLAIN = /^[\w@%+=:,./-]+$/;
/** Control characters, and those that change the direction of text. */
const INVISIBLE = /[\p{Cc}\u202a-\u202e\u2066-\u2069]/u;

/** Quotes a value, so that a shell passes it on as one unchanged argument. */
function quote(value: string): string {
  if (PLAIN.test(value)) return value;
  if (!INVISIBLE.test(value)) return `'${value.replaceAll("'", `'\\''`)}'`;
  // a terminal would interpret such characters when they are pasted, even inside quotes
  const escaped = value
    .replaceAll(/['\\]/g, '\\$&')
    .replaceAll(new RegExp(INVISIBLE, 'gu'), toEscapes);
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
