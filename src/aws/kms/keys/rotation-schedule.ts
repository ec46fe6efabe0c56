import type { KeyRecord } from '../records/records.js';

/** The schedule of automatic rotation, as AWS documents it. Pure. */
export type Rotation = NonNullable<KeyRecord['rotation']>;

const DAY_SECONDS = 86_400;
/**
 * A rotation that is overdue by more than this counts as missed, because the key was disabled or
 * the clock moved.
 */
const MISSED_SECONDS = DAY_SECONDS;
/** KMS API, ConflictException */
const IMMINENT_SECONDS = 20 * 60;

/** Whether the next automatic rotation is too close for a rotation on demand. */
export const isImminent = (now: number, { next }: Rotation): boolean =>
  next - now <= IMMINENT_SECONDS;

/** @param seconds since 1970, to the millisecond */
export const daysAfter = (seconds: number, days: number): number =>
  Math.round((seconds + days * DAY_SECONDS) * 1000) / 1000;

/**
 * The period starts when rotation is enabled, or when the period is changed.
 * @param now in seconds
 */
export const enabledAt = (now: number, periodDays: number): Rotation => ({
  periodDays,
  next: daysAfter(now, periodDays),
});

/**
 * The schedule after a rotation. A rotation on time keeps the schedule. Missed rotations are made
 * up with a single one, which restarts the period.
 * @param now the time of the rotation, in seconds
 */
export function rotatedAt(now: number, { periodDays, next }: Rotation): Rotation {
  const from = now - next < MISSED_SECONDS ? next : now;
  return { periodDays, next: daysAfter(from, periodDays) };
}
