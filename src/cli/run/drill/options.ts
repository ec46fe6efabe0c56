import { InvalidArgumentError, Option } from 'commander';
import { KeyspanError } from '../../../core/errors.js';
import { FAILURE_NAMES, type FailureName } from '../../../protocol/keyspan/drill.js';
import type { Command } from '../../command.js';
import { requireWritableOutput } from '../../files/file-target.js';
import { integer } from '../../terminal/option-values.js';

export interface DrillOptions {
  /** `true` for all failures that apply */
  readonly drill?: true | readonly FailureName[] | undefined;
  /** the files for the report in JSON and in JUnit's XML */
  readonly drillReport?: string | undefined;
  readonly drillJunit?: string | undefined;
  /** seconds */
  readonly drillTimeout?: number | undefined;
  /** the options that only `keyspan drill` has */
  readonly drillExtras?: DrillExtras | undefined;
}

export interface DrillExtras {
  /** injects each failure into every kind of call, and not only into the most frequent one */
  readonly eachCall?: boolean | undefined;
  /** injects the failures only into this call */
  readonly call?: string | undefined;
  /** fails a row whose command exited with 0 without completing the operation */
  readonly strict?: boolean | undefined;
  /** an earlier report, whose failed rows are accepted */
  readonly baseline?: string | undefined;
}

export const parseTimeout = integer(1, 86_400);

export function parseNames(text: string): FailureName[] {
  const names = [...new Set(text.split(','))];
  const isKnown = (name: string): name is FailureName =>
    FAILURE_NAMES.includes(name as FailureName);
  if (names.every(isKnown)) return names;
  const known = FAILURE_NAMES.join(', ');
  throw new InvalidArgumentError(`The failures are ${known}. Put -- before the command.`);
}

export const withDrillOptions = (command: Command): Command =>
  command
    .addOption(
      new Option('--drill [failures]', 'repeat the command with each failure that AWS can have')
        .argParser(parseNames)
        .conflicts('check'),
    )
    .option('--drill-report <file>', "also write the drill's report as JSON")
    .option('--drill-junit <file>', "also write the drill's report as JUnit XML")
    .option('--drill-timeout <seconds>', 'the time limit of each run', parseTimeout);

/**
 * Separates the drill's options from the others, and checks them before a cluster starts.
 * @throws KeyspanError KeyspanUsage
 */
export function takeDrillOptions<T extends DrillOptions>(
  options: T,
): [DrillOptions, Omit<T, keyof DrillOptions>] {
  const { drill, drillReport, drillJunit, drillTimeout, drillExtras, ...rest } = options;
  const given = { report: drillReport, junit: drillJunit, timeout: drillTimeout };
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    if (!drill) throw new KeyspanError('KeyspanUsage', `--drill-${name} needs --drill.`);
    if (typeof value === 'string') requireWritableOutput(value);
  }
  return [{ drill, drillReport, drillJunit, drillTimeout, drillExtras }, rest];
}

const quote = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;

/** The options that select rows or name reports. Those of the first group need no value. */
const REPLACED = /^--(?:(drill|each-call)|(?:drill-)?(?:report|junit)|only|call|baseline)(=.*)?$/s;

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
  const kept = own.filter(
    (word, at) => word !== '--' && !REPLACED.test(word) && !isValue(word, at),
  );
  const selection =
    argv[start] === 'run'
      ? ['run', `--drill=${name}`]
      : ['drill', '--only', name, ...(call === undefined ? [] : ['--call', call])];
  return ['keyspan', ...selection, ...kept, '--', ...command].map(quote).join(' ');
}
