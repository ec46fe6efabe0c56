import { Argument } from 'commander';
import type { Command } from '../command.js';
import { EXIT, printRaw } from '../../terminal/output.js';
import { SCRIPTS, type Shell } from './scripts.js';

const SHELLS: readonly Shell[] = ['bash', 'zsh', 'fish'];

/** Adds `keyspan completion` and `keyspan man`. */
export function define(program: Command): void {
  program
    .command('completion')
    .description('print a shell completion script: eval "$(keyspan completion bash)"')
    .addArgument(new Argument('<shell>', 'the shell').choices(SHELLS))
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
