import { decodeLedgerEntry } from '../../cluster/keys/key-ledger.js';
import { tryOr } from '../../core/fallback.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { NETWORK_PREFIXES, RESTORED_PREFIXES } from '../../store/state-image.js';

export type ChangeKind = 'clock' | 'data';

/** Follows the changes that a restore would undo, and may refuse a restore because of them. */
export interface RestoreGuard {
  /** Called after the change's commit. It must not throw. */
  noteChange(kind: ChangeKind): void;
  /** @throws KeyspanError KeyspanRefused */
  requireRestorable(snapshot: string): void;
}

const DATA_PREFIXES = [...RESTORED_PREFIXES, ...NETWORK_PREFIXES, KEYSPACE.userTables];
/** The daemon writes or expires these in the background, long after their requests. */
const BOOKKEEPING_PREFIXES = [KEYSPACE.completions, KEYSPACE.allKmsUsage];

/**
 * Says what a restore would undo, after an entry of the store has changed.
 * @param readValue reads the entry's new value, which is undefined after a deletion
 * @returns undefined if a restore leaves the entry alone, or if no user would notice its loss
 */
export function classifyChange(
  key: string,
  readValue: () => Uint8Array | undefined,
): ChangeKind | undefined {
  const isUnder = (prefix: string): boolean => key.startsWith(prefix);
  if (key === KEYSPACE.clock) return 'clock';
  if (BOOKKEEPING_PREFIXES.some(isUnder)) return undefined;
  const isData = isUnder(KEYSPACE.ledgers)
    ? tryOr(() => isVisibleStep(readValue()), true)
    : DATA_PREFIXES.some(isUnder);
  return isData ? 'data' : undefined;
}

/** The other steps in the life of an HSM key only prepare these, or tidy up after them. */
const isVisibleStep = (value: Uint8Array | undefined): boolean =>
  value !== undefined && ['live', 'tombstone'].includes(decodeLedgerEntry(value).state);
