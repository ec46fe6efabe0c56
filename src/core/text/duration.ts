import { KeyspanError } from '../errors.js';
import { LIMITS } from '../limits.js';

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
