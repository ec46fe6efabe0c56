import type { Command } from '../command.js';
import type { ExitStatus } from '../../installation/child.js';
import { nameVariable } from '../../settings/settings.js';
import { runCheck } from '../../verdicts/check/check.js';
import { refuse, type Words } from '../../verdicts/runner/plan.js';
import {
  expectErrorsOption,
  failOnWasteOption,
  noRequireWaitsOption,
  programOption,
} from './verdict-options.js';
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
    .option('--fips', 'judge by the rules of FIPS mode, even if the setting fips is false')
    .option('--no-fips', 'leave out the rules of FIPS mode, which is the stricter mode')
    .option('--require-waits', 'require waits, even if the setting requireWaits is false')
    .addOption(noRequireWaitsOption())
    .addOption(programOption('check only the calls of this program'))
    .option('--all', 'print all findings; by default, a terminal shows only one screen')
    .option('--report <file>', 'also write the report as JSON')
    .option('--junit <file>', 'also write the report as JUnit XML')
    .option('--baseline <file>', 'do not fail for findings that an earlier --report lists')
    .addOption(failOnWasteOption())
    .addOption(expectErrorsOption())
    .option('--no-fail', "exit with the command's code, even if there are findings");
  const rare = ['fips', 'require-waits', 'no-require-waits', 'junit', 'expect-errors', 'all'];
  handleRun(withWatchingOptions(command, rare), check);
}

async function check(options: Options, command: Words): Promise<ExitStatus> {
  const { fips, fail: fails, program: programs, ...others } = options;
  const { all, report, junit, baseline, expectErrors, failOnWaste, ...rest } = others;
  if (failOnWaste && !fails) refuse('Give either --fail-on-waste or --no-fail.');
  // a daemon has no flag that turns a setting off, so its variable would win
  for (const name of ['fips', 'requireWaits'] as const) {
    if (options[name] === false) delete process.env[nameVariable(name)];
  }
  // --fips adds only rules, and leaves the cluster's mode to the settings
  const settings = { ...rest, ...(fips === false && { fips }) };
  const demands = { fails, baseline, expectErrors, failOnWaste };
  const plan = { fips, programs, all, report, junit, ...demands };
  return await runCheck(toRunPlan(settings, { command, watchesSoftHsm: true }), plan);
}
