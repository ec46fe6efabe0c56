import type { Command } from '../command.js';
import type { ExitStatus } from '../../installation/child.js';
import { runCheck } from '../../verdicts/check/check.js';
import { refuse, type Words } from '../../verdicts/runner/plan.js';
import { expectErrorsOption, failOnWasteOption, programOption } from './verdict-options.js';
import {
  addRunningCommand,
  handleRun,
  toRunPlan,
  withWatchingOptions,
  type RunOptions,
} from './running-command.js';

interface Options extends RunOptions {
  readonly fips?: boolean;
  readonly fail: boolean;
  readonly program?: readonly string[];
  readonly all?: boolean;
  readonly report?: string;
  readonly junit?: string;
  readonly baseline?: string;
  readonly expectErrors?: boolean;
  readonly failOnWaste?: boolean;
}

/** `keyspan check` */
export function define(program: Command): void {
  const description = 'run a command, and report what KMS, IAM or CloudHSM would refuse';
  const command = addRunningCommand(program, 'check', description)
    .option(
      '--fips',
      'also report what a cluster in FIPS mode would refuse; FIPS mode is the default on AWS',
    )
    .addOption(programOption('check only the calls of this program'))
    .option('--all', 'print all findings; by default, a terminal shows only one screen')
    .option('--report <file>', 'also write the report as JSON')
    .option('--junit <file>', 'also write the report as JUnit XML')
    .option('--baseline <file>', 'do not fail for findings that an earlier --report lists')
    .addOption(failOnWasteOption())
    .addOption(expectErrorsOption())
    .option('--no-fail', "exit with the command's code, even if there are findings");
  handleRun(withWatchingOptions(command, ['junit', 'expect-errors', 'all']), check);
}

async function check(options: Options, command: Words): Promise<ExitStatus> {
  const { fips, fail: fails, program: programs, ...others } = options;
  const { all, report, junit, baseline, expectErrors, failOnWaste, ...rest } = others;
  if (failOnWaste && !fails) refuse('Give either --fail-on-waste or --no-fail.');
  const target = fips ? 'cloudhsm-fips' : 'cloudhsm';
  const demands = { fails, baseline, expectErrors, failOnWaste };
  const plan = { target, programs, all, report, junit, ...demands } as const;
  return await runCheck(toRunPlan(rest, { command, watchesSoftHsm: true }), plan);
}
