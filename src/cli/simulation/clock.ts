import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { findHome } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import type { ClockStatus } from '../../protocol/keyspan/operator.js';
import { callOperator, callLongRunning } from '../operator-client.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../global-options.js';
import { printResult } from '../terminal/output.js';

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
    .option(force, 'allow moving back: keyspan clock advance --force -- -1d')
    .handle(advanceClock);
  clock
    .add('reset', "reset the simulated clock to the machine's clock")
    .option(force, 'allow moving back')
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
  // `civil` is the older name, which scripts may still read
  return printResult(options, { simulated: status.civil, ...status }, clockText(status));
}

function clockText({ civil, real, offsetMs }: ClockStatus): string {
  if (offsetMs === 0) return line`${civil}, the same as the machine's clock`;
  const where = offsetMs > 0 ? 'ahead of' : 'behind';
  return line`${civil}, ${durationText(Math.abs(offsetMs))} ${where} the machine's clock (${real})`;
}

/** largest unit first */
const UNITS_MS = { w: 604_800_000, d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 } as const;
type Unit = keyof typeof UNITS_MS;
const DURATION = /^-?(?:\d{1,9}[wdhms])+$/;

/**
 * Parses a duration in weeks, days, hours, minutes and seconds; `-` makes it negative.
 * @throws KeyspanError KeyspanUsage
 */
export function durationMs(text: string): number {
  if (!DURATION.test(text)) {
    const message = `${text} is not a duration: write 30d, 12h or 2w, or combine w, d, h, m and s`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  let ms = 0;
  for (const [, count = '', unit] of text.matchAll(/(\d+)([wdhms])/g)) {
    ms += Number(count) * UNITS_MS[unit as Unit];
  }
  if (ms > LIMITS.simulated_offset_max_ms) {
    throw new KeyspanError('KeyspanUsage', `${text} is more than 50 years`);
  }
  return text.startsWith('-') ? -ms : ms;
}

/**
 * Formats a duration in the syntax that `durationMs` parses, without weeks or fractions of a
 * second.
 */
export function durationText(ms: number): string {
  let rest = Math.round(ms / 1_000) * 1_000;
  let text = '';
  for (const unit of ['d', 'h', 'm', 's'] as const) {
    const count = Math.floor(rest / UNITS_MS[unit]);
    rest -= count * UNITS_MS[unit];
    if (count > 0) text += `${count}${unit}`;
  }
  return text === '' ? '0s' : text;
}
