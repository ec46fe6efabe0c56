// Steps that bring back the material of KMS keys. Moving the store to a backup's cluster, as AWS's
// guide does, would lose the keys that are newer than that backup.
import { formatStage, RECOVERY } from '../../../core/recovery/runbook.js';
import { sh, type Word } from '../../../core/text/shell-words.js';
import { FINDINGS_SHOWN_MAX } from '../../../protocol/review-terms.js';
import { findCluster, judgeCluster, traceAncestry } from '../ancestry.js';
import {
  findOwner,
  formatTime,
  isCopy,
  isDoomed,
  isElsewhere,
  isRestorable,
  listUsable,
  newestFirst,
  takenAt,
  type Backup,
  type Case,
} from '../case.js';
import { canHaveLostKey, findSourceTime, listKeyIds } from '../key-coverage.js';
import { findRegion } from '../pages.js';
import { findOwnStore } from '../stores.js';
import { findTrial, hasFailed, isHolderDown, type TriedKey } from '../tried-keys.js';
import { fetchBackup, isOverdue, lengthenRetention } from './backups.js';
import { describeGivingUp } from './deletion.js';
import { checkQuota } from './hsms.js';
import type { Plan } from './plan.js';
import { variable } from './shell.js';
import { ADMIN_PASSWORD } from './stages.js';

/**
 * An ancestor's last backup, and its last copy if that is newer or the only usable one. This
 * cluster's source is left out.
 */
function listLastBackups(given: Case, ancestor: string): Backup[] {
  const { evidence, cluster } = given;
  const [last] = evidence
    .listKnown('backups')
    .filter((backup) => backup.ClusterId === ancestor && !isCopy(backup))
    .filter(isRestorable)
    .sort(newestFirst);
  const backups = last && last.BackupId !== cluster.SourceBackupId ? [last] : [];
  const [usable] = listUsable(given, ancestor, isRestorable);
  if (!usable || !isCopy(usable)) return backups;
  const isOfSource = usable.CreateTimestamp === findSourceTime(given, cluster.ClusterId);
  return isOfSource ? backups : [...backups, usable].sort(newestFirst);
}

export function listFailedKeys(given: Case): TriedKey[] {
  const store = findOwnStore(given);
  const trial = store && findTrial(given, store);
  return trial?.keys.filter(hasFailed) ?? [];
}

const listLostKeys = (given: Case): TriedKey[] =>
  listFailedKeys(given).filter((key) => key.Result === 'missing' || isHolderDown(key));

interface Sources {
  readonly lost: readonly TriedKey[];
  /** the ancestors that may have an active HSM */
  readonly clusters: readonly string[];
  /** the related clusters with an HSM that is not active */
  readonly degraded: readonly string[];
  /** the last backups of the ancestors that are not among `clusters` */
  readonly backups: readonly Backup[];
}

/** The other clusters with this one's certificate, which shows a common backup history. */
function listRelatives({ evidence, cluster }: Case): string[] {
  const certificate = cluster.Certificates?.ClusterCertificate;
  if (!certificate) return [];
  const described = evidence
    .listKnown('clusters')
    .map(({ ClusterId, Certificates }) => ({ ClusterId, ...Certificates }));
  return [...described, ...evidence.listKnown('region')]
    .filter(({ ClusterCertificate }) => ClusterCertificate === certificate)
    .map(({ ClusterId }) => ClusterId)
    .filter((id) => id !== cluster.ClusterId);
}

function hasInactiveHsm(given: Case, id: string): boolean {
  const cluster = findCluster(given, id);
  if (cluster?.ActiveHsmCount === undefined || judgeCluster(given, id) === 'is gone') return false;
  return cluster.ActiveHsmCount < cluster.HsmCount;
}

/** No output lists a backup's keys, so these are only candidates. */
function listSources(given: Case, lost: readonly TriedKey[]): Sources {
  const { ancestors } = traceAncestry(given);
  const clusters = ancestors.filter((id) => judgeCluster(given, id) === 'has HSMs');
  const related = new Set([...ancestors, ...listRelatives(given)]);
  const degraded = [...related].filter((id) => hasInactiveHsm(given, id));
  const backups = ancestors
    .filter((id) => !clusters.includes(id))
    .flatMap((id) => listLastBackups(given, id));
  return { lost, clusters, degraded, backups };
}

const canHelp = (given: Case, { lost }: Sources, backup: Backup): boolean =>
  lost.some((key) => canHaveLostKey(given, backup, key));

/**
 * No output says when a key was lost, and each later backup lacks it, so the cluster's own backups
 * go from old to new. They follow those of its ancestors, because they help only if the cluster
 * once had the keys.
 */
function listRelatedBackups(given: Case, { clusters, backups }: Sources): Backup[] {
  const ofRunning = clusters.flatMap((id) => listLastBackups(given, id));
  const own = listUsable(given, given.cluster.ClusterId, isRestorable)
    // a copy adds nothing to its original, which comes first
    .filter(
      (backup, at, all) =>
        !isCopy(backup) || all.findIndex((one) => takenAt(one) === takenAt(backup)) === at,
    )
    .toReversed();
  return [...ofRunning, ...backups, ...own];
}

/** The backups that can have lost keys, beginning with those that can have the most. */
function listCandidates(given: Case, sources: Sources): Backup[] {
  const { lost } = sources;
  return listRelatedBackups(given, sources)
    .map((backup) => ({ backup, keys: lost.filter((key) => canHaveLostKey(given, backup, key)) }))
    .filter(({ keys }) => keys.length > 0)
    .sort((a, b) => b.keys.length - a.keys.length)
    .map(({ backup }) => backup);
}

const isUndated = ({ CreationDate }: TriedKey): boolean => CreationDate === undefined;

function nameCandidate(given: Case, backup: Backup): string {
  const place = isElsewhere(backup, given) ? ', in another region' : '';
  const time = formatTime(backup.CreateTimestamp);
  return `${backup.BackupId} (of ${findOwner(backup)}, ${time}${place})`;
}

function describeBackup(given: Case, sources: Sources): string {
  const need = 'The backup must be from a time when its cluster had the material';
  const candidates = listCandidates(given, sources);
  const [first] = candidates;
  if (!first) {
    return sources.lost.some(isUndated)
      ? `${need}, and so newer than the CreationDate that describe-key shows for the key.`
      : `${need}, and the evidence lists none that is likely to have it.`;
  }
  const others = sources.lost.filter(
    (key) => !isUndated(key) && !canHaveLostKey(given, first, key),
  );
  const limit = others.length > 0 ? ` ${first.BackupId} cannot have ${listKeyIds(others)}.` : '';
  const names = candidates.slice(0, FINDINGS_SHOWN_MAX).map((one) => nameCandidate(given, one));
  if (candidates.length === 1) return `${need}. ${names.join()} may have it.${limit}`;
  if (candidates.length > names.length) names.push(`and ${candidates.length - names.length} more`);
  const store = findOwnStore(given)?.CustomKeyStoreId;
  const look = store
    ? ` In Keyspan, ${sh`keyspan key-store show ${store}`} looks inside them.`
    : '';
  return (
    `${need}, and no output shows when that ended. The candidates are, in order: ` +
    `${names.join(', ')}.${limit}${look}`
  );
}

const describeDegraded = ({ degraded }: Sources): string =>
  degraded
    .map(
      (id) =>
        ` ${id} has HSMs that are degraded or otherwise not active, and they may have the ` +
        "material. Wait for them if you can, or ask AWS's support whether one can recover.",
    )
    .join('');

/** Older evidence counts a cluster's HSMs without their states. */
const describeRunning = (given: Case, id: string): string =>
  findCluster(given, id)?.ActiveHsmCount === undefined
    ? ` ${id} may have the material, if one of its HSMs is active.`
    : ` ${id} still runs, and may have the material.`;

function recoverByHand(plan: Plan, sources: Sources): void {
  const places = [
    ...sources.clusters,
    ...sources.backups
      .filter((backup) => canHelp(plan.given, sources, backup))
      .map((backup) => `${backup.BackupId}, the last backup of ${findOwner(backup)}`),
  ];
  const hint = places.length > 0 ? ` Begin with ${places.join(', then ')}.` : '';
  plan.add(
    'Delete no HSM, cluster or backup. Look for the material in a cluster that has backed the ' +
      `store, or in its backups.${hint} Restore a backup into a temporary cluster, and add HSMs ` +
      `to that. ${describeBackup(plan.given, sources)}${describeDegraded(sources)}`,
  );
  plan.add(
    `Compare that cluster with ${plan.clusterId} by docs/compare-clusters.sh. As an admin, run ` +
      'the key replicate commands that it prints for these KMS keys. AWS does not document that ' +
      "for a key store's material.",
  );
  plan.add(
    'Run the script again, and review this cluster with the new key-trials.json. ' +
      describeGivingUp(plan, sources.lost),
  );
}

const describeChoice = (given: Case, sources: Sources): string =>
  listCandidates(given, sources).length > 0
    ? ' Set BACKUP to the id of the first such backup that you have not tried. If none is left, ' +
      'skip the restore.'
    : ' If you know of such a backup, set BACKUP to its id. Otherwise skip the restore.';

function recoverWithRunbook(plan: Plan, sources: Sources, backup: Word | undefined): void {
  const running = sources.clusters.map((id) => describeRunning(plan.given, id)).join('');
  const places = describeBackup(plan.given, sources) + running + describeDegraded(sources);
  const choice = backup ? '' : describeChoice(plan.given, sources);
  plan.add(`Delete no HSM, cluster or backup. ${places}${choice}`);
  plan.add(`${RECOVERY} ${ADMIN_PASSWORD}`, [
    formatStage('recover', {
      AWS_REGION: plan.region,
      CLUSTER: plan.clusterId,
      BACKUP: backup ?? variable('BACKUP'),
      STORE: plan.state.store?.id,
    }),
  ]);
  plan.add(
    'Collect the evidence in an empty folder, and review this cluster again. If material is ' +
      'still missing, repeat the stage with another backup. Otherwise delete the temporary ' +
      'cluster as the stage says, because it counts toward your quota. ' +
      describeGivingUp(plan, sources.lost),
  );
}

/** Cancels the deletion of each backup that may have a KMS key which does not work. */
export function rescueCandidates(plan: Plan): void {
  const { given } = plan;
  const failed = listFailedKeys(given);
  if (failed.length === 0 || !plan.begin('rescue candidates')) return;
  const sources = listSources(given, failed);
  // cancelling a deletion is harmless, so only a date can rule that out
  const doomed = listRelatedBackups(given, sources)
    .filter(isDoomed)
    .filter((backup) => failed.some(isUndated) || canHelp(given, sources, backup));
  if (doomed.length === 0) return;
  for (const { BackupId } of doomed) plan.begin(`restore ${BackupId}`);
  const own = doomed.filter((backup) => backup.ClusterId === plan.clusterId && !isCopy(backup));
  if (own.some((backup) => isOverdue(plan, backup))) lengthenRetention(plan);
  plan.add(
    'Cancel the deletion of these backups now. They may have the only copy of the material of ' +
      `${listKeyIds(failed)}, and AWS destroys them within seven days.`,
    doomed.map((backup) =>
      plan.aws(sh`cloudhsmv2 restore-backup --backup-id ${backup.BackupId}`, findRegion(backup)),
    ),
  );
}

export function recoverMaterial(plan: Plan): void {
  if (!plan.begin('lost material')) return;
  rescueCandidates(plan);
  const sources = listSources(plan.given, listLostKeys(plan.given));
  // for the temporary cluster
  checkQuota(plan, 1);
  const [first, second] = listCandidates(plan.given, sources);
  const fetched = first && fetchBackup(plan, first);
  // a repeated review cannot see which backups were tried, so the reader chooses among several
  const backup = second ? undefined : fetched;
  plan.only('by hand', () => recoverByHand(plan, sources));
  plan.only('runbook', () => recoverWithRunbook(plan, sources, backup));
}
