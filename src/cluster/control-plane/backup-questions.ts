// What a cluster asks its own backups about lost keys.
import type { HsmKeyId } from '../../core/ids.js';
import type { BackupRecord } from '../backups/backup-record.js';
import type { Question } from '../backups/backup-search.js';
import { diagnoseMaterial } from '../keys/key-diagnosis.js';
import type { ServedCluster } from '../served-cluster.js';
import { findEarlierVersions } from './earlier-versions.js';

/** A related cluster's backup may have the same key with another owner, so it does not count. */
export const isBackupOf =
  ({ id }: ServedCluster) =>
  (backup: BackupRecord): boolean =>
    backup.cluster === id;

/** Asks the cluster's own backups for these keys, or else for earlier versions of them. */
export const askFor = (cluster: ServedCluster, wanted: readonly HsmKeyId[]): Question => ({
  wanted,
  isCandidate: isBackupOf(cluster),
  listEarlier: (backup) => findEarlierVersions(cluster.ledger, backup, wanted).keys(),
});

/** Asks for the live keys that no HSM in service has, as far as the repairs have found out. */
export function askForLost(cluster: ServedCluster): Question {
  const missing = new Set([...cluster.missingCopies.missingKeys().values()].flat());
  const wanted = [...missing].filter((key) => diagnoseMaterial(cluster, key) !== undefined);
  return askFor(cluster, wanted);
}
