import { realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Command, Option } from 'commander';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { line } from '../core/text/printable-text.js';

export const takesPath = ({ flags }: Option): boolean =>
  /<(?:file|path|dir|directory|folder|socket)>$/.test(flags);

const identify = (path: string): string => tryOr(() => realpathSync(path), resolve(path));

/**
 * A repeated option keeps only one value. This makes the program fail, before its command runs, if
 * that would leave a file or folder unused. Call it after all commands have been defined.
 */
export function refuseRepeatedFiles(program: Command): void {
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

  program.hook('preAction', () => {
    for (const { option, path } of given) {
      const other = given.find(
        (later) => later.option.name() === option.name() && identify(later.path) !== identify(path),
      );
      if (!other) continue;
      const paths = line`${path} and ${other.path}`;
      const message = `--${option.name()} takes only one path, but got ${paths}.`;
      throw new KeyspanError('KeyspanUsage', message);
    }
  });
}
