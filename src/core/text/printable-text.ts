/** Joiners and variation selectors, which are invisible but shape emoji and many scripts. */
const SHAPING = String.raw`[\u200c\u200d\p{Variation_Selector}]`;
const SHAPED = [
  String.raw`\p{Extended_Pictographic}\ufe0f?`,
  String.raw`\p{Emoji_Modifier}`,
  String.raw`[^\p{sc=Latn}\p{sc=Grek}\p{sc=Cyrl}\p{sc=Zyyy}\p{sc=Zinh}\p{C}\p{S}\p{DI}]\p{Dia}?`,
].join('|');

/**
 * Characters that control a terminal or disguise text: control characters (C0, DEL, C1), direction
 * marks (UAX #9), Unicode line separators, invisible characters, and lone surrogates. Those that
 * shape the character before them are exempt.
 */
const UNPRINTABLE = new RegExp(
  String.raw`[\p{Cc}\p{Zl}\p{Zp}\p{Cs}\p{DI}\u2800\ufff9-\ufffc](?<!(?:${SHAPED})${SHAPING})`,
  'gu',
);
const ANY = new RegExp(UNPRINTABLE.source, 'u');
/** A fast path for printable ASCII. The first use of the Unicode patterns above takes 5 ms. */
const PLAIN = /^[ -~]*$/;

const SHORT: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/**
 * Escapes a character as JSON does, so that escaping inside a JSON document does not change its
 * value.
 */
function escaped(character: string): string {
  let text = '';
  for (let at = 0; at < character.length; at += 1) {
    text += `\\u${character.charCodeAt(at).toString(16).padStart(4, '0')}`;
  }
  return text;
}

/**
 * Makes untrusted text safe within a line of output: it cannot move the cursor, end the line or
 * reverse its direction.
 */
export function printable(text: string): string {
  if (PLAIN.test(text) || !ANY.test(text)) return text;
  return text.replaceAll(UNPRINTABLE, (one) => SHORT[one] ?? escaped(one));
}

/** Spaces that look like an ordinary one, and ordinary ones that a browser does not show. */
const HIDDEN_SPACE = /[^\S ]|^ | $|(?<= ) /g;

/** Like `printable`, but names that differ only in white space look different too. */
export const printableName = (name: string): string =>
  printable(name).replaceAll(HIDDEN_SPACE, escaped);

/**
 * A template tag for a line of output: line`${id} is ${state}` passes each value through
 * `printable`.
 */
export function line(texts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return texts.reduce((before, text, at) => before + printable(String(values[at - 1])) + text);
}

/** Like `printable`, but for multi-line text: keeps newlines and tabs. */
export function printableLines(text: string): string {
  if (PLAIN.test(text) || !ANY.test(text)) return text;
  return text.replaceAll(UNPRINTABLE, (one) => (one === '\n' || one === '\t' ? one : escaped(one)));
}
