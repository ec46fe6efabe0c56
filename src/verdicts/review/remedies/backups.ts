// Steps that take, copy and restore backups.
import {
  DAY_MS,
  formatTime,
  isElsewhere,
  isRestorable,
  listDated,
  listOwn,
  newestFirst,
  type Backup,
} from '../case.js';
import { findFullerBackup, type Coverage } from '../key-coverage.js';
import { findRegion } from '../pages.js';
import { deleteTemporaryHsm } from './deletion.js';
import { createHsm, findProvenZone, makeRoom } from './hsms.js';
import { DeadEnd, type Plan } from './plan.js';
import { variable } from './shell.js';
import { sh, type Word } from '../../../core/text/shell-words.js';

const RETENTION_DAYS_MAX = 379;

/** Waits for the backup that an HSM with `isForBackup` has caused. */
function awaitBackup(plan: Plan): Word {
  const ofCluster = sh`clusterIds=${plan.clusterId}`;
  const isNew = { quoted: `"[Backups][].[BackupId != '$BEFORE' && BackupState == 'READY']"` };
  plan.add(
    'Wait for the backup that the last new HSM has caused.',
    [plan.describeBackups(ofCluster, isNew)],
    { until: 'True' },
  );
  const findNewest = plan.describeBackups(`${ofCluster},states=READY`, '[Backups][].BackupId');
  plan.add('Note its id.', [`BACKUP=$(${findNewest})`]);
  return variable('BACKUP');
}

/**
 * AWS has no command for a backup, but takes one whenever an HSM is added or deleted.
 * @param use adds the steps that need the backup to be the newest one
 */
export function takeBackup(plan: Plan, use?: (backup: Word) => void): Word {
  const zone = findProvenZone(plan);
  makeRoom(plan, zone);
  createHsm(plan, 'Add a temporary HSM, which makes AWS take a backup.', {
    zone,
    isForBackup: true,
  });
  const backup = awaitBackup(plan);
  use?.(backup);
  deleteTemporaryHsm(plan);
  return backup;
}

/** The backups from which a cluster without HSMs could get its keys, newest first. */
function listCandidates({ given }: Plan): Backup[] {
  const { ClusterId, SourceBackupId } = given.cluster;
  return listDated(given)
    .filter((backup) => backup.ClusterId === ClusterId || backup.BackupId === SourceBackupId)
    .filter(isRestorable)
    .filter((backup) => !isElsewhere(backup, given))
    .sort(newestFirst);
}

/** A backup that has more keys than the one from which the cluster's next HSM would be restored. */
export const findBetterBackup = (plan: Plan): Coverage | undefined =>
  findFullerBackup(plan.given, listCandidates(plan)[0]);

export const isOverdue = ({ given, state }: Plan, { CreateTimestamp }: Backup): boolean =>
  given.atMs - CreateTimestamp > (state.retentionDays ?? Infinity) * DAY_MS;

export function lengthenRetention(plan: Plan): void {
  plan.state.retentionDays = RETENTION_DAYS_MAX;
  plan.add('Lengthen the retention first, or AWS may delete the backup again.', [
    plan.aws(sh`cloudhsmv2 modify-cluster --cluster-id ${plan.clusterId}
      --backup-retention-policy Type=DAYS,Value=${RETENTION_DAYS_MAX}`),
  ]);
}

/**
 * Makes sure that the newest backup of a cluster without active HSMs is READY.
 * @throws DeadEnd if it has none, or if another backup has more keys
 */
export function rescueBackup(plan: Plan): string {
  const [backup] = listCandidates(plan);
  if (!backup || findBetterBackup(plan)) throw new DeadEnd('no-backup');
  const { BackupId, BackupState, DeleteTimestamp } = backup;
  if (BackupState === 'READY' || !plan.begin(`restore ${BackupId}`)) return BackupId;
  const isExpired = isOverdue(plan, backup);
  if (isExpired) lengthenRetention(plan);
  const deadline =
    DeleteTimestamp === undefined ? 'within seven days' : `at ${formatTime(DeleteTimestamp)}`;
  plan.add(
    `Run restore-backup now. ${BackupId} has the cluster's keys, and AWS destroys it ${deadline}.`,
    [
      plan.aws(sh`cloudhsmv2 restore-backup --backup-id ${BackupId}`),
      plan.describeBackups(sh`backupIds=${BackupId}`, '[Backups][].BackupState'),
    ],
    { until: 'READY' },
  );
  if (isExpired) {
    plan.add('Exempt it from the retention.', [
      plan.aws(sh`cloudhsmv2 modify-backup-attributes --backup-id ${BackupId} --never-expires`),
    ]);
  }
  return BackupId;
}

/** Provides a backup that has all that the cluster has. */
function provideBackup(plan: Plan): Word {
  if (plan.state.isBackupComing) return awaitBackup(plan);
  return plan.state.hsmsByZone.size > 0 ? takeBackup(plan) : rescueBackup(plan);
}

export function repairBackups(plan: Plan): void {
  const { done, hsmsByZone } = plan.state;
  const isRescued = listCandidates(plan).some(({ BackupId }) => done.has(`restore ${BackupId}`));
  if (isRescued && hsmsByZone.size > 0)
    return plan.add(
      'The next review shows whether a backup whose deletion was cancelled is recent enough.',
    );
  plan.begin('backups');
  provideBackup(plan);
  if (plan.state.hsmsByZone.size === 0) return;
  plan.add(
    "AWS should take a backup every day. Unless someone has deleted them, ask AWS's support " +
      'why they are missing.',
  );
}

function copyBackup(
  plan: Plan,
  text: string,
  { id, from, to }: Record<'id' | 'from' | 'to', Word>,
): void {
  plan.add(
    text,
    [
      plan.aws(
        sh`cloudhsmv2 copy-backup-to-region --backup-id ${id} --destination-region ${to}`,
        from,
      ),
      plan.describeBackups(sh`sourceBackupIds=${id}`, '[Backups][].BackupState', to),
    ],
    { until: 'READY' },
  );
}

/** Says what a copy in another region is good for. */
function describeCopy({ state: { store } }: Plan): string {
  const lifetime = 'A copy never expires, and is not updated.';
  if (!store) return lifetime;
  return (
    `${lifetime} A key store in another region cannot decrypt the ciphertexts of ${store.id}, ` +
    'so the copy helps those only after you have copied it back.'
  );
}

export function copyToOtherRegion(plan: Plan): void {
  const route = { from: plan.region, to: variable('REMOTE_REGION') };
  const [latest] = listOwn(plan.given.evidence.listKnown('backups'), plan.clusterId);
  const { isChanged, isBackupComing, done } = plan.state;
  if (!latest || isChanged || isBackupComing || done.has('backups')) {
    return copyBackup(plan, `Copy the backup to another region. ${describeCopy(plan)}`, {
      ...route,
      id: provideBackup(plan),
    });
  }
  const { BackupId: id, CreateTimestamp } = latest;
  plan.add(
    `If keys, users or policies have changed since ${formatTime(CreateTimestamp)}, wait for ` +
      'the next daily backup, and use its id below.',
  );
  copyBackup(plan, `Copy ${id} to another region. ${describeCopy(plan)}`, { ...route, id });
}

/** No output says when an anchor or a key was added, so only a new backup is sure to have it. */
export function refreshCopy(plan: Plan, old: Backup): void {
  if (!plan.begin('copy')) return;
  const to = findRegion(old) ?? variable('REMOTE_REGION');
  copyBackup(plan, `Copy the new backup to the other region. ${describeCopy(plan)}`, {
    id: provideBackup(plan),
    from: plan.region,
    to,
  });
  plan.add(
    `Keep ${old.BackupId} until you have restored the new copy, and connected with a ` +
      'current client.',
  );
}

/** @returns the id that a backup has in the cluster's region */
export function fetchBackup(plan: Plan, backup: Backup): Word {
  const { BackupId: id } = backup;
  if (!isElsewhere(backup, plan.given)) return id;
  const from = findRegion(backup) ?? variable('OTHER_REGION');
  copyBackup(plan, `Copy ${id} to this region.`, { id, from, to: plan.region });
  const findCopy = plan.describeBackups(sh`sourceBackupIds=${id}`, '[Backups][].BackupId');
  plan.add("Note the copy's id.", [`BACKUP=$(${findCopy})`]);
  return variable('BACKUP');
}
