import { realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Command, Option } from 'commander';
import { tryOr } from '../core/fallback.js';
import { line } from '../core/text/printable-text.js';
import { note } from './output.js';

export const takesPath = ({ flags }: Option): boolean =>
  /<(?:file|path|dir|directory|folder|socket)>$/.test(flags);

const identify = (path: string): string => tryOr(() => realpathSync(path), resolve(path));

/**
 * A repeated option keeps only one value. This makes the program warn, before its command runs, if
 * that leaves a file or folder unused. Call it after all commands have been defined.
 */
export function warnOfDroppedFiles(program: Command): void {
  const given: { readonly option: Option; readonly path: string }[] = [];
  const listen = (command: Command): void => {
    for (const option of command.options.filter(takesPath)) {
      // commander's own listener has already parsed and stored the value
      command.on(`option:${option.name()}`, () => {
        const path: unknown = command.getOptionValue(option.attributeName());
        if (typeof path === 'string') given.push({ option, path });
      });
    }
    command.commands.forEach(listen);
  };
  listen(program);

  program.hook('preAction', (_, command) => {
    for (const [name, used] of Object.entries<string>(command.optsWithGlobals())) {
      const dropped = given.filter(
        ({ option, path }) => option.attributeName() === name && identify(path) !== identify(used),
      );
      if (!dropped[0]) continue;
      const flag = `--${dropped[0].option.name()}`;
      const paths = [...new Set(dropped.map(({ path }) => path))].join(', ');
      note(line`Warning: ${flag} takes only one path, so ${used} is used instead of ${paths}.`);
    }
  });
}
