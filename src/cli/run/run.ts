import { Option } from 'commander';
import { CHECK_TARGETS } from '../../protocol/keyspan/pkcs11-trace.js';
import type { Command } from '../command.js';
import { SEED_EXAMPLE } from '../start-options.js';
import { withDrillOptions } from './drill-options.js';
import { run, type RunOptions } from './execution.js';
import type { Words } from '../../verdicts/runner/launch.js';
import { addRunningCommand, withInstallationOptions } from './running-command.js';

/** `keyspan run`: all arguments after its own options belong to the command. */
export function define(program: Command): void {
  const description = 'run a command with a temporary cluster: keyspan run -- npm test';
  const check = new Option(
    '--check <target>',
    'report the PKCS #11 calls that CloudHSM would refuse',
  );
  const command = addRunningCommand(program, 'run', description)
    .addOption(check.choices(CHECK_TARGETS))
    .option('--check-report <file>', 'also write that report as JSON')
    .option('--check-baseline <file>', 'accept the findings of an earlier --check-report')
    .option(
      '--check-fail',
      'exit with 1 if that report has new findings, or no call reached Keyspan',
    );
  command.addHelpText('after', 'A keyspan.config.yaml in this folder can hold the settings.');
  command.addHelpText('after', SEED_EXAMPLE);
  withInstallationOptions(withDrillOptions(command)).handle(
    ({ command: words }: { command: Words }) =>
      // the options before `run` name the caller's own installation, which it leaves alone
      run({ ...command.opts<RunOptions>(), command: words }),
  );
}
