// Decides which keys a restore gives to each cluster. A key store may have moved since the
// snapshot, and its materials then have to follow it.
import { KeyRestore, type KeyDifferences } from '../../cluster/control-plane/key-restore.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { isKeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import type { SavedCluster } from './saved-cluster.js';

type SavedKeys = SavedCluster['keys'];

/** For a cluster that is not in the snapshot, and so loses none of its keys. */
class AddingRestore extends KeyRestore {
  override differences(present: Parameters<KeyRestore['differences']>[0]): KeyDifferences {
    return { ...super.differences(present), added: [] };
  }
}

interface WantedKeys {
  /** undefined if the cluster is not in the snapshot */
  readonly own: SavedKeys | undefined;
  /** the materials of a key store that has moved to this cluster */
  readonly moved: SavedKeys | undefined;
}

/**
 * Starts to restore a cluster's keys. If the cluster refuses the moved materials, the restore goes
 * on without them, and later reports their KMS keys.
 */
export async function beginKeyRestore(
  cluster: RunningCluster,
  { own, moved = new Map() }: WantedKeys,
): Promise<KeyRestore> {
  const keys = new Map([...moved, ...(own ?? [])]);
  const restore = own ? new KeyRestore(cluster, keys) : new AddingRestore(cluster, keys);
  const isMissing = (id: HsmKeyId): boolean =>
    !own?.has(id) && cluster.ledger.get(id)?.state !== 'live';
  const missing = [...moved.keys()].filter(isMissing);
  try {
    await restore.prepare(missing);
  } catch (error) {
    restore[Symbol.dispose]();
    if (!isKeyspanError(error)) throw error;
    for (const id of missing) keys.delete(id);
  }
  return restore;
}
