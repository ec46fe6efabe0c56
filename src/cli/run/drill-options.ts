import { InvalidArgumentError, Option } from 'commander';
import { KeyspanError } from '../../core/errors.js';
import { FAILURE_NAMES, type FailureName } from '../../protocol/keyspan/drill.js';
import type { Command } from '../command.js';
import { clearReports } from '../../verdicts/runner/report-file.js';
import { integer } from '../../terminal/option-values.js';
import { isSevere, takesDuration, type DrillOptions } from '../../verdicts/drill/drill-options.js';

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

function explainUnusedOption({ drill, drillExtras = {} }: DrillOptions): string | undefined {
  const { duration, severe } = drillExtras;
  if (drill === true) return duration && !severe ? '--duration needs --severe.' : undefined;
  if (duration && !drill?.some(takesDuration))
    return '--duration applies only to kms-hangs and kms-away, and --only names neither.';
  if (severe && !drill?.some(isSevere))
    return '--severe adds nothing to --only. Name the failures that last there instead.';
  return undefined;
}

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
    if (value === undefined || drill) continue;
    throw new KeyspanError('KeyspanUsage', `--drill-${name} needs --drill.`);
  }
  const unused = explainUnusedOption(options);
  if (unused) throw new KeyspanError('KeyspanUsage', unused);
  clearReports([drillReport, drillJunit], drillExtras?.baseline);
  return [{ drill, drillReport, drillJunit, drillTimeout, drillExtras }, rest];
}
