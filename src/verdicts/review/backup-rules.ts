// The rules about backups. No output lists a backup's contents, so they go by dates.
import {
  DAY_MS,
  findOrigin,
  findOwner,
  formatDate,
  isCopy,
  isElsewhere,
  isReady,
  listCopies,
  listOwn,
  listUsable,
  nameBackup,
  newestFirst,
  takenAt,
  type Backup,
  type Case,
} from './case.js';
import { COPY_RULE } from './copy-rule.js';
import { Unchecked } from './evidence.js';
import {
  describeDoubts,
  describeGap,
  findBestBackup,
  listLacking,
  nameKeys,
  readStoreKeys,
} from './key-coverage.js';
import { copyToOtherRegion, repairBackups } from './remedies/backups.js';
import { restoreNewerBackup } from './remedies/replacement.js';
import { guide, unlessActive, type ReviewRule } from './rule.js';

/** AWS promises one a day. */
const MAX_AGE_MS = 2 * DAY_MS;

/** Names the keys that would be lost with the HSMs. */
function describeUnsavedKeys(given: Case): string | undefined {
  const keys = readStoreKeys(given);
  if (!keys) return undefined;
  const latest = findBestBackup(given, 'here');
  const lacking = listLacking(keys, latest?.untilMs ?? 0);
  const messages: string[] = [];
  if (lacking.length > 0) {
    const start = latest
      ? `The latest backup, ${nameBackup(latest.backup)}, lacks`
      : 'No READY backup in this region has';
    messages.push(`${start} ${nameKeys(lacking)}.`);
  }
  if (latest) messages.push(...describeDoubts(given, keys, latest));
  if (keys.gap) messages.push(`The review ${describeGap('the latest backup', keys.gap)}.`);
  return messages.join(' ') || undefined;
}

/** Without an active HSM, only the newest backup has all keys. */
function findDoomedBackup(backups: readonly Backup[], cluster: string): Backup | undefined {
  const [newest] = backups
    .filter((backup) => backup.ClusterId === cluster && !isCopy(backup))
    .sort(newestFirst);
  return newest?.BackupState === 'PENDING_DELETION' ? newest : undefined;
}

/** It is no finding, because deleting the original's HSMs after any migration makes one. */
function describeLaterBackup(given: Case): string | undefined {
  const { CreateTimestamp: restoredMs = Infinity } = given.cluster;
  const origin = findOrigin(given);
  const [last] = origin ? listOwn(given.evidence.listKnown('backups'), origin) : [];
  if (!last || last.CreateTimestamp <= restoredMs) return undefined;
  return (
    `${origin} was still running after the restore, so its ${last.BackupId} may have keys and ` +
    'users that this cluster lacks. The review has not compared them.'
  );
}

export const BACKUP_RULES = {
  'no-recent-backup': {
    kind: 'fault',
    title: 'no recent backup',
    problem: 'The cluster has no recent backup that can be restored',
    expectation: 'The cluster has a current backup',
    harm: 'If the HSMs are lost, you lose every key that has not been backed up.',
    example:
      'a three-day-old backup is too old for a running cluster. The same backup is recent enough ' +
      "for a cluster without HSMs, because that cluster's keys cannot change.",
    fix: 'Make sure that the cluster has a READY backup with all of its keys.',
    source: `inferred from the ${guide('manage-backups')}`,
    exempt: unlessActive,
    *judge({ evidence, cluster, atMs }) {
      const { ClusterId, SourceBackupId, Hsms, CreateTimestamp = 0 } = cluster;
      // a running cluster needs one recent backup, whatever the others are
      const [latest] = listOwn(
        evidence.need('backups', () => true),
        ClusterId,
      );
      const isRunning = Hsms.some(({ State }) => State === 'ACTIVE');
      if (isRunning && latest && atMs - latest.CreateTimestamp <= MAX_AGE_MS) return;
      const backups = evidence.need('backups');
      const doomed = isRunning ? undefined : findDoomedBackup(backups, ClusterId);
      if (doomed) {
        const text = `The newest backup, ${doomed.BackupId}, is pending deletion.`;
        yield { text, repair: repairBackups };
        return;
      }
      if (latest) {
        if (isRunning)
          yield {
            text: `The latest backup is from ${formatDate(latest.CreateTimestamp)}.`,
            repair: repairBackups,
          };
        return;
      }
      // a restored cluster is as safe as its source until it has been running for a while
      const isNew = atMs - CreateTimestamp <= MAX_AGE_MS;
      const hasSource = backups.some((one) => one.BackupId === SourceBackupId && isReady(one));
      if (hasSource && (isNew || Hsms.length === 0)) return;
      const isPending = (one: Backup): boolean =>
        one.ClusterId === ClusterId && one.BackupState === 'CREATE_IN_PROGRESS';
      if (isNew && backups.some(isPending))
        throw new Unchecked('its first backup is not READY yet');
      yield { text: 'The cluster has no READY backup.', repair: repairBackups };
    },
    caveat: describeUnsavedKeys,
  },
  'no-remote-backup': {
    kind: 'advice',
    title: 'no backup in another region',
    problem: 'No backup of the cluster was found in another region',
    expectation: 'Another region has a copy of a backup',
    harm: "While the cluster's region is unavailable, you cannot restore the keys anywhere.",
    fix: 'Copy a current backup to another region.',
    source: guide('copy-backup-to-region'),
    exempt: unlessActive,
    *judge(given) {
      if (listCopies(given).length > 0) return;
      given.evidence.need('backups');
      const lists = given.evidence.listPages('backups').filter(({ hasMore }) => !hasMore);
      const hasOther = lists.some(({ items }) =>
        items.length > 0 ? items.every((one) => isElsewhere(one, given)) : lists.length > 1,
      );
      if (!hasOther) throw new Unchecked("it needs another region's describe-backups");
      const whose = findBestBackup(given, 'elsewhere') ? " of this cluster's own backups" : '';
      yield {
        text: `The other regions that were listed have no READY copy${whose}.`,
        repair: copyToOtherRegion,
      };
    },
  },
  'stale-remote-backup': COPY_RULE,
  'stale-restore': {
    kind: 'advice',
    title: 'a cluster that was restored from an old backup',
    problem: 'The cluster was restored from an old backup, although a newer backup existed',
    expectation: 'The cluster was restored from the newest backup of that time',
    harm:
      'The cluster lacks any keys and users that were added between the two backups. You may ' +
      'have intended this.',
    fix:
      'If you meant to restore that backup, accept this with --baseline. If not, restore the ' +
      'newer one.',
    source: 'inferred',
    exempt: (given) =>
      unlessActive(given) ||
      (!given.cluster.SourceBackupId && 'the cluster was not restored from a backup'),
    *judge({ evidence, cluster: { SourceBackupId, CreateTimestamp: restoredMs = Infinity } }) {
      const backups = evidence.need('backups');
      const used = backups.find(({ BackupId }) => BackupId === SourceBackupId);
      const original = backups.find(({ BackupId }) => BackupId === used?.SourceBackup) ?? used;
      const ofSource = listOwn(backups, original && findOwner(original));
      const [newest] = ofSource;
      if (!original || !newest)
        throw new Unchecked('it needs describe-backups with the backups of the source cluster');
      const newer = ofSource.find(
        (one) => takenAt(one) > takenAt(original) && one.CreateTimestamp <= restoredMs,
      );
      if (newer)
        yield {
          text: `The cluster was restored from ${SourceBackupId}, but ${newer.BackupId} was newer.`,
          repair: (plan) =>
            restoreNewerBackup(plan, listUsable(plan.given, newest.ClusterId)[0] ?? newest),
        };
    },
    caveat: describeLaterBackup,
  },
} satisfies Record<string, ReviewRule>;
