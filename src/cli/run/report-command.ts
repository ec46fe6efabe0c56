import { Option } from 'commander';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, note } from '../../terminal/output.js';
import type { ReportPlan } from '../../verdicts/report/report.js';
import { refuse } from '../../verdicts/runner/plan.js';
import type { Command } from '../command.js';
import { expectErrorsOption, failOnWasteOption } from './verdict-options.js';

interface Options extends SharedOptions, Omit<ReportPlan, 'source' | 'json'> {
  readonly dir?: string;
  readonly policy?: boolean;
  readonly reset?: boolean;
}

const OF_CHECK = ['report', 'junit', 'baseline', 'expectErrors', 'failOnWaste', 'all'];

/** `keyspan report` */
export function define(program: Command): void {
  const policy = new Option('--policy', 'print the IAM policy that was used instead');
  const reset = new Option('--reset', 'begin a new record');
  program
    .add('report', 'check all that the installation has seen, or print the policy that was used')
    .argument('[dir]', 'judge the records in this folder of --reports instead')
    .addOption(policy.conflicts(OF_CHECK))
    .option('--as <who>', 'only the requests of role/NAME, a user, an ARN, or root')
    .option('--all', 'print the whole report on a terminal too, instead of one screen')
    .option('--report <file>', 'also write the report as JSON')
    .option('--junit <file>', 'also write the report as JUnit XML')
    .option('--baseline <file>', 'accept the findings of an earlier --report')
    .addOption(failOnWasteOption().conflicts('as'))
    .addOption(expectErrorsOption())
    .addOption(reset.conflicts([...OF_CHECK, 'policy', 'as']))
    .handle(report);
}

async function report({ dir, home, policy, reset, ...plan }: Options): Promise<number> {
  if (plan.as === '') refuse('--as is empty. Give role/NAME, a user, an ARN, or root.');
  if (dir !== undefined && home !== undefined) refuse('Give either a folder or --home.');
  if (reset) {
    if (dir !== undefined)
      refuse('--reset is for a running installation. Delete the files instead.');
    await callOperator(findHome(home), 'OwnRecordReset');
    note('A new record has begun.');
    return EXIT.ok;
  }
  const { reportFindings, reportPolicy } = await import('../../verdicts/report/report.js');
  return await (policy ? reportPolicy : reportFindings)({ ...plan, source: dir ?? findHome(home) });
}
