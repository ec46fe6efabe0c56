// The backups that must stay because no HSM in service has some of their KMS key material.
import type { BackupId, ClusterId, HsmKeyId } from '../../core/ids.js';
import type { BackupRecord } from '../backups/backup-record.js';
import type { BackupSearch, Holder } from '../backups/backup-search.js';
import { isInService } from '../keys/key-diagnosis.js';
import type { MaterialUses } from '../keys/material-uses.js';
import type { RunningCluster } from '../running-cluster.js';
import { askForLost, isBackupOf } from './backup-questions.js';

export interface LastCopiesOptions {
  readonly search: BackupSearch;
  readonly materialUses: MaterialUses;
  /** the existing clusters */
  readonly clusters: () => readonly RunningCluster[];
}

/**
 * KMS's own clusters keep every backup with a lost key, and others the newest. That does not depend
 * on the state of the KMS key, so the backup also stays after a deletion has been cancelled.
 */
export async function listLastCopies(
  id: ClusterId,
  { search, materialUses, clusters }: LastCopiesOptions,
): Promise<BackupId[]> {
  const cluster = clusters().find((candidate) => candidate.id === id);
  if (!cluster) return await listNewestWith([...materialUses.selectGivenUp()], id, search);
  if (!cluster.holdsKmsKeys) {
    return await listNewestWith(materialUses.selectUsed(listPossiblyLost(cluster)), id, search);
  }
  const isServing = cluster.members.some(isInService);
  if (!isServing) return search.list(isBackupOf(cluster)).map((backup) => backup.id);
  const { holders, unreadable } = await search.search(askForLost(cluster));
  return [...holders.map((backup) => backup.id), ...unreadable];
}

/**
 * Lists the newest backups with material that is given up, and that the active HSMs lack. A deleted
 * backup is among them only if no other has that material.
 */
export async function listGivenUpCopies(
  id: ClusterId,
  { search, materialUses, clusters }: LastCopiesOptions,
): Promise<BackupId[]> {
  const cluster = clusters().find((candidate) => candidate.id === id);
  if (!cluster) return [];
  const wanted = [...materialUses.selectGivenUp(listPossiblyLost(cluster))];
  const question = { wanted, isCandidate: isOriginalOf(id), includesUnpurged: true };
  return selectNewest(wanted, (await search.search(question)).holders);
}

/** A copy in another region does not take its original's place. */
const isOriginalOf =
  (id: ClusterId) =>
  ({ cluster, source }: BackupRecord): boolean =>
    cluster === id && source === null;

/** Without an HSM in service, any key may be lost. */
const listPossiblyLost = (cluster: RunningCluster): readonly HsmKeyId[] =>
  cluster.members.some(isInService) ? askForLost(cluster).wanted : listLiveKeys(cluster);

const listLiveKeys = ({ ledger }: RunningCluster): HsmKeyId[] =>
  [...ledger.all()].flatMap(([key, { state }]) => (state === 'live' ? key : []));

/** Includes the backups that cannot be read, because they may have the keys. */
async function listNewestWith(
  wanted: readonly HsmKeyId[],
  id: ClusterId,
  search: BackupSearch,
): Promise<BackupId[]> {
  if (wanted.length === 0) return [];
  const found = await search.search({ wanted, isCandidate: isOriginalOf(id) });
  return [...selectNewest(wanted, found.holders), ...found.unreadable];
}

/** @param holders best first */
function selectNewest(wanted: readonly HsmKeyId[], holders: readonly Holder[]): BackupId[] {
  return wanted.flatMap((key) => holders.find(({ keys }) => keys.has(key))?.id ?? []);
}
