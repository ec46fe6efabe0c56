import type { ExitStatus } from '../../installation/child.js';
import type { Words } from '../../verdicts/runner/plan.js';
import { runOnce } from '../../verdicts/runner/single-run.js';
import type { Command } from '../command.js';
import { SEED_EXAMPLE } from '../start-options.js';
import {
  addRunningCommand,
  handleRun,
  toRunPlan,
  withInstallationOptions,
  type RunOptions,
} from './running-command.js';

/** `keyspan run`: all arguments after its own options belong to the command. */
export function define(program: Command): void {
  const description = 'run a command with a temporary cluster: keyspan run -- npm test';
  const command = addRunningCommand(program, 'run', description);
  command.addHelpText('after', 'A keyspan.config.yaml in this folder can hold the settings.');
  command.addHelpText('after', SEED_EXAMPLE);
  handleRun(withInstallationOptions(command), run);
}

async function run(options: RunOptions, command: Words): Promise<ExitStatus> {
  return await runOnce(toRunPlan(options, { command, watchesSoftHsm: false }));
}
