import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterCheck, HsmCheck } from '../../protocol/keyspan/repair-actions.js';
import { isPartitionPurpose } from '../partitions/catalog.js';
import { OBJECT_PURPOSE, type LedgerEntry } from '../keys/key-ledger.js';
import { countCopies, type Placed } from '../records/member.js';
import { describeLost, findLost } from './lost-keys.js';
import type { Difference, Differences } from './reconcile.js';

/** The state of one HSM. `held` and `differences` are undefined if it did not respond. */
export interface MemberInspection extends Placed {
  readonly id: string;
  readonly state: string;
  /** whether it should be running, but its last start has failed. A new start may be in progress */
  readonly hasFailed?: boolean;
  readonly held: ReadonlySet<HsmKeyId> | undefined;
  readonly differences: Differences | undefined;
  /** damage to its token, beyond the differences */
  readonly damage?: readonly string[];
}

/** The state of each HSM, and the ledger as read just afterwards. */
export interface ClusterInspection {
  readonly ledger: ReadonlyMap<HsmKeyId, LedgerEntry>;
  readonly members: readonly MemberInspection[];
}

/**
 * Keeps only the differences found by both inspections, which filters out keys that were being
 * copied during one of them.
 */
export function commonDifferences(
  before: ClusterInspection,
  now: ClusterInspection,
): ClusterInspection {
  const stays = ([key, { state }]: readonly [HsmKeyId, LedgerEntry]): boolean =>
    state === 'live' || before.ledger.get(key)?.state === state;
  const examined = now.members.map((one) => {
    const earlier = before.members.find(({ id }) => id === one.id)?.differences;
    if (!one.differences || !earlier) return one;
    const both = (kind: Difference): HsmKeyId[] => {
      const had = new Set(earlier[kind]);
      return one.differences?.[kind].filter((key) => had.has(key)) ?? [];
    };
    const differences = {
      missing: both('missing'),
      damaged: both('damaged'),
      superseded: both('superseded'),
      ahead: both('ahead'),
      discard: both('discard'),
      unknown: both('unknown'),
      conflicting: both('conflicting'),
    };
    // a key that is missing in only one inspection is still being copied
    const lacked = new Set(earlier.missing);
    const inTransit = one.differences.missing.filter((key) => !lacked.has(key));
    return { ...one, held: new Set([...(one.held ?? []), ...inTransit]), differences };
  });
  return { ledger: new Map([...now.ledger].filter(stays)), members: examined };
}

/** Summarizes an inspection. */
export function summarize(
  { ledger, members: examined }: ClusterInspection,
  needed: number,
): ClusterCheck {
  const counts = { live: 0, intents: 0, destroyed: 0, underReplicated: 0, lost: 0 };
  for (const [key, { state, purpose }] of ledger) {
    if (state === 'intent') counts.intents += 1;
    else if (state !== 'live') counts.destroyed += 1;
    else if (purpose !== OBJECT_PURPOSE && !isPartitionPurpose(purpose)) counts.live += 1;
    if (state !== 'live') continue;
    const holders = examined.filter(({ held }) => held?.has(key));
    if (holders.length === 0) counts.lost += 1;
    else if (countCopies(holders, examined) < needed) counts.underReplicated += 1;
  }
  const hsms = examined.map((one) => hsmCheck(one));
  const clean =
    counts.underReplicated + counts.lost + counts.destroyed === 0 &&
    hsms.every((hsm) => isClean(hsm)) &&
    !examined.some(({ hasFailed }) => hasFailed);
  const lost = [...findLost(examined.map(({ differences }) => differences))];
  const lostKeys = describeLost(lost.slice(0, LIMITS.check_keys_listed_max), ledger);
  return { clean, ...counts, hsms, ...(lost.length > 0 && { lostKeys }) };
}

function hsmCheck({ id, state, held, differences, damage = [] }: MemberInspection): HsmCheck {
  const count = (kind: Difference): number => differences?.[kind].length ?? 0;
  return {
    id,
    state,
    answered: differences !== undefined,
    held: held?.size ?? 0,
    missing: count('missing'),
    damaged: count('damaged'),
    superseded: count('superseded'),
    ahead: count('ahead'),
    conflicting: count('conflicting'),
    unknown: count('unknown'),
    toDiscard: count('discard'),
    unknownKeys: differences?.unknown.slice(0, LIMITS.check_keys_listed_max) ?? [],
    ...(damage.length > 0 && { tokenDamage: damage }),
  };
}

function isClean({ answered, ...hsm }: HsmCheck): boolean {
  const { missing, damaged, superseded, ahead, conflicting, unknown, toDiscard } = hsm;
  const copies = missing + damaged + superseded + ahead + conflicting + unknown + toDiscard;
  return !hsm.tokenDamage && (!answered || copies === 0);
}
