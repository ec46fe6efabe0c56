// Steps that bring back the material of KMS keys. Moving the store to a backup's cluster, as AWS's
// guide does, would lose the keys that are newer than that backup.
import { sh } from '../../../core/text/shell-words.js';
import { judgeCluster, traceAncestry } from '../ancestry.js';
import { isCopy, isReady, newestFirst, type Backup, type Case } from '../case.js';
import type { Plan } from './plan.js';

/** @returns undefined if there is none, or if this cluster was restored from it */
function findLastBackup({ evidence, cluster }: Case, ancestor: string): Backup | undefined {
  const [last] = evidence
    .listKnown('backups')
    .filter((backup) => backup.ClusterId === ancestor && !isCopy(backup))
    .filter((backup) => isReady(backup) || backup.BackupState === 'PENDING_DELETION')
    .sort(newestFirst);
  return last?.BackupId === cluster.SourceBackupId ? undefined : last;
}

/** No output lists a backup's keys, so these are only the likeliest places. */
function listSources(given: Case): { clusters: string[]; backups: Backup[] } {
  const { ancestors } = traceAncestry(given);
  const clusters = ancestors.filter((id) => judgeCluster(given, id) === 'has HSMs');
  const backups = ancestors
    .filter((id) => !clusters.includes(id))
    .flatMap((id) => findLastBackup(given, id) ?? []);
  return { clusters, backups };
}

export function recoverMaterial(plan: Plan): void {
  if (!plan.begin('lost material')) return;
  const { clusters, backups } = listSources(plan.given);
  const doomed = backups.filter((backup) => !isReady(backup));
  if (doomed.length > 0) {
    plan.add(
      'Cancel the deletion of the backups that may have the only copy of the material.',
      doomed.map(({ BackupId }) => plan.aws(sh`cloudhsmv2 restore-backup --backup-id ${BackupId}`)),
    );
  }
  const sources = [
    ...clusters,
    ...backups.map(({ BackupId, ClusterId }) => `${BackupId}, the last backup of ${ClusterId}`),
  ];
  const hint = sources.length > 0 ? ` Begin with ${sources.join(', then ')}.` : '';
  plan.add(
    'Delete no cluster or backup. Look for the material in a cluster that has backed the store, ' +
      `or in its backups.${hint} Restore a backup into a temporary cluster, and add HSMs to that.`,
  );
  plan.add(
    `Compare that cluster with ${plan.clusterId} by docs/compare-clusters.sh. As an admin, run ` +
      'the key replicate commands that it prints for these KMS keys. AWS does not document that ' +
      "for a key store's material.",
  );
  plan.add(
    'Run the script again, and review this cluster with the new key-trials.json. A key whose ' +
      'material is found nowhere stays a fault until you schedule its deletion.',
  );
}
