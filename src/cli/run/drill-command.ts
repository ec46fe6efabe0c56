import { Option } from 'commander';
import type { ExitStatus } from '../../installation/child.js';
import type { DrillPlan } from '../../verdicts/drill/plan.js';
import type { Words } from '../../verdicts/runner/plan.js';
import type { Command } from '../command.js';
import { parseNames, parseTimeout } from './drill-options.js';
import { programOption } from './program-option.js';
import {
  addRunningCommand,
  handleRun,
  toRunPlan,
  withWatchingOptions,
  type RunOptions,
} from './running-command.js';

type Options = RunOptions & Omit<DrillPlan, 'programs'> & { readonly program?: readonly string[] };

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
  const rare = ['duration', 'call', 'junit', 'baseline', 'timeout'];
  handleRun(withWatchingOptions(command, rare), drill);
}

async function drill(options: Options, command: Words): Promise<ExitStatus> {
  const { only, report, junit, timeout, eachCall, call, strict, baseline, ...others } = options;
  const { mustRecover, severe, duration, program: programs, ...rest } = others;
  const rows = { only, eachCall, call, severe, duration, programs, timeout };
  const plan = { ...rows, strict, mustRecover, baseline, report, junit };
  const { runDrill } = await import('../../verdicts/drill/drill.js');
  return await runDrill(toRunPlan(rest, { command, watchesSoftHsm: true }), plan);
}
