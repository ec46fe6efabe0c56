// Steps that bring back the material of KMS keys. Moving the store to a backup's cluster, as AWS's
// guide does, would lose the keys that are newer than that backup.
import { formatStage, RECOVERY } from '../../../core/recovery/runbook.js';
import { sh } from '../../../core/text/shell-words.js';
import { judgeCluster, traceAncestry } from '../ancestry.js';
import {
  formatTime,
  isCopy,
  isReady,
  listOwn,
  newestFirst,
  type Backup,
  type Case,
} from '../case.js';
import type { Plan } from './plan.js';
import { variable } from './shell.js';

/** @returns undefined if there is none, or if this cluster was restored from it */
function findLastBackup({ evidence, cluster }: Case, ancestor: string): Backup | undefined {
  const [last] = evidence
    .listKnown('backups')
    .filter((backup) => backup.ClusterId === ancestor && !isCopy(backup))
    .filter((backup) => isReady(backup) || backup.BackupState === 'PENDING_DELETION')
    .sort(newestFirst);
  return last?.BackupId === cluster.SourceBackupId ? undefined : last;
}

interface Sources {
  readonly clusters: readonly string[];
  readonly backups: readonly Backup[];
}

/** No output lists a backup's keys, so these are only the likeliest places. */
function listSources(given: Case): Sources {
  const { ancestors } = traceAncestry(given);
  const clusters = ancestors.filter((id) => judgeCluster(given, id) === 'has HSMs');
  const backups = ancestors
    .filter((id) => !clusters.includes(id))
    .flatMap((id) => findLastBackup(given, id) ?? []);
  return { clusters, backups };
}

/** The cluster's own backup comes last, because it helps only if the cluster once had the keys. */
function chooseBackup(given: Case, { clusters, backups }: Sources): Backup | undefined {
  const ofRunning = clusters.flatMap((id) => findLastBackup(given, id) ?? []).filter(isReady);
  const own = listOwn(given.evidence.listKnown('backups'), given.cluster.ClusterId);
  return [...ofRunning, ...backups, ...own][0];
}

function describeBackup(backup: Backup | undefined): string {
  const need = 'The backup must be from a time when its cluster had the material';
  if (!backup) return `${need}, and the evidence lists none that is likely to have it.`;
  const { BackupId, ClusterId, CreateTimestamp } = backup;
  const time = formatTime(CreateTimestamp);
  return `${need}. The likeliest is ${BackupId}, a backup of ${ClusterId} from ${time}.`;
}

function recoverByHand(plan: Plan, sources: Sources): void {
  const places = [
    ...sources.clusters,
    ...sources.backups.map(
      ({ BackupId, ClusterId }) => `${BackupId}, the last backup of ${ClusterId}`,
    ),
  ];
  const hint = places.length > 0 ? ` Begin with ${places.join(', then ')}.` : '';
  plan.add(
    'Delete no cluster or backup. Look for the material in a cluster that has backed the store, ' +
      `or in its backups.${hint} Restore a backup into a temporary cluster, and add HSMs to ` +
      `that. ${describeBackup(chooseBackup(plan.given, sources))}`,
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

function recoverWithRunbook(plan: Plan, sources: Sources): void {
  const backup = chooseBackup(plan.given, sources);
  const running = sources.clusters.map((id) => ` ${id} still runs, and may have it too.`).join('');
  plan.add(`Delete no cluster or backup. ${describeBackup(backup)}${running}`);
  plan.add(RECOVERY, [
    formatStage('recover', {
      AWS_REGION: plan.region,
      CLUSTER: plan.clusterId,
      BACKUP: backup?.BackupId ?? variable('BACKUP'),
      STORE: plan.state.store?.id,
    }),
  ]);
  plan.add(
    'Collect the evidence in an empty folder, and review this cluster again. If material is ' +
      'still missing, repeat the stage with another backup. A key whose material is found ' +
      'nowhere stays a fault until you schedule its deletion.',
  );
}

export function recoverMaterial(plan: Plan): void {
  if (!plan.begin('lost material')) return;
  const sources = listSources(plan.given);
  const doomed = sources.backups.filter((backup) => !isReady(backup));
  if (doomed.length > 0) {
    plan.add(
      'Cancel the deletion of the backups that may have the only copy of the material.',
      doomed.map(({ BackupId }) => plan.aws(sh`cloudhsmv2 restore-backup --backup-id ${BackupId}`)),
    );
  }
  plan.only('by hand', () => recoverByHand(plan, sources));
  plan.only('runbook', () => recoverWithRunbook(plan, sources));
}
