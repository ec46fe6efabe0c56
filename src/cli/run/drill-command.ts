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

type Options = RunOptions &
  Omit<DrillPlan, 'programs' | 'calls' | 'places'> & {
    readonly place?: readonly string[];
    readonly program?: readonly string[];
    readonly call?: readonly string[];
  };

const collect = (name: string, earlier: readonly string[] = []): string[] => [...earlier, name];

const RARE_OPTIONS = [
  'duration',
  'max-runs',
  'exhaustive',
  'severe',
  'program',
  'call',
  'place',
  'must-recover',
  'timeout',
  'probes',
  'recover-within',
  'probe-timeout',
  'expect-errors',
  'all',
];

/** The options that choose where a failure is injected. */
function createPlaceOptions(): Record<'call' | 'exhaustive' | 'place', Option> {
  const call = new Option(
    '--call <name>',
    'inject failures only into this call, such as C_Decrypt or kms:Decrypt; repeatable',
  ).argParser(collect);
  const exhaustive = new Option(
    '--exhaustive',
    'make one run for each place, however many: each call, with each key, in each process',
  );
  const place = new Option(
    '--place <name>',
    'inject failures only at this place, as a row names it; repeatable',
  ).argParser(collect);
  return { call, exhaustive, place };
}

/** `keyspan drill` */
export function define(program: Command): void {
  const description = 'run a command repeatedly, injecting a different AWS failure each time';
  const { call, exhaustive, place } = createPlaceOptions();
  const command = addRunningCommand(program, 'drill', description)
    .option(
      '--only <failures>',
      'inject only these failures (example: hsm-dies,login-lost); repeatable',
      parseNames,
    )
    .option('--severe', 'also inject long-lasting failures; the drill can then take minutes')
    .option(
      '--duration <seconds>',
      'the duration of the failures `kms-hangs` and `kms-away`',
      parseTimeout,
    )
    .addOption(programOption("inject failures only into this program's calls"))
    .addOption(call)
    .addOption(exhaustive.conflicts('maxRuns'))
    .addOption(place.conflicts('call'))
    .option('--include-set-up', 'spare no call of a set-up or a tear-down')
    .option(
      '--max-runs <n>',
      'make at most this many runs with a failure; 60 by default',
      integer(1, 1_000_000),
    )
    .option(
      '--strict',
      'also fail if a run is "inconclusive" or "not reached", or if the result is partial',
    )
    .option(
      '--probe <command>',
      'a command that sends your server one request, and exits with 0 on success',
    )
    .option(
      '--probes <n>',
      'how many probes must pass in a row; 200 by default',
      integer(1, 1_000_000),
    )
    .option(
      '--recover-within <seconds>',
      'how long your server may take to recover after a failure ends; 30 by default',
      parseTimeout,
    )
    .option(
      '--probe-timeout <seconds>',
      'the time limit of each probe; 10 by default',
      parseTimeout,
    )
    .option(
      '--must-recover',
      'the command sends requests to a server, which may lose some but must recover',
    )
    .option('--all', 'list each run, and shorten no explanation')
    .option('--report <file>', 'also write the report as JSON')
    .option('--junit <file>', 'also write the report as JUnit XML')
    .option('--baseline <file>', 'do not fail for runs that an earlier --report lists as failed')
    .addOption(expectErrorsOption())
    .option('--timeout <seconds>', 'the time limit of each run', parseTimeout);
  handleRun(withWatchingOptions(command, RARE_OPTIONS), drill);
}

async function drill(options: Options, command: Words): Promise<ExitStatus> {
  const {
    only,
    report,
    junit,
    timeout,
    maxRuns,
    call: calls,
    exhaustive,
    place: places,
    includeSetUp,
    strict,
    baseline,
    ...others
  } = options;
  const { mustRecover, severe, duration, all, program: programs, ...more } = others;
  const { probe, probes, recoverWithin, probeTimeout, expectErrors, ...rest } = more;
  const probing = { probe, probes, recoverWithin, probeTimeout };
  const rows = { only, maxRuns, calls, exhaustive, places, severe, duration, programs, timeout };
  const output = { all, report, junit };
  const demands = { strict, mustRecover, baseline, expectErrors };
  const plan = { ...rows, ...probing, ...output, ...demands, includeSetUp };
  const { runDrill } = await import('../../verdicts/drill/drill.js');
  return await runDrill(toRunPlan(rest, { command, watchesSoftHsm: true }), plan);
}
