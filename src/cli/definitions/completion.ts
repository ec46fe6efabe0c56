import { Argument, type Command } from 'commander';
import type { Shell } from '../completion/scripts.js';
import { EXIT, printRaw } from '../terminal/output.js';
import type { Act } from '../shared-options.js';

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
export function addCompletion(program: Command, act: Act): void {
  program.addHelpText('beforeAll', ({ command }) => (command === program ? FIRST.slice(1) : ''));
  program
    .command('completion')
    .description('print a shell completion script: eval "$(keyspan completion bash)"')
    .addArgument(new Argument('<shell>').choices(SHELLS))
    .action(async (shell: Shell) => {
      const { SCRIPTS } = await import('../completion/scripts.js');
      await act(async () => printed(SCRIPTS[shell]));
    });
  program
    .command('man')
    .description('print the manual page: keyspan man | man -l -')
    .action(async () => {
      const { manPage } = await import('../completion/man-page.js');
      await act(async () => printed(manPage(program)));
    });
  program
    .command('complete', { hidden: true })
    .argument('[words...]')
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (words: string[]) => {
      const { candidatesFor } = await import('../completion/candidates.js');
      await act(async () => {
        const found = await candidatesFor(program, words);
        for (const { value, description } of found) printRaw(`${value}\t${description}`);
        return EXIT.ok;
      });
    });
}

function printed(text: string): number {
  printRaw(text);
  return EXIT.ok;
}
