import type { Command } from '../command.js';
import {
  addRunningCommand,
  handleRun,
  toRunPlan,
  withInstallationOptions,
  type RunOptions,
} from './running-command.js';
import { expectErrorsOption } from './verdict-options.js';

type Options = RunOptions & { readonly json?: boolean; readonly expectErrors?: boolean };

/** `keyspan permissions` */
export function define(program: Command): void {
  const description = 'run a command, and print the IAM policy that it needs';
  const command = addRunningCommand(program, 'permissions', description)
    .option('--json', 'with --as: print the missing and unused permissions as JSON')
    .addOption(expectErrorsOption());
  withInstallationOptions(command, {
    as: 'print no policy; list the missing and unused permissions of this role (role/NAME) or user',
    common: 'as json seed account region keep-logs',
  });
  handleRun(command, async ({ json, expectErrors, ...rest }: Options, words) => {
    const { runPermissions } = await import('../../verdicts/permissions/permissions.js');
    const run = toRunPlan(rest, { command: words, watchesSoftHsm: false });
    return await runPermissions(run, { json, expectErrors });
  });
}
