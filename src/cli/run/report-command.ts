import { Option } from 'commander';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, note } from '../../terminal/output.js';
import type { ReportPlan } from '../../verdicts/report/report.js';
import { refuse } from '../../verdicts/runner/plan.js';
import type { Command } from '../command.js';
import { expectErrorsOption, failOnWasteOption, noRequireWaitsOption } from './verdict-options.js';

interface Options extends SharedOptions, Omit<ReportPlan, 'source' | 'json'> {
  readonly dirs: readonly string[];
  readonly policy?: boolean;
  readonly reset?: boolean;
}

const OF_CHECK = [
  'report',
  'junit',
  'baseline',
  'expectErrors',
  'failOnWaste',
  'requireWaits',
  'all',
];

/** `keyspan report` */
export function define(program: Command): void {
  const policy = new Option(
    '--policy',
    'instead of checking the calls, print the IAM policy that they need',
  );
  const reset = new Option('--reset', 'forget the calls recorded so far');
  program
    .add('report', 'check the calls recorded so far, or print the IAM policy that they need')
    .argument(
      '[dirs...]',
      'folders with recorded calls; an installation writes one if you start it with --reports',
    )
    .addOption(policy.conflicts(OF_CHECK))
    .option(
      '--as <who>',
      'include only this caller\'s requests: role/NAME, a user name, an ARN or "root"',
    )
    .option('--all', 'print the whole report; by default, a terminal shows one screen')
    .option('--report <file>', 'also write the report as JSON')
    .option('--junit <file>', 'also write the report as JUnit XML')
    .option('--baseline <file>', 'do not fail for findings that an earlier --report lists')
    .addOption(failOnWasteOption().conflicts('as'))
    .addOption(expectErrorsOption())
    .addOption(noRequireWaitsOption())
    .addOption(reset.conflicts([...OF_CHECK, 'policy', 'as']))
    .handle(report);
}

async function report({ dirs, home, policy, reset, ...plan }: Options): Promise<number> {
  const [dir, ...further] = dirs;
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
  const source = dir === undefined ? findHome(home) : ([dir, ...further] as const);
  return await (policy ? reportPolicy : reportFindings)({ ...plan, source });
}
