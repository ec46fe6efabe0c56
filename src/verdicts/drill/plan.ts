import { quoteWord } from '../../core/text/shell-words.js';
import type { FailureName } from '../../protocol/keyspan/drill/drill.js';
import { refuse } from '../runner/plan.js';

export interface DrillPlan {
  /** by default all failures that apply */
  readonly only?: readonly FailureName[] | undefined;
  /** the files for the report in JSON and in JUnit's XML */
  readonly report?: string | undefined;
  readonly junit?: string | undefined;
  /** lists each run, and shortens no explanation */
  readonly all?: boolean | undefined;
  /** the time limit of each run, in seconds */
  readonly timeout?: number | undefined;
  /** how many runs with a failure it makes at most */
  readonly maxRuns?: number | undefined;
  /** makes one run for each place, however many there are, and leaves no tests out */
  readonly exhaustive?: boolean | undefined;
  /** injects the failures only at the places with these names */
  readonly places?: readonly string[] | undefined;
  /** injects the failures only into these calls */
  readonly calls?: readonly string[] | undefined;
  /** injects the failures also into the calls of set-up and tear-down that are usually spared */
  readonly includeSetUp?: boolean | undefined;
  /** also fails a row that shows nothing, a server's lost request, and a partial drill */
  readonly strict?: boolean | undefined;
  /** judges the command as a server's script: the server must recover, but may lose a request */
  readonly mustRecover?: boolean | undefined;
  /** makes the command a server; a shell command that exits with 0 if it was served correctly */
  readonly probe?: string | undefined;
  /** how many must pass in a row */
  readonly probes?: number | undefined;
  /** how many seconds after the failure the first of those may pass */
  readonly recoverWithin?: number | undefined;
  /** in seconds */
  readonly probeTimeout?: number | undefined;
  /** adds the failures that last */
  readonly severe?: boolean | undefined;
  /** how many seconds `kms-hangs` and `kms-away` last */
  readonly duration?: number | undefined;
  /** the only programs whose calls count and can fail */
  readonly programs?: readonly string[] | undefined;
  /** an earlier report, whose failed rows are accepted */
  readonly baseline?: string | undefined;
  readonly expectErrors?: boolean | undefined;
}

/** A server is judged by its recovery, and not by the work that the command has done. */
export const isForServer = ({ probe, mustRecover }: DrillPlan): boolean =>
  probe !== undefined || mustRecover === true;

/** A saved report may become a baseline, which must have every failed row. */
export const stopsAtFailedRow = ({ report, junit, exhaustive, places }: DrillPlan): boolean =>
  report === undefined && junit === undefined && !exhaustive && places === undefined;

/** Whether `--duration` sets how long a failure lasts. */
export const takesDuration = (name: FailureName): boolean =>
  name === 'kms-hangs' || name === 'kms-away';

/** Whether a drill leaves a failure out unless it has `--severe`. */
export const isSevere = (name: FailureName): boolean =>
  takesDuration(name) || name === 'library-stuck';

/** @throws KeyspanError KeyspanUsage if an option would have no effect */
export function validateDrillPlan(plan: DrillPlan): void {
  validateProbing(plan);
  validateLastingFailures(plan);
}

function validateProbing({
  probe,
  probes,
  recoverWithin,
  probeTimeout,
  mustRecover,
}: DrillPlan): void {
  if (probe === undefined) {
    const hasProbeOption = [probes, recoverWithin, probeTimeout].some(Boolean);
    if (hasProbeOption) refuse('--probes, --recover-within and --probe-timeout need --probe.');
    return;
  }
  if (probe.trim() === '') refuse('--probe needs a command.');
  if (mustRecover) refuse('--probe always demands recovery. Omit --must-recover.');
}

function validateLastingFailures({ only, duration, severe }: DrillPlan): void {
  if (!only) {
    if (duration && !severe) refuse('--duration needs --severe.');
    return;
  }
  if (duration && !only.some(takesDuration)) {
    refuse('--duration applies only to kms-hangs and kms-away, and --only names neither.');
  }
  if (severe && !only.some(isSevere)) {
    refuse('--severe adds nothing to --only. Name the failures that last there instead.');
  }
}

export interface RowChoice {
  readonly name: FailureName;
  /** without any, the command tries all places of the failure */
  readonly places?: readonly string[];
  /** whether the place's own tests may not be enough */
  readonly needsAllTests?: boolean;
}

/**
 * Formats the command line that repeats one row.
 * @param argv the arguments of this process, which end with the command
 */
export function formatRepetition(
  choice: RowChoice,
  { argv, command }: { readonly argv: readonly string[]; readonly command: readonly string[] },
): string {
  const { name, places = [], needsAllTests } = choice;
  const start = argv.findIndex((word, at) => word === 'drill' && argv[at - 1] !== '--home');
  const own = argv.slice(start + 1, -command.length);
  const kept = own.filter((word, at) => isKept({ word, previous: own[at - 1] ?? '' }, name));
  const selection = ['drill', '--only', name, ...places.flatMap((place) => ['--place', place])];
  if (needsAllTests) selection.push('--exhaustive');
  return ['keyspan', ...selection, ...kept, '--', ...command].map(quoteWord).join(' ');
}

interface Argument {
  readonly word: string;
  readonly previous: string;
}

/** Whether one of the drill's own arguments still applies when only this failure is repeated. */
function isKept({ word, previous }: Argument, name: FailureName): boolean {
  if (['--', '--severe', '--all'].includes(word)) return false;
  if (REPLACED.test(word) || expectsReplacedValue(previous)) return false;
  if (word.startsWith('--duration') || previous === '--duration') return takesDuration(name);
  return true;
}

const expectsReplacedValue = (option: string): boolean =>
  REPLACED.test(option) && !option.includes('=');

/** The options that select rows or name reports. */
const REPLACED = /^--(?:max-runs|report|junit|only|call|place|baseline)(?:=|$)/;
