import type { S3 } from '../../aws/s3/s3.js';
import type { KeyRestore } from '../../cluster/control-plane/key-restore.js';
import { keepRewound } from './clock-record.js';
import { liveKeysIn } from './saved-cluster.js';
import type { CommitPart } from '../../core/commit.js';
import { pause } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { ClusterId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { KEYSPACE } from '../../store/keyspace.js';
import {
  differences,
  isRestored,
  revertPart,
  type EntryChange,
  type StateImage,
} from '../../store/state-image.js';
import type { Store } from '../../store/store.js';

interface RecordsToRestore {
  readonly store: Pick<Store, 'commit'>;
  readonly s3: Pick<S3, 'restoreFiles'>;
  /** reads the current entries */
  readonly read: () => Promise<StateImage>;
  readonly earlier: StateImage;
  readonly keys: ReadonlyMap<ClusterId, KeyRestore>;
  /** the clusters whose users are restored */
  readonly clusters: readonly ClusterId[];
}

/** What differs from the snapshot. */
interface Changes {
  readonly present: StateImage;
  readonly entries: readonly EntryChange[];
  readonly networks: readonly CommitPart[];
  /** HSM keys to destroy or to bring back */
  readonly keys: readonly { readonly restore: KeyRestore; readonly id: HsmKeyId }[];
}

/**
 * Restores the store's records and the HSM keys that they refer to. It uses one commit, so that
 * no request or crash can see a partial restore. If requests change the same things meanwhile,
 * it compares again.
 * @param others further parts of that commit
 * @returns the entries that the commit was based on
 * @throws KeyspanError KeyspanRefused when they keep doing so; VaultNotDurable, VaultUnavailable
 */
export async function restoreRecords(
  what: RecordsToRestore,
  others: readonly CommitPart[],
): Promise<StateImage> {
  for (let attempt = 0; attempt < LIMITS.restore_attempts_max; attempt += 1) {
    const changes = await findChanges(what);
    if (await commit(what, changes, others)) return changes.present;
    await pause(Math.random() * LIMITS.kms_conflict_pause_ms);
  }
  const message =
    'Requests keep changing records that the snapshot restores. Restore it again once they ' +
    'have finished.';
  throw new KeyspanError('KeyspanRefused', message);
}

/** Finds what differs now, and copies deleted keys to the HSMs again. */
export async function findChanges({
  read,
  earlier,
  keys,
  clusters,
}: RecordsToRestore): Promise<Changes> {
  const present = await read();
  const changed: Changes['keys'][number][] = [];
  for (const [cluster, restore] of keys) {
    const { added, deleted } = restore.differences(liveKeysIn(present, cluster));
    await restore.prepare(deleted);
    for (const id of [...added, ...deleted]) changed.push({ restore, id });
  }
  const entries = differences(earlier, present)
    .filter((change) => isRestored(change, clusters))
    .map(keepRewound);
  const networks = await findNetworkChanges(earlier, present);
  return { present, entries, networks, keys: changed };
}

/** The guard exists once any network has been changed. Until then EC2's code is not loaded. */
async function findNetworkChanges(earlier: StateImage, present: StateImage): Promise<CommitPart[]> {
  if (!present.has(KEYSPACE.networkGuard)) return [];
  return (await import('../../cluster/vpc/restore.js')).revertNetworks(earlier, present);
}

/** @returns false if something changed in the meantime */
async function commit(
  { store, s3, earlier }: RecordsToRestore,
  { present, entries, networks, keys }: Changes,
  others: readonly CommitPart[],
): Promise<boolean> {
  try {
    const keyParts = keys.map(({ restore, id }) => restore.part(id));
    // too many to be the arguments of joinParts
    const parts = [...others, ...keyParts, ...networks, ...entries.map(revertPart)];
    const compares = parts.flatMap((part) => part.compares);
    const whole = { compares, writes: parts.flatMap((part) => part.writes), isBulk: true };
    await s3.restoreFiles({ present, earlier }, () => store.commit(whole));
  } catch (error) {
    const isConflict =
      isKeyspanError(error, 'StoreConflict') || isKeyspanError(error, 'VaultKeyMissing');
    if (isConflict) return false;
    throw error;
  }
  for (const { restore, id } of keys) restore.committed(id);
  return true;
}
