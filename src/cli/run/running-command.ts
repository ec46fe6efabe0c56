// What `keyspan run`, `check`, `drill` and `permissions` have in common on the command line.
import { listInheritedDescriptors } from '../../core/processes/inherited-descriptors.js';
import type { ExitStatus } from '../../installation/child.js';
import type { EphemeralOptions } from '../../installation/ephemeral-installation.js';
import type { RoutingOptions } from '../../installation/routing/service-endpoints.js';
import { readOuterCommands } from '../../installation/nested-runs/outer-commands.js';
import { exitAs } from '../../verdicts/runner/exit-status.js';
import type { RunPlan, Words } from '../../verdicts/runner/plan.js';
import { FLAGS_WITHOUT_RECOVERY } from '../../settings/flags.js';
import type { Command } from '../command.js';
import { shortenHelp } from '../help/layout.js';
import { withRouting } from '../shared-options.js';
import { MACHINE_OPTIONS, withStartOptions } from '../start-options.js';

/** The command line loads this file before it uses any stream. */
const descriptors = listInheritedDescriptors();

/** The options that all four commands have. */
export type RunOptions = EphemeralOptions &
  RoutingOptions &
  Partial<Pick<RunPlan, 'home' | 'as' | 'includeTestKey' | 'keepLogs'>>;

/** @param options without those of the command itself */
export function toRunPlan(
  { home, as, includeTestKey, keepLogs, ...others }: RunOptions,
  own: Pick<RunPlan, 'command' | 'watchesSoftHsm'>,
): RunPlan {
  const { perService, except, with: extras, keepAws, ...settings } = others;
  const routing = { perService, except, with: extras, keepAws };
  const found = { descriptors, outerCommands: readOuterCommands() };
  return { ...own, ...found, home, as, includeTestKey, keepLogs, settings, routing };
}

/** Leaves out the options before the command's name, which select the caller's installation. */
export function handleRun(
  command: Command,
  run: (options: never, words: Words) => Promise<ExitStatus>,
): void {
  command.handle(({ command: words }: { command: Words }) =>
    exitAs(() => run(command.opts<never>(), words)),
  );
}

export const addRunningCommand = (program: Command, name: string, description: string): Command =>
  program
    .command(name)
    .description(description)
    .argument('<command...>', 'the command with its arguments, after --')
    .passThroughOptions();

const COMMON = 'cloudhsm token seed as hsms keep-logs';
const HELP = {
  as: 'run the command as this IAM role or user: role/NAME, a user name or an ARN',
  common: `softhsm ${COMMON} region keep-aws per-service`,
};

/** Adds the options of the temporary installation. Add a command's own options first. */
export function withInstallationOptions(command: Command, help = HELP): Command {
  command
    .option('--as <who>', help.as)
    .option('--include-test-key', "apply the role even to a test kit's own clients")
    .option(
      '--home <path>',
      'where to put the installation, which is deleted afterwards; by default a temporary folder',
    )
    .option('--keep-logs <dir>', 'copy the logs to a directory if the command fails');
  const flags = FLAGS_WITHOUT_RECOVERY.filter(({ name }) => name !== 'ephemeral');
  withStartOptions(withRouting(command), flags);
  shortenHelp(command, help.common);
  // they are still parsed, so that the daemon can say why it refuses them
  const refused = MACHINE_OPTIONS.split(' ');
  for (const option of command.options) if (refused.includes(option.name())) option.hideHelp();
  return command;
}

/**
 * For `check` and `drill`, which watch SoftHSM2 by default.
 * @param rare the command's own options that only `--help --all` shows
 */
export function withWatchingOptions(command: Command, rare: readonly string[] = []): Command {
  const own = command.options.map((option) => option.name());
  const usual = [...new Set([...own, 'module', 'fips'])].filter((name) => !rare.includes(name));
  withInstallationOptions(command);
  shortenHelp(command, [...usual, COMMON].join(' '));
  // after --softhsm, so that neither is the default
  return command.option('--no-softhsm', 'do not watch programs that load SoftHSM2');
}
