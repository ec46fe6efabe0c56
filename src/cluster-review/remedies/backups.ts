// Steps that take, copy and restore backups.
import {
  DAY_MS,
  formatTime,
  isElsewhere,
  listCopies,
  listOwn,
  newestFirst,
  type Backup,
} from '../case.js';
import { findRegion } from '../pages.js';
import { createHsm, deleteHsm, findEmptiestZone, makeRoom } from './hsms.js';
import { Obstacle, type Plan } from './plan.js';
import { variable } from './shell.js';
import { sh, type Word } from '../../core/text/shell-words.js';

const RETENTION_DAYS_MAX = 379;

/** Lists backups, newest first. Pages would each print a result of their own. */
const describeBackups = (filter: string, id: Word): string =>
  sh`cloudhsmv2 describe-backups --filters ${filter}=${id} --no-sort-ascending --no-paginate`;

/** Prints the id of the cluster's newest backup. */
const findNewest = (plan: Plan): string =>
  plan.query(describeBackups('clusterIds', plan.clusterId), 'Backups[0].BackupId');

/** AWS has no command for this, but takes a backup whenever an HSM is added. */
export function takeBackup(plan: Plan): Word {
  const zone = findEmptiestZone(plan);
  makeRoom(plan, zone);
  plan.add("Note the cluster's newest backup.", [`BEFORE=$(${findNewest(plan)})`]);
  createHsm(plan, 'Add a temporary HSM, which makes AWS take a backup.', zone);
  const isNew = { quoted: `"Backups[0] | BackupId != '$BEFORE' && BackupState == 'READY'"` };
  const list = describeBackups('clusterIds', plan.clusterId);
  plan.add('Wait for the new backup.', [plan.query(list, isNew)], { until: 'True' });
  plan.add('Note the id of the new backup.', [`BACKUP=$(${findNewest(plan)})`]);
  deleteHsm(plan, 'Delete the HSM that you have just added.');
  return variable('BACKUP');
}

/** The backups from which a cluster without HSMs could get its keys, newest first. */
function listCandidates({ given }: Plan): Backup[] {
  const { ClusterId, SourceBackupId } = given.cluster;
  return given.evidence
    .listKnown('backups')
    .filter((backup) => backup.ClusterId === ClusterId || backup.BackupId === SourceBackupId)
    .filter((backup) => ['READY', 'PENDING_DELETION'].includes(backup.BackupState))
    .filter((backup) => !isElsewhere(backup, given))
    .sort(newestFirst);
}

/**
 * Makes sure that the newest backup of a cluster without active HSMs is READY.
 * @throws Obstacle if it has none
 */
export function rescueBackup(plan: Plan): string {
  const [backup] = listCandidates(plan);
  if (!backup) throw new Obstacle(searchForBackup);
  const { BackupId, BackupState, CreateTimestamp, DeleteTimestamp } = backup;
  if (BackupState === 'READY' || !plan.begin('restore-backup')) return BackupId;
  const retentionDays = Number(plan.given.cluster.BackupRetentionPolicy?.Value);
  const isOverdue = plan.given.atMs - CreateTimestamp > retentionDays * DAY_MS;
  if (isOverdue) {
    plan.add('Lengthen the retention first, or AWS may delete the backup again.', [
      plan.aws(sh`cloudhsmv2 modify-cluster --cluster-id ${plan.clusterId}
        --backup-retention-policy Type=DAYS,Value=${RETENTION_DAYS_MAX}`),
    ]);
  }
  const deadline =
    DeleteTimestamp === undefined ? 'within seven days' : `at ${formatTime(DeleteTimestamp)}`;
  plan.add(
    `Run restore-backup now. ${BackupId} has the cluster's keys, and AWS destroys it ${deadline}.`,
    [
      plan.aws(sh`cloudhsmv2 restore-backup --backup-id ${BackupId}`),
      plan.query(describeBackups('backupIds', BackupId), 'Backups[0].BackupState'),
    ],
    { until: 'READY' },
  );
  if (isOverdue) {
    plan.add('Exempt it from the retention.', [
      plan.aws(sh`cloudhsmv2 modify-backup-attributes --backup-id ${BackupId} --never-expires`),
    ]);
  }
  return BackupId;
}

function searchForBackup(plan: Plan): void {
  const [copy] = listCopies(plan.given);
  plan.add('Delete nothing. No HSM is active, and no usable backup was listed in this region.');
  if (copy) return restoreCluster(plan, fetchBackup(plan, copy));
  plan.add(
    "Look for a backup in each region, including this one. If there is none, ask AWS's support.",
    [plan.aws('cloudhsmv2 describe-backups', variable('OTHER_REGION'))],
  );
}

/** Provides a backup that has all that the cluster has. */
export const provideBackup = (plan: Plan): Word =>
  plan.state.hsmsByZone.size > 0 ? takeBackup(plan) : rescueBackup(plan);

export function repairBackups(plan: Plan): void {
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
      plan.query(describeBackups('sourceBackupIds', id), 'Backups[0].BackupState', to),
    ],
    { until: 'READY' },
  );
}

const COPIES_LAST = 'A copy never expires, and is not updated.';

export function copyToOtherRegion(plan: Plan): void {
  const route = { from: plan.region, to: variable('REMOTE_REGION') };
  const [latest] = listOwn(plan.given.evidence.listKnown('backups'), plan.clusterId);
  if (!latest || plan.state.isChanged || plan.state.done.has('backups')) {
    return copyBackup(plan, `Copy the backup to another region. ${COPIES_LAST}`, {
      ...route,
      id: provideBackup(plan),
    });
  }
  const { BackupId: id, CreateTimestamp } = latest;
  plan.add(
    `If keys, users or policies have changed since ${formatTime(CreateTimestamp)}, wait for ` +
      'the next daily backup, and use its id below.',
  );
  copyBackup(plan, `Copy ${id} to another region. ${COPIES_LAST}`, { ...route, id });
}

/** No output says when an anchor was registered, so only a new backup is sure to have it. */
export function refreshCopy(plan: Plan, old: Backup): void {
  const to = findRegion(old) ?? variable('REMOTE_REGION');
  copyBackup(plan, 'Copy the new backup to the other region.', {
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
function fetchBackup(plan: Plan, backup: Backup): Word {
  const { BackupId: id } = backup;
  if (!isElsewhere(backup, plan.given)) return id;
  const from = findRegion(backup) ?? variable('OTHER_REGION');
  copyBackup(plan, `Copy ${id} to this region.`, { id, from, to: plan.region });
  const findCopy = plan.query(describeBackups('sourceBackupIds', id), 'Backups[0].BackupId');
  plan.add("Note the copy's id.", [`BACKUP=$(${findCopy})`]);
  return variable('BACKUP');
}

export const NEW_CLUSTER = variable('NEW_CLUSTER');

/** Creates a cluster in two subnets of the user's choice. AWS creates no `hsm1.medium` any more. */
export function createCluster(plan: Plan, backup?: Word): void {
  const create = sh`cloudhsmv2 create-cluster --hsm-type hsm2m.medium
    --mode ${plan.given.cluster.Mode ?? variable('MODE')}
    --subnet-ids ${variable('SUBNET_A')} ${variable('SUBNET_B')}`;
  plan.state.isReplaced = true;
  const source = backup === undefined ? '' : sh` --source-backup-id ${backup}`;
  plan.add(
    'Create a new cluster, with private subnets in at least two zones. They cannot be ' +
      'changed later.',
    [
      `NEW_CLUSTER=$(${plan.query(create + source, 'Cluster.ClusterId')})`,
      plan.describeCluster('Clusters[0].State', NEW_CLUSTER),
    ],
    { until: backup === undefined ? 'UNINITIALIZED' : 'ACTIVE' },
  );
}

export function restoreCluster(plan: Plan, backup: Word): void {
  createCluster(plan, backup);
  createHsm(plan, "Add an HSM in the first subnet's zone.", variable('ZONE_A'), NEW_CLUSTER);
  createHsm(plan, "Add an HSM in the second subnet's zone.", variable('ZONE_B'), NEW_CLUSTER);
  plan.add(
    "Give your clients the new cluster's id and security group. After this remedy, review that " +
      `cluster. Keep ${plan.clusterId} until you have seen all its keys there.`,
  );
}

const NEEDS_BOTH = 'For that, give the CLI both clusters, with configure-cli add-cluster.';

export function restoreNewerBackup(plan: Plan, newer: Backup): void {
  plan.add(
    'If you chose the older backup on purpose, accept this finding with --baseline. ' +
      'Otherwise look up what this cluster has gained since, because a new cluster will ' +
      'lack those keys and users.',
  );
  restoreCluster(plan, fetchBackup(plan, newer));
  plan.add(
    `Copy what the new cluster lacks with user replicate, and then key replicate. ${NEEDS_BOTH}`,
  );
}

/** For a cluster in which nobody can change users any more. */
export const lockedOut = (reason: string): Obstacle =>
  new Obstacle((plan) => {
    plan.add(`${reason} AWS cannot repair that. Keep this cluster, whose keys still work.`);
    const list = sh`cloudhsmv2 describe-backups
      --filters clusterIds=${plan.clusterId},states=READY`;
    plan.add(
      'Look up the newest backup from before this happened. It lacks all later keys and users.',
      [plan.query(list, 'Backups[].[BackupId,CreateTimestamp]')],
    );
    restoreCluster(plan, variable('EARLIER_BACKUP'));
    plan.add(`Have the owners of later keys copy them, with key replicate. ${NEEDS_BOTH}`);
  });
