import { Argument } from 'commander';
import type { Command } from '../command.js';
import { EXIT, printRaw } from '../terminal/output.js';
import { SCRIPTS, type Shell } from './scripts.js';

const SHELLS: readonly Shell[] = ['bash', 'zsh', 'fish'];

/** Shown in the help before the list of commands. */
const FIRST = `
  keyspan up --detach             start an installation
  eval "$(keyspan env)"           let the programs of this shell use it
  keyspan key create --alias app  create a KMS key
  keyspan down                    stop it
  keyspan run -- npm test         run a command with a cluster of its own
`;

/** Adds `keyspan completion`, `keyspan man` and the introduction of `keyspan --help`. */
export function define(program: Command): void {
  program.addHelpText('beforeAll', ({ command }) => (command === program ? FIRST.slice(1) : ''));
  program
    .command('completion')
    .description('print a shell completion script: eval "$(keyspan completion bash)"')
    .addArgument(new Argument('<shell>').choices(SHELLS))
    .handle(({ shell }: { shell: Shell }) => printed(SCRIPTS[shell]));
  program
    .command('man')
    .description('print the manual page: keyspan man | man -l -')
    .handle(async () => printed((await import('./man-page.js')).manPage(program)));
  program
    .command('complete', { hidden: true })
    .argument('[words...]')
    .allowUnknownOption()
    .passThroughOptions()
    .handle(async ({ words }: { words: string[] }) => {
      const { candidatesFor } = await import('./candidates.js');
      const found = await candidatesFor(program, words);
      for (const { value, description } of found) printRaw(`${value}\t${description}`);
      return EXIT.ok;
    });
}

function printed(text: string): number {
  printRaw(text);
  return EXIT.ok;
}
