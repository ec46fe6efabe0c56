// The commands that the help pages show.
import type { Command } from 'commander';
import { listPath } from '../../../src/cli/help/guesses.js';
import { describeLoss } from '../../../src/cli/help/losses.js';
import { loadProgram } from '../../../src/cli/program.js';

/** The help of a command, without the line breaks that would fit it to a terminal. */
function printHelp(command: Command): string {
  let help = '';
  command.configureOutput({ writeOut: (text) => (help += text), getOutHelpWidth: () => 10_000 });
  command.outputHelp();
  return help;
}

const listAll = (command: Command): Command[] => [command, ...command.commands.flatMap(listAll)];

const COMMAND = /(?:keyspan|eval|openssl|pkcs11-tool|[A-Z_]+=\S+) /.source;
/** A whole line, which an explanation may follow in a second column. */
const ON_ITS_OWN = new RegExp(`^ {2}(${COMMAND}\\S.*?)(?: {2,}.*)?$`);
const AFTER_COLON = /: ((?:keyspan |eval ")[^;]*)/;
const MORE_HELP = /^(keyspan .*?--help --all) lists/;
/** These lines only name a command. */
const PROSE = /^Usage: | (?:after|for|from|unless) keyspan |keyspan call ACTION --help/;

/** @throws Error for a line that may have an example which would not be run */
export function parseHelpExamples(help: string): string[] {
  const lines = help.replaceAll(/ \\\n +/g, ' ').split('\n');
  return lines.flatMap((line) => {
    if (PROSE.test(line)) return [];
    const [, example] =
      ON_ITS_OWN.exec(line) ?? AFTER_COLON.exec(line) ?? MORE_HELP.exec(line) ?? [];
    if (example === undefined && /\bkeyspan [a-z-]/.test(line)) {
      throw new Error(`is this an example? ${line}`);
    }
    return example ?? [];
  });
}

/**
 * The examples of each page, by its command. A group's page repeats the descriptions of its
 * commands, and those examples are listed only with their command.
 */
export async function listHelpExamples(): Promise<Map<string, string[]>> {
  const [short, full] = [await loadProgram([]), await loadProgram(['--help', '--all'])];
  const pages = new Map<string, string[]>();
  for (const command of [...listAll(short), ...listAll(full)]) {
    const name = listPath(command).join(' ');
    const help = command.commands.reduce(
      (text, child) => text.replace(child.description(), ''),
      printHelp(command),
    );
    // that paragraph has no examples, and test/cli/losses.slow.test.ts follows its advice
    const own = parseHelpExamples(help.replace(describeLoss(name) ?? '', ''));
    const known = pages.get(name) ?? [];
    if (own.length > 0) pages.set(name, [...new Set([...known, ...own])]);
  }
  return pages;
}
