import { findHome } from '../../home/find-home.js';
import { durationMs, durationText } from '../../core/text/duration.js';
import { line } from '../../core/text/printable-text.js';
import type {
  ClockLosses,
  ClockStatus,
  KeyLosses,
  NamedBackup,
  NamedKmsKey,
} from '../../protocol/clock-status.js';
import { callOperator, callLongRunning } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { note, printResult } from '../../terminal/output.js';
import { addHome } from '../../terminal/advised-home.js';

export function define(program: Command): void {
  const clock = program.add(
    'clock',
    'the simulated clock, which drives deletions, rotations, backups and dates in policies',
  );
  const force = '--force';
  clock
    .add('show', "show the simulated time and its offset from the machine's clock")
    .handle(showClock);
  clock
    .add(
      'advance',
      'advance the simulated clock and wait for rotations and deletions that become due',
    )
    .argument('<duration>', '30d, 12h, 2w, or a combination of w, d, h, m and s')
    .option(force, 'allow a negative duration: keyspan clock advance --force -- -1d')
    .handle(advanceClock);
  clock
    .add('reset', "reset the simulated clock to the machine's clock")
    .option(force, 'allow the clock to move back')
    .handle(resetClock);
}

async function showClock(options: SharedOptions): Promise<number> {
  return show(options, await callOperator(findHome(options.home), 'ClockShow'));
}

/**
 * Advances the simulated clock and waits until all work that becomes due has finished.
 * @param duration such as `30d`, `12h` or `1w2d`
 */
async function advanceClock(
  options: SharedOptions & { readonly duration: string; readonly force?: boolean },
): Promise<number> {
  const params = { byMs: durationMs(options.duration), force: options.force ?? false };
  return show(options, await callLongRunning(findHome(options.home), 'ClockAdvance', params));
}

async function resetClock(options: SharedOptions & { readonly force?: boolean }): Promise<number> {
  const params = { force: options.force ?? false };
  return show(options, await callLongRunning(findHome(options.home), 'ClockReset', params));
}

function show(options: SharedOptions, status: ClockStatus): number {
  const code = printResult(options, status, clockText(status));
  if (status.destroyed && !options.json) note(formatLosses(status.destroyed));
  if (status.postponed && !options.json) note(formatPostponed(status.postponed));
  if (status.overdueBackups && !options.json) note(formatOverdue(status.overdueBackups));
  return code;
}

const nameKey = ({ arn, aliases }: NamedKmsKey): string =>
  aliases.length > 0 ? `${arn} (${aliases.join(', ')})` : arn;

const nameBackup = ({ id, cluster, created }: NamedBackup): string =>
  `${id} (${cluster}, ${created})`;

const list = (heading: string, names: readonly string[]): string[] =>
  names.length > 0 ? [heading, ...names.map((name) => line`  ${name}`)] : [];

function formatPostponed({ keys, materials }: KeyLosses): string {
  return [
    ...list('These keys have reached their deletion date, and cannot be used:', keys.map(nameKey)),
    ...list('Imported material of these keys has expired:', materials.map(nameKey)),
    'They have not been destroyed, because the store is an old copy. Adopting it destroys them.',
    addHome('To keep them, move the clock back first: keyspan clock reset --force'),
  ].join('\n');
}

function formatOverdue(backups: readonly NamedBackup[]): string {
  const heading = 'These backups are past their retention, and stay only while they are needed:';
  return [
    ...list(heading, backups.map(nameBackup)),
    "A cluster's latest backup is deleted as soon as an HSM takes a new one.",
    'To keep a backup, mark it NeverExpires with ModifyBackupAttributes.',
  ].join('\n');
}

function formatLosses({ keys, materials, backupDetails }: ClockLosses): string {
  return [
    ...list('These keys have reached their deletion date, and are deleted:', keys.map(nameKey)),
    ...list('Imported material of these keys has expired:', materials.map(nameKey)),
    ...list('These backups have expired, and are being deleted:', backupDetails.map(nameBackup)),
    'Moving the clock back does not undo this. To avoid it, see `keyspan clock advance --help`.',
  ].join('\n');
}

function clockText({ simulated, real, offsetMs }: ClockStatus): string {
  if (offsetMs === 0) return line`${simulated}, the same as the machine's clock`;
  const where = offsetMs > 0 ? 'ahead of' : 'behind';
  const distance = durationText(Math.abs(offsetMs));
  return line`${simulated}, ${distance} ${where} the machine's clock (${real})`;
}
