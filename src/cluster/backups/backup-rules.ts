// When a cluster can be backed up, and which backups it can rely on.
import type { BackupId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { LedgerEntry } from '../keys/key-ledger.js';
import { findPendingRollback, isActivated } from '../records/cluster-states.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { Member } from '../records/member.js';

type Hsms = readonly Pick<Member, 'record' | 'channel'>[];
type KeyVersion = Pick<LedgerEntry, 'state' | 'revision'>;

/** Says why a cluster cannot be backed up now, if it cannot. */
export function findObstacle(cluster: {
  readonly record: ClusterRecord;
  readonly members: Hsms;
}): string | undefined {
  const { record, members } = cluster;
  if (!isActivated(record) || record.certificate === null) return 'it is not active';
  if (record.restoreFrom ?? findPendingRollback(record)) return 'it is still being restored';
  return members.some(({ channel }) => channel) ? undefined : 'none of its HSMs is in service';
}

/** How long a cluster must be quiet before a backup. That is longer while an HSM is joining. */
export function getQuietMs(members: Hsms): number {
  const isJoining = members.some(({ record, channel }) => !record.joined && !channel);
  return isJoining ? LIMITS.backup_joining_wait_ms : LIMITS.backup_quiet_ms;
}

/**
 * Whether a backup has every live key with its current record. An earlier record would undo a
 * change, such as the revocation of a share.
 */
export function holdsEveryKey(
  saved: ReadonlyMap<HsmKeyId, { readonly entry: KeyVersion }>,
  ledger: ReadonlyMap<HsmKeyId, KeyVersion>,
): boolean {
  return [...ledger].every(
    ([key, { state, revision }]) => state !== 'live' || saved.get(key)?.entry.revision === revision,
  );
}

/**
 * Lists the backups that a cluster is being restored from, or may roll back to.
 * @param nowMs steady time
 */
export function listRestoreSources(record: ClusterRecord, nowMs: number): BackupId[] {
  const mayRollBack = nowMs < (record.rollbackUntilMs ?? 0);
  const rollback = mayRollBack ? record.rollbackBackup : findPendingRollback(record);
  return [record.restoreFrom, rollback].flatMap((id) => id ?? []);
}
