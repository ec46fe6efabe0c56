// The shell variables and file names in the commands of remedies.
import type { Quoted } from '../../../core/text/shell-words.js';

/** A shell variable. If the user has not set it, the shell refuses the command. */
export const variable = (name: string): Quoted => ({ quoted: `"\${${name}:?}"` });

/** Makes a part of a file's or a variable's name from a user's name. */
export const toIdentifier = (name: string): string => name.replaceAll(/\W/g, '_');
