// What `keyspan run`, `check` and `drill` have in common on the command line.
import { FLAGS } from '../../settings/flags.js';
import type { Command } from '../command.js';
import type { OptionGroups } from '../help/layout.js';
import { withRouting } from '../shared-options.js';
import { MACHINE_OPTIONS, withStartOptions } from '../start-options.js';

export const addRunningCommand = (program: Command, name: string, description: string): Command =>
  program
    .command(name)
    .description(description)
    .argument('<command...>', 'the command with its arguments, after --')
    .passThroughOptions();

/** Adds the options of the temporary installation. Add a command's own options first. */
export function withInstallationOptions(command: Command, groups?: OptionGroups): Command {
  command
    .option('--home <path>', 'home of the cluster; by default a temporary folder')
    .option('--keep-logs <dir>', 'copy the logs to a directory if the command fails')
    .option('--keep-aws', "leave the job's own AWS variables as they are")
    .option(
      '--cloudhsm-client',
      "install AWS's client layout for the cluster in a temporary folder",
    );
  const flags = FLAGS.filter(({ name }) => name !== 'ephemeral');
  withStartOptions(withRouting(command), flags, groups);
  // they are still parsed, so that the daemon can say why it refuses them
  const refused = MACHINE_OPTIONS.split(' ');
  for (const option of command.options) if (refused.includes(option.name())) option.hideHelp();
  return command;
}

const SHOWN = 'token seed cloudhsm-client hsms keep-logs';

/**
 * For `check` and `drill`, which watch SoftHSM2 by default. Their help shows their own options and
 * only the most common of the others.
 */
export function withWatchingOptions(command: Command): Command {
  const own = command.options.map((option) => option.name());
  withInstallationOptions(command, [
    ['Options:', own.join(' ')],
    ['The temporary cluster (keyspan run --help has more):', SHOWN],
  ]);
  const shown = [...own, ...SHOWN.split(' ')];
  for (const option of command.options) if (!shown.includes(option.name())) option.hideHelp();
  // after --softhsm, so that neither is the default
  return command.option('--no-softhsm', 'leave programs that load SoftHSM2 alone');
}
