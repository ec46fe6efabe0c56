import type { Command, CommanderError } from 'commander';
import { KeyspanError } from '../../core/errors.js';
import { withHint } from '../../terminal/error-text.js';
import { errorStyle, EXIT, isErrorForPeople, note, printError } from '../../terminal/output.js';
import { findCommand, guessCommands, listCommands, listPath } from './guesses.js';
import { describeLoss } from './losses.js';

/**
 * Prints one of commander's errors with the next step: on a terminal like any other error, in a
 * pipe as plain text, and with `--json` as JSON.
 * @param command the command that parsing reached
 * @param loadProgram loads all commands, of which a command line needs only some
 */
export async function reportUsageError(
  error: CommanderError,
  command: Command,
  loadProgram: () => Promise<Command>,
): Promise<void> {
  if (error.code === 'commander.help') {
    // without --json, the help has been printed
    if (errorStyle.json) printError(usage('a command is missing; --help lists them'));
    return;
  }
  const [, message = '', similar] =
    /^(?:error: )?([^]*?)(?:\n\((Did you mean .*)\))?$/.exec(error.message) ?? [];
  let hint = similar;
  if (error.code === 'commander.excessArguments') hint = explainArguments(command);
  if (error.code === 'commander.unknownCommand') {
    const group = findCommand(await loadProgram(), listPath(command)) ?? command;
    hint = explainGuess(group, command.args);
  }
  printUsageError(hidePem(message), hint);
}

/** A key that is given instead of its file looks like an unknown option, which would be quoted. */
const hidePem = (message: string): string =>
  message.replace(/(-----BEGIN [A-Z0-9 ]+-----)[^']*/, '$1…');

/**
 * Prints the help of the command that `words` name. Commander's own `help` reads only one word, and
 * answers a wrong one with the whole first page.
 * @returns the exit code
 */
export function printHelp(group: Command, words: readonly string[]): number {
  const [word, ...rest] = words;
  if (word === undefined || group.commands.length === 0) {
    group.outputHelp();
    return EXIT.ok;
  }
  const command = word === 'help' ? group : findCommand(group, [word]);
  if (command) return printHelp(command, rest);
  printUsageError(`unknown command '${word}'`, explainGuess(group, words));
  return EXIT.usage;
}

function printUsageError(message: string, hint: string | undefined): void {
  const lines = hint === undefined ? [message] : [message, `(${hint})`];
  if (isErrorForPeople()) printError(withHint(usage(message), hint));
  else if (errorStyle.json)
    printError(withHint(usage(lines.join(' ').replaceAll('\n', ' ')), hint));
  else note(`error: ${lines.join('\n')}`);
}

const usage = (message: string): KeyspanError => new KeyspanError('KeyspanUsage', message);

const quote = (...words: readonly string[]): string => `\`${['keyspan', ...words].join(' ')}\``;

/** Names the commands that were probably meant, and always the way to all the others. */
function explainGuess(group: Command, [word = '', next = '']: readonly string[]): string {
  const guesses = guessCommands(group, word, next.startsWith('-') ? '' : next);
  const meant = guesses.map((one) => quote(one));
  const verbs = listCommands(group).map((one) => one.name());
  const all = group.parent
    ? `${quote(...listPath(group))} has: ${verbs.join(', ')}.`
    : `${quote('--help --all')} lists all commands.`;
  const last = meant.pop();
  if (last === undefined) return all;
  const question = `Did you mean ${meant.length > 0 ? `${meant.join(', ')} or ` : ''}${last}?`;
  // the user has not typed this option, and may not know what it does
  const warning = guesses.includes('down --delete') ? describeLoss('down') : undefined;
  return [question, warning, all].filter(Boolean).join(' ');
}

/** A stray word is usually the name of a new key, or the value of an option. */
function explainArguments(command: Command): string {
  const path = listPath(command);
  if (path.join(' ') === 'key create')
    return `To name the key, use ${quote(...path, '--alias NAME')}.`;
  return `${quote(...path, '--help')} shows how to use it.`;
}
