import { type ClusterId, type HsmKeyId, isHsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { StateImage } from '../../store/state-image.js';
import { decodeLedgerEntry, type LedgerEntry } from '../../cluster/keys/key-ledger.js';
import { readMaskedKeys } from '../../cluster/keys/masked-copies.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import type { EarlierKey } from '../../cluster/control-plane/key-restore.js';

/** A live entry of the ledger. */
export interface LiveKey {
  readonly entry: LedgerEntry;
  /** the store revision of the entry */
  readonly modRevision: number;
}

/** A key as it was when a snapshot was taken. */
export type SavedKey = LiveKey & EarlierKey;

/** The users and keys of a cluster in a snapshot. They are masked, as in a backup. */
export interface SavedCluster {
  readonly id: ClusterId;
  readonly users: Uint8Array;
  readonly keys: ReadonlyMap<HsmKeyId, SavedKey>;
}

/**
 * Caches decoded entries by their byte arrays, which store images share, because every restore
 * reads all entries.
 */
const decoded = new WeakMap<Uint8Array, LedgerEntry>();

function decodeEntryCached(value: Uint8Array): LedgerEntry {
  const entry = decoded.get(value) ?? decodeLedgerEntry(value);
  decoded.set(value, entry);
  return entry;
}

/** The live keys of a cluster in an image of the store. */
export function liveKeysIn(image: StateImage, cluster: ClusterId): Map<HsmKeyId, LiveKey> {
  const prefix = KEYSPACE.ledger(cluster);
  const live = new Map<HsmKeyId, LiveKey>();
  for (const { key, value, modRevision } of image.values()) {
    if (!key.startsWith(prefix)) continue;
    const id = key.slice(prefix.length);
    const entry = decodeEntryCached(value);
    if (isHsmKeyId(id) && entry.state === 'live') live.set(id, { entry, modRevision });
  }
  return live;
}

type WithUsers<T> = T & { readonly users: readonly Uint8Array[] };

/**
 * Saves the users of each cluster, and runs `copy` before any of them changes. Otherwise the
 * snapshot could have the key of a new user, but not that user.
 */
export function saveWithUsers<T extends object>(
  clusters: readonly RunningCluster[],
  copy: () => Promise<T>,
): Promise<WithUsers<T>> {
  const saveNext = async (users: readonly Uint8Array[]): Promise<WithUsers<T>> => {
    const next = clusters[users.length];
    if (!next) return { ...(await copy()), users };
    return await next.shownPasswordTurns.run(() =>
      next.users.save((own) => saveNext([...users, own])),
    );
  };
  return saveNext([]);
}

/**
 * Reads masked copies of keys from the HSMs.
 * @param known copies from an earlier snapshot, which are reused if their ledger entry is unchanged
 * @throws KeyspanError VaultUnavailable if no HSM is active
 */
export async function copyKeys(
  { members, missingCopies }: RunningCluster,
  live: ReadonlyMap<HsmKeyId, LiveKey>,
  known: ReadonlyMap<HsmKeyId, SavedKey>,
): Promise<{ keys: Map<HsmKeyId, SavedKey>; isNew: boolean }> {
  const keys = new Map<HsmKeyId, SavedKey>();
  const wanted: HsmKeyId[] = [];
  for (const [id, key] of live) {
    const copy = known.get(id);
    if (copy?.modRevision === key.modRevision) keys.set(id, copy);
    else wanted.push(id);
  }
  // prefer complete HSMs, because one that lacks some keys may have old records of others
  const lacks = new Map(members.map(({ id }) => [id, missingCopies.keysMissingOn(id).length]));
  const sources = members
    .filter(({ channel }) => channel)
    .sort((a, b) => (lacks.get(a.id) ?? 0) - (lacks.get(b.id) ?? 0));
  for (let at = 0; at < wanted.length; at += LIMITS.backup_batch_keys_max) {
    const some = wanted.slice(at, at + LIMITS.backup_batch_keys_max);
    const found = await readMaskedKeys(sources, some);
    for (const id of some) {
      const key = live.get(id) as LiveKey;
      keys.set(id, { ...key, masked: found.get(id), revision: key.entry.revision });
    }
  }
  return { keys, isNew: wanted.length > 0 };
}
