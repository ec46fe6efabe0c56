import { Option, type Command } from 'commander';

/** Runs a command after its module is loaded, and records its exit code. */
export type Act = (run: () => Promise<number>) => Promise<void>;

/** `--home` and `--json` are accepted before or after the verb. */
export function withShared(command: Command): Command {
  return command
    .option('--home <path>', 'the installation; by default $KEYSPAN_HOME or ~/.keyspan')
    .option('--json', 'print JSON');
}

/** The `--as` option of commands that call AWS APIs. */
export const caller = (): Option =>
  new Option(
    '--as <who>',
    'call as a user, role/NAME or ARN instead of the root; env uses the access key in the ' +
      'environment',
  );

export const withCaller = (command: Command): Command => withShared(command).addOption(caller());
