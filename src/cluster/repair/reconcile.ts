import { equalConstantTime } from '../../core/bytes.js';
import type { HsmKeyId } from '../../core/ids.js';
import type { InventoryItem } from '../../protocol/hsm/replication-frames.js';
import type { LedgerEntry } from '../keys/key-ledger.js';

/**
 * The differences between an HSM and the ledger. Copies are discarded only if the ledger marks
 * their key as abandoned or deleted. Unknown copies are kept and reported.
 */
export interface Differences {
  /** live keys that the HSM lacks */
  readonly missing: readonly HsmKeyId[];
  /** copies of live keys that fail their proof */
  readonly damaged: readonly HsmKeyId[];
  /** copies of live keys with an older record than the ledger's */
  readonly superseded: readonly HsmKeyId[];
  /** copies of live keys with a newer record, because the store lost a commit */
  readonly ahead: readonly HsmKeyId[];
  /** copies of abandoned and deleted keys */
  readonly discard: readonly HsmKeyId[];
  /** copies without a ledger entry */
  readonly unknown: readonly HsmKeyId[];
  /** copies of live keys with a different proof, or a different record at the same revision */
  readonly conflicting: readonly HsmKeyId[];
}

export type Difference = keyof Differences;

export function compare(
  ledger: Iterable<readonly [HsmKeyId, LedgerEntry]>,
  inventory: readonly InventoryItem[],
): Differences {
  const held = new Map(inventory.map((item) => [item.id, item]));
  const found: Record<Difference, HsmKeyId[]> = {
    missing: [],
    damaged: [],
    superseded: [],
    ahead: [],
    discard: [],
    unknown: [],
    conflicting: [],
  };
  const explained = new Set<HsmKeyId>();
  for (const [id, entry] of ledger) {
    const item = held.get(id);
    if (item) explained.add(id);
    const difference = findDifference(item, entry);
    if (difference) found[difference].push(id);
  }
  if (explained.size < held.size) {
    for (const id of without(held.keys(), explained)) found.unknown.push(id);
  }
  return found;
}

const without = (ids: Iterable<HsmKeyId>, known: ReadonlySet<HsmKeyId>): HsmKeyId[] =>
  [...ids].filter((id) => !known.has(id));

function findDifference(
  item: InventoryItem | undefined,
  entry: LedgerEntry,
): Difference | undefined {
  if (entry.state === 'intent') return undefined;
  if (entry.state !== 'live') return item && 'discard';
  if (!item) return 'missing';
  if (item.proof.length === 0) return 'damaged';
  if (!hasCommittedProof(item, entry)) return 'conflicting';
  if (item.revision < entry.revision) return 'superseded';
  if (item.revision > entry.revision) return 'ahead';
  return hasCommittedRecord(item, entry) ? undefined : 'conflicting';
}

const hasCommittedProof = (item: InventoryItem, entry: LedgerEntry): boolean =>
  entry.proof !== null && equalConstantTime(item.proof, entry.proof);

/**
 * Whether a copy has the committed record. A key has only one initial record, so only changed
 * records are compared, by digest.
 */
const hasCommittedRecord = (item: InventoryItem, { record }: LedgerEntry): boolean =>
  record === null || equalConstantTime(item.digest, record.digest);
