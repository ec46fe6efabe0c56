import { Option } from 'commander';
import type { ExitStatus } from '../../installation/child.js';
import type { FailureName } from '../../protocol/keyspan/drill.js';
import { CHECK_TARGETS, type CheckTarget } from '../../protocol/keyspan/pkcs11-trace.js';
import { refuse, type Words } from '../../verdicts/runner/plan.js';
import { runOnce } from '../../verdicts/runner/single-run.js';
import type { Command } from '../command.js';
import { SEED_EXAMPLE } from '../start-options.js';
import { parseNames, parseTimeout } from './drill-options.js';
import {
  addRunningCommand,
  handleRun,
  toRunPlan,
  withInstallationOptions,
  type RunOptions,
} from './running-command.js';

/** With the earlier spellings of `keyspan check` and `keyspan drill`. */
interface Options extends RunOptions {
  readonly check?: CheckTarget;
  readonly checkReport?: string;
  readonly checkBaseline?: string;
  readonly checkFail?: boolean;
  readonly drill?: true | readonly FailureName[];
  /** what all `--drill` options ask for together: the default failures, and named ones */
  readonly drillsDefault?: true;
  readonly drillNames?: readonly FailureName[];
  readonly drillReport?: string;
  readonly drillJunit?: string;
  readonly drillTimeout?: number;
}

/** `keyspan run`: all arguments after its own options belong to the command. */
export function define(program: Command): void {
  const description = 'run a command with a temporary cluster: keyspan run -- npm test';
  const check = new Option(
    '--check <target>',
    'report the PKCS #11 calls that CloudHSM would refuse',
  );
  const drill = new Option(
    '--drill [failures]',
    'repeat the command, injecting a different AWS failure each time',
  );
  const command = addRunningCommand(program, 'run', description)
    .addOption(check.choices(CHECK_TARGETS))
    .option('--check-report <file>', 'also write the report of --check as JSON')
    .option(
      '--check-baseline <file>',
      'do not fail for findings that an earlier --check-report lists',
    )
    .option(
      '--check-fail',
      'exit with 1 if --check has findings that are not in the baseline, or saw no call at all',
    )
    .addOption(drill.argParser((text) => parseNames(text)).conflicts('check'))
    .option('--drill-report <file>', "also write the drill's report as JSON")
    .option('--drill-junit <file>', "also write the drill's report as JUnit XML")
    .option('--drill-timeout <seconds>', 'the time limit of each run', parseTimeout);
  command.on('option:drill', (value: string | null) => addDrill(command, value));
  command.addHelpText('after', 'A keyspan.config.yaml in this folder can hold the settings.');
  command.addHelpText('after', SEED_EXAMPLE);
  handleRun(withInstallationOptions(command), run);
}

/** Commander keeps only the last value of an option whose value is optional. */
function addDrill(command: Command, value: string | null): void {
  const earlier = command.getOptionValue('drillNames') as Options['drillNames'];
  if (value === null) command.setOptionValue('drillsDefault', true);
  else command.setOptionValue('drillNames', parseNames(value, earlier));
}

async function run(options: Options, command: Words): Promise<ExitStatus> {
  const { check, checkReport, checkBaseline, checkFail, ...others } = options;
  const { drill, drillsDefault, drillNames, ...more } = others;
  const { drillReport, drillJunit, drillTimeout, ...rest } = more;
  const ofDrill = { report: drillReport, junit: drillJunit, timeout: drillTimeout };
  const ofCheck = { fail: checkFail, report: checkReport, baseline: checkBaseline };
  if (!drill) refuseAny(ofDrill, (name) => `--drill-${name} needs --drill.`);
  if (!check) refuseAny(ofCheck, (name) => `--check-${name} needs --check cloudhsm.`);
  const plan = toRunPlan(rest, { command, watchesSoftHsm: false });
  if (drill) {
    const { runDrill } = await import('../../verdicts/drill/drill.js');
    const failures = drillsDefault ? { also: drillNames } : { only: drillNames };
    return await runDrill(plan, { ...ofDrill, ...failures });
  }
  if (!check) return await runOnce(plan);
  const { runCheck } = await import('../../verdicts/check/check.js');
  return await runCheck(plan, { ...ofCheck, target: check, fails: checkFail === true });
}

function refuseAny(given: object, explain: (name: string) => string): void {
  for (const [name, value] of Object.entries(given)) if (value !== undefined) refuse(explain(name));
}
