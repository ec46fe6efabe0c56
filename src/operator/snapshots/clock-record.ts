// The stored position of the simulated clock, which the operator and restores move.
import { LIMITS } from '../../core/limits.js';
import { int, object, oneOf, orElse } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { EntryChange } from '../../store/state-image.js';
import { decodeValue, encodeValue } from '../../store/value.js';

const VERSION = 2;
const max = LIMITS.simulated_offset_max_ms;
const schema = object({
  v: oneOf(1, VERSION),
  offsetMs: int({ min: -max, max }),
  /** new in version 2: the sum of all moves back */
  rewoundMs: orElse(int({ min: 0 }), 0),
});

export interface ClockRecord {
  readonly offsetMs: number;
  readonly rewoundMs: number;
}

/** A clock that was never moved has no record. */
export const UNMOVED_CLOCK: ClockRecord = { offsetMs: 0, rewoundMs: 0 };

/** @throws StoreCorrupt */
export const decodeClock = (entry: { readonly value: Uint8Array } | undefined): ClockRecord =>
  entry ? decodeValue(entry.value, schema) : UNMOVED_CLOCK;

/** The record after a move to this offset. */
export function encodeMovedClock(before: ClockRecord, offsetMs: number): Uint8Array {
  const rewoundMs = before.rewoundMs + Math.max(0, before.offsetMs - offsetMs);
  return encodeValue(VERSION, { offsetMs, rewoundMs });
}

/** Makes a restore give the clock its earlier offset, but go on counting its moves back. */
export function keepRewound(change: EntryChange): EntryChange {
  const { earlier, present } = change;
  if (present?.key !== KEYSPACE.clock) return change;
  const value = encodeMovedClock(decodeClock(present), decodeClock(earlier).offsetMs);
  return { earlier: { ...present, value }, present };
}
