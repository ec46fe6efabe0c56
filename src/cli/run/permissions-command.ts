import type { Command } from '../command.js';
import { run, type RunOptions } from './execution.js';
import type { Words } from '../../verdicts/runner/launch.js';
import { addRunningCommand, withInstallationOptions } from './running-command.js';

/** `keyspan permissions` */
export function define(program: Command): void {
  const description = 'run a command, and print the IAM policy that it needs';
  const command = addRunningCommand(program, 'permissions', description).option(
    '--json',
    'print the comparison of --as as JSON',
  );
  withInstallationOptions(command, {
    as: 'compare instead: print what role/NAME or a user lacks, and what it does not use',
    common: 'as json seed account region keep-logs',
  }).handle(({ command: words, json }: { command: Words; json?: boolean }) => {
    const { json: _, ...options } = command.opts<RunOptions & { json?: boolean }>();
    return run({ ...options, permissions: { json }, command: words });
  });
}
