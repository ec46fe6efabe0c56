import { joinParts, type CommitPart } from '../../core/commit.js';
import type { BackupId } from '../../core/ids.js';
import { divideWrites } from '../../store/conditional-commit.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import { encodeCluster, type ClusterRecord } from '../records/cluster.js';
import { putEntry } from '../keys/key-ledger.js';
import { USERS, create, newClusterRecord, type NewRecord } from '../records/new-cluster.js';
import type { OpenedBackup } from '../backups/restoring.js';
import type { Secrets } from '../records/secrets.js';
import { StoreAge } from '../keys/store-age.js';

export interface Creation {
  readonly fields: NewRecord;
  /** committed together with the record */
  readonly part: CommitPart;
}

/** Creates the record of an empty cluster, for its operator to claim. */
export async function createCallerCluster(
  store: Store,
  secrets: Secrets,
  { fields, part }: Creation,
): Promise<void> {
  const record = newClusterRecord(fields);
  const users = [USERS.appliance, USERS.preCrypto];
  const passwords = users.map((user) => secrets.newUserPassword(record.id, user));
  await store.commit(joinParts(put(record), part, ...passwords));
}

/**
 * Creates the record of a cluster that is restored from a backup and belongs to the same family.
 * Its first HSM gets the backup's keys and users. The record is written last, so that a crash
 * leaves no partial cluster.
 */
export async function createFromBackup(
  store: Store,
  secrets: Secrets,
  { fields, part }: Creation,
  { id: source, backup }: { readonly id: BackupId; readonly backup: OpenedBackup },
): Promise<void> {
  const { head, keys } = backup;
  const { mode, family, founder, epoch, maskingKeyId, clusterKey, certificate, trustAnchor } = head;
  // this cluster's watermarks must be higher than those in the keys' records
  const adoptions = StoreAge.adoptionsIn(head.stamp);
  const record = newClusterRecord({
    ...fields,
    mode,
    family,
    founder,
    epoch,
    maskingKeyId,
    clusterKey,
    certificate,
    trustAnchor,
    founded: true,
    adoption: head.store === store.id ? adoptions : adoptions + 1,
    sourceBackupId: source,
    restoreFrom: source,
  });
  const entries = [...keys.values()].map(({ id, entry }) => putEntry(record.id, id, entry));
  for (const part of divideWrites(entries)) await store.commit(part);
  const keep = (user: string, password: string): CommitPart =>
    secrets.put(KEYSPACE.userSecret(record.id, user), Buffer.from(password));
  const passwords = [keep(USERS.appliance, head.appliancePassword)];
  if (head.adminPassword !== undefined) passwords.push(keep(USERS.admin, head.adminPassword));
  await store.commit(joinParts(put(record), part, ...passwords));
}

const put = (record: ClusterRecord): CommitPart =>
  create(KEYSPACE.cluster(record.id), encodeCluster(record));
