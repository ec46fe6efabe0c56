import type { FailureName } from '../../protocol/keyspan/drill.js';
import { refuse } from '../runner/plan.js';

export interface DrillPlan {
  /** by default all failures that apply */
  readonly only?: readonly FailureName[] | undefined;
  /** the files for the report in JSON and in JUnit's XML */
  readonly report?: string | undefined;
  readonly junit?: string | undefined;
  /** the time limit of each run, in seconds */
  readonly timeout?: number | undefined;
  /** injects each failure into every kind of call, and not only into the most frequent one */
  readonly eachCall?: boolean | undefined;
  /** injects the failures only into this call */
  readonly call?: string | undefined;
  /** fails a row whose command exited with 0 without completing the operation */
  readonly strict?: boolean | undefined;
  /** fails a row whose program never recovered, even if the command exited with 0 */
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

/** Whether `--duration` sets how long a failure lasts. */
export const takesDuration = (name: FailureName): boolean =>
  name === 'kms-hangs' || name === 'kms-away';

/** Whether a drill leaves a failure out unless it has `--severe`. */
export const isSevere = (name: FailureName): boolean =>
  takesDuration(name) || name === 'library-stuck';

/** @throws KeyspanError KeyspanUsage if an option would have no effect */
export function validateDrillPlan(plan: DrillPlan): void {
  const { only, duration, severe, probe } = plan;
  if (probe?.trim() === '') refuse('--probe needs a command.');
  if (!probe && (plan.probes ?? plan.recoverWithin ?? plan.probeTimeout))
    refuse('--probes, --recover-within and --probe-timeout need --probe.');
  if (probe && plan.mustRecover) refuse('--probe always demands recovery. Omit --must-recover.');
  if (!only && duration && !severe) refuse('--duration needs --severe.');
  if (only && duration && !only.some(takesDuration))
    refuse('--duration applies only to kms-hangs and kms-away, and --only names neither.');
  if (only && severe && !only.some(isSevere))
    refuse('--severe adds nothing to --only. Name the failures that last there instead.');
}

/**
 * Formats the command line that repeats one row.
 * @param argv the arguments of this process, which end with the command
 */
export function formatRepetition(
  { name, call }: { readonly name: FailureName; readonly call?: string | undefined },
  { argv, command }: { readonly argv: readonly string[]; readonly command: readonly string[] },
): string {
  const start = argv.findIndex(
    (word, at) => /^(?:run|drill)$/.test(word) && argv[at - 1] !== '--home',
  );
  const own = argv.slice(start + 1, -command.length);
  const isValue = (word: string, at: number): boolean => {
    const [option, flag, value] = REPLACED.exec(own[at - 1] ?? '') ?? [];
    if (option === undefined || value !== undefined || flag === 'each-call') return false;
    return flag === undefined || !word.startsWith('-');
  };
  const isDuration = (word: string, at: number): boolean =>
    word.startsWith('--duration') || own[at - 1] === '--duration';
  const isUnused = (word: string, at: number): boolean =>
    word === '--' || word === '--severe' || (isDuration(word, at) && !takesDuration(name));
  const kept = own.filter(
    (word, at) => !isUnused(word, at) && !REPLACED.test(word) && !isValue(word, at),
  );
  const selection =
    argv[start] === 'run'
      ? ['run', `--drill=${name}`]
      : ['drill', '--only', name, ...(call === undefined ? [] : ['--call', call])];
  return ['keyspan', ...selection, ...kept, '--', ...command].map(quote).join(' ');
}

const quote = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;

/** The options that select rows or name reports. Those of the first group need no value. */
const REPLACED = /^--(?:(drill|each-call)|(?:drill-)?(?:report|junit)|only|call|baseline)(=.*)?$/s;
