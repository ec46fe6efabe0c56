import { Option } from 'commander';
import type { Command } from '../command.js';
import { run, type RunOptions } from './execution.js';
import type { Words } from '../../verdicts/runner/launch.js';
import { programOption } from './program-option.js';
import { addRunningCommand, withWatchingOptions } from './running-command.js';

interface Options extends RunOptions {
  readonly fips?: boolean;
  readonly fail?: boolean;
  readonly program?: readonly string[];
  readonly all?: boolean;
  readonly report?: string;
  readonly junit?: string;
  readonly baseline?: string;
}

/** `keyspan check` */
export function define(program: Command): void {
  const description = 'run a command, and report what CloudHSM or KMS would refuse';
  const command = addRunningCommand(program, 'check', description)
    .option('--fips', "also apply the rules of FIPS mode, which is AWS's default")
    .addOption(programOption('check only the calls of this program'))
    .option('--all', 'print every finding, and not only one screen')
    .option('--report <file>', 'also write the report as JSON')
    .option('--junit <file>', 'also write the report as JUnit XML')
    .option('--baseline <file>', 'accept the findings of an earlier --report')
    .addOption(new Option('--fail').hideHelp())
    .option('--no-fail', "exit with the command's code, even if there are findings");
  withWatchingOptions(command, ['junit']).handle(({ command: words }: { command: Words }) =>
    run({ ...translate(command.opts<Options>()), command: words }),
  );
}

const translate = ({
  fips,
  fail = true,
  all,
  program,
  report,
  junit,
  baseline,
  ...rest
}: Options): RunOptions => ({
  ...rest,
  watchesSoftHsm: true,
  check: fips ? 'cloudhsm-fips' : 'cloudhsm',
  checkFail: fail,
  checkAll: all,
  checkPrograms: program,
  checkReport: report,
  checkJunit: junit,
  checkBaseline: baseline,
});
