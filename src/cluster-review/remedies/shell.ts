// Commands with values from the evidence, which may be any text.
import { shellWord } from '../../core/text/printable-text.js';

/** A part of a command that needs no further quoting. */
export interface Quoted {
  readonly quoted: string;
}

export type Word = string | number | Quoted;

/** A shell variable. If the user has not set it, the shell refuses the command. */
export const variable = (name: string): Quoted => ({ quoted: `"\${${name}:?}"` });

/** A template tag that quotes each value. A line break in the template stands for a space. */
export function sh(parts: TemplateStringsArray, ...words: readonly Word[]): string {
  const quoted = words.map((word) =>
    typeof word === 'object' ? word.quoted : shellWord(String(word)),
  );
  return String.raw({ raw: parts.map((part) => part.replaceAll(/\n */g, ' ')) }, ...quoted);
}

/** Makes a part of a file's or a variable's name from a user's name. */
export const toIdentifier = (name: string): string => name.replaceAll(/\W/g, '_');
