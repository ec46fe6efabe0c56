// Adds the `--home` of the running command to the commands that it advises. Without it, they would
// act on another installation, which has the same ids if one is a copy of the other. The option is
// added when text is formatted for people, because `print` and `note` cannot tell advice from data.
import { tryOr } from '../core/fallback.js';
import { findClientFolderPath, resolveRoot } from '../core/home-paths.js';
import { quoteWord } from '../core/text/shell-words.js';

let advisedHome: string | undefined;

/** @param option the command's `--home`. Advice omits it if the shell selects that home anyway. */
export function setAdvisedHome(option: string | undefined): void {
  const given = option ? resolveRoot(option) : undefined;
  const usual = findClientFolderPath() ? undefined : tryOr(() => resolveRoot(), undefined);
  advisedHome = given === usual ? undefined : given;
}

/** A value in quotes, which may be a user's text. `"$(` begins a command instead. */
const QUOTED = String.raw`(?<=[ =])(?:\$?'(?:'\\''|[^'\n])*'|"(?!\$\()[^"\n]*")`;
/** These need no home, or would take the option for the place of a temporary one. */
const WITHOUT_HOME = 'run|check|drill|permissions|softhsm|user sign-token|command';
/** The rest of a command, up to the end of its clause, has one of these options. */
const HAS_OPTION = String.raw`(?:(?![,;.] )[^\x60\n'])*--(?:home|help)\b`;
const PROGRAM = String.raw`keyspan(?= [a-z])(?! (?:${WITHOUT_HOME})\b(?!-))(?!${HAS_OPTION})`;

const ANYWHERE = new RegExp(String.raw`${QUOTED}|(?<![\w./-])${PROGRAM}`, 'g');
const SET_OFF = new RegExp(String.raw`${QUOTED}|(?<=\x60|[:;] |\$\()${PROGRAM}`, 'g');

function insertHome(text: string, pattern: RegExp): string {
  if (advisedHome === undefined) return text;
  const program = `keyspan --home ${quoteWord(advisedHome)}`;
  return text.replaceAll(pattern, (found) => (found === 'keyspan' ? program : found));
}

/** For a command, or for advice in which any text of a user is in quotes. */
export const addHome = (advice: string): string => insertHome(advice, ANYWHERE);

/**
 * For a message that may name a label or a file. Only a command that is set off from the sentence
 * counts, such as one in backticks or after a colon.
 */
export const addHomeToMessage = (message: string): string => insertHome(message, SET_OFF);
