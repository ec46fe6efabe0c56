import { Option } from 'commander';
import type { ExitStatus } from '../../installation/child.js';
import type { DrillPlan } from '../../verdicts/drill/plan.js';
import type { Words } from '../../verdicts/runner/plan.js';
import { integer } from '../../terminal/option-values.js';
import type { Command } from '../command.js';
import { parseNames, parseTimeout } from './drill-options.js';
import { expectErrorsOption, programOption } from './verdict-options.js';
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
    .option('--probe <command>', 'for a server: one request, which exits with 0 if it was served')
    .option('--probes <n>', 'how many must pass in a row; 200 by default', integer(1, 1_000_000))
    .option('--recover-within <seconds>', 'by when those must begin; 30 by default', parseTimeout)
    .option('--probe-timeout <seconds>', 'the time limit of each; 10 by default', parseTimeout)
    .option('--must-recover', 'also fail the rows whose program never recovered')
    .option('--all', 'on a terminal, also list the rows that passed')
    .option('--report <file>', 'also write the report as JSON')
    .option('--junit <file>', 'also write the report as JUnit XML')
    .option('--baseline <file>', 'accept the rows that failed in an earlier --report')
    .addOption(expectErrorsOption())
    .option('--timeout <seconds>', 'the time limit of each run', parseTimeout);
  const rare = ['duration', 'call', 'must-recover', 'junit', 'baseline', 'timeout'];
  rare.push('probes', 'recover-within', 'probe-timeout', 'expect-errors', 'all');
  handleRun(withWatchingOptions(command, rare), drill);
}

async function drill(options: Options, command: Words): Promise<ExitStatus> {
  const { only, report, junit, timeout, eachCall, call, strict, baseline, ...others } = options;
  const { mustRecover, severe, duration, all, program: programs, ...more } = others;
  const { probe, probes, recoverWithin, probeTimeout, expectErrors, ...rest } = more;
  const probing = { probe, probes, recoverWithin, probeTimeout };
  const rows = { only, eachCall, call, severe, duration, programs, timeout };
  const output = { all, report, junit };
  const plan = { ...rows, ...probing, ...output, strict, mustRecover, baseline, expectErrors };
  const { runDrill } = await import('../../verdicts/drill/drill.js');
  return await runDrill(toRunPlan(rest, { command, watchesSoftHsm: true }), plan);
}
