import { Option } from 'commander';
import type { FailureName } from '../../protocol/keyspan/drill.js';
import type { Command } from '../command.js';
import { run, type RunOptions } from './execution.js';
import type { Words } from '../../verdicts/runner/launch.js';
import { programOption } from './program-option.js';
import { addRunningCommand, withWatchingOptions } from './running-command.js';
import type { DrillExtras } from '../../verdicts/drill/drill-options.js';
import { parseNames, parseTimeout } from './drill-options.js';

interface Options extends RunOptions, DrillExtras {
  readonly only?: readonly FailureName[];
  readonly report?: string;
  readonly junit?: string;
}

/** `keyspan drill` */
export function define(program: Command): void {
  const description = 'repeat a command with each failure that AWS can have';
  const call = new Option('--call <name>', 'hit only this call, such as C_Decrypt or kms:Decrypt');
  const command = addRunningCommand(program, 'drill', description)
    .option('--only <failures>', 'only these failures, such as hsm-dies,login-lost', parseNames)
    .option('--severe', 'add the failures that last, which can take minutes')
    .option('--duration <seconds>', 'how long kms-hangs and kms-away last', parseTimeout)
    .addOption(programOption('hit only the calls of this program'))
    .option('--each-call', 'hit each kind of call, and not only the most frequent one')
    .addOption(call.conflicts('eachCall'))
    .option('--strict', 'also fail the rows that are unfinished or show nothing')
    .option('--must-recover', 'also fail the rows whose program never recovered')
    .option('--report <file>', 'also write the report as JSON')
    .option('--junit <file>', 'also write the report as JUnit XML')
    .option('--baseline <file>', 'accept the rows that failed in an earlier --report')
    .option('--timeout <seconds>', 'the time limit of each run', parseTimeout);
  withWatchingOptions(command, ['duration', 'call', 'junit', 'baseline', 'timeout']).handle(
    ({ command: words }: { command: Words }) =>
      run({ ...translate(command.opts<Options>()), command: words }),
  );
}

function translate(options: Options): RunOptions {
  const { only, report, junit, timeout, eachCall, call, strict, baseline, ...others } = options;
  const { mustRecover, severe, duration, program, ...rest } = others;
  return {
    ...rest,
    watchesSoftHsm: true,
    drill: only ?? true,
    drillReport: report,
    drillJunit: junit,
    drillTimeout: timeout,
    drillExtras: { eachCall, call, strict, baseline, mustRecover, severe, duration, program },
  };
}
