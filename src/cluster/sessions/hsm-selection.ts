import type { HsmId } from '../../core/ids.js';
import type { HsmOperation } from '../../protocol/hsm/frames.js';
import { involvesRsa } from '../../protocol/hsm/vault-frames.js';

const SHORT: ReadonlySet<HsmOperation> = new Set<HsmOperation>([
  'encrypt',
  'decrypt',
  'reencrypt',
  'data-key',
  'random',
]);

/**
 * Whether an operation should go to the least busy HSM instead of the preferred one. Short
 * operations do not, because they take microseconds and can queue at one HSM.
 */
export function usesLeastBusyHsm(operation: HsmOperation, fields: object): boolean {
  return !SHORT.has(operation) || (operation === 'reencrypt' && involvesRsa(fields));
}

/** An HSM that could run an operation. */
export interface Candidate {
  readonly id: HsmId;
  /** whether it is accepting requests */
  readonly isActive: boolean;
  /** whether it has missed heartbeats, in which case others are preferred */
  readonly isLate?: boolean;
  /** whether it is on another machine, in which case those on this one are preferred */
  readonly isFar?: boolean | undefined;
  /** the number of pending requests */
  readonly inflight: number;
}

/**
 * Selects an HSM for a request: the preferred one, whose ENI received the request, or else the one
 * with the fewest pending requests. HSMs in `avoid` have failed or lack the key.
 * @param fillTo how many pending requests one HSM gets before the next is used. This suits
 * operations that are sent in batches and take less time than waking another HSM
 */
export function selectHsm<T extends Candidate>(
  candidates: readonly T[],
  preferred: HsmId | undefined,
  avoid?: ReadonlySet<HsmId>,
  fillTo = 0,
): T | undefined {
  let best: T | undefined;
  for (const candidate of candidates) {
    if (!candidate.isActive || avoid?.has(candidate.id) === true) continue;
    if (candidate.id === preferred && candidate.isLate !== true) return candidate;
    if (!best || isBetter(candidate, best, fillTo)) best = candidate;
  }
  return best;
}

/**
 * Selects an HSM for longer work: the one with the fewest pending requests, so that all cores are
 * used. The preferred HSM wins a tie.
 */
export function selectFreeHsm<T extends Candidate>(
  candidates: readonly T[],
  preferred: HsmId | undefined,
  avoid?: ReadonlySet<HsmId>,
): T | undefined {
  const least = selectHsm(candidates, undefined, avoid);
  const home = selectHsm(candidates, preferred, avoid);
  return home && least && home.inflight > least.inflight ? least : home;
}

function isBetter(one: Candidate, best: Candidate, fillTo: number): boolean {
  if (one.isLate !== best.isLate) return best.isLate === true;
  if (one.isFar !== best.isFar) return best.isFar === true;
  return best.inflight >= fillTo && one.inflight < best.inflight;
}

/** The union of two optional sets of HSMs. */
export function union(
  one: ReadonlySet<HsmId> | undefined,
  other: ReadonlySet<HsmId> | undefined,
): ReadonlySet<HsmId> | undefined {
  return one && other ? new Set([...one, ...other]) : (one ?? other);
}
