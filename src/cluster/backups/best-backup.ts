import type { BackupId, ClusterId, HsmKeyId } from '../../core/ids.js';
import type { LedgerEntry } from '../keys/key-ledger.js';
import { findLatestBackup, findLatestTakenHere, type BackupRecord } from './backup-record.js';

interface ReadableBackups {
  present(): BackupRecord[];
  readKeys(id: BackupId): Promise<ReadonlyMap<HsmKeyId, unknown>>;
}

/**
 * Finds the backup from which to restore a cluster's HSMs. That is the last one taken here, unless
 * a newer import has more of the live keys. Being newer is not enough, because the import may be
 * from a copied home.
 */
export async function findBestBackup(
  cluster: ClusterId,
  ledger: ReadonlyMap<HsmKeyId, Pick<LedgerEntry, 'state'>>,
  backups: ReadableBackups,
): Promise<BackupId | undefined> {
  const records = backups.present();
  const latest = findLatestBackup(cluster, records)?.id;
  const own = findLatestTakenHere(cluster, records)?.id;
  if (latest === undefined || own === undefined || own === latest) return latest;
  const countLiveKeys = async (id: BackupId): Promise<number> => {
    const keys = await backups.readKeys(id).catch(() => undefined);
    // an unreadable backup is worse than an empty one
    if (!keys) return -1;
    return [...keys.keys()].filter((key) => ledger.get(key)?.state === 'live').length;
  };
  return (await countLiveKeys(latest)) > (await countLiveKeys(own)) ? latest : own;
}
