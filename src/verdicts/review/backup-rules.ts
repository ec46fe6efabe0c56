// The rules about backups. No output lists a backup's contents, so they go by dates.
import {
  DAY_MS,
  findOrigin,
  formatDate,
  formatTime,
  isCopy,
  isElsewhere,
  isReady,
  listCopies,
  listOwn,
  newestFirst,
  parseCertificates,
  takenAt,
  type Backup,
  type Case,
} from './case.js';
import { Unchecked, UnknownValue } from './evidence.js';
import { copyToOtherRegion, refreshCopy, repairBackups } from './remedies/backups.js';
import { restoreNewerBackup } from './remedies/replacement.js';
import { guide, unlessActive, unlessTypeHasMtls, type Issue, type ReviewRule } from './rule.js';
import { findStore } from './stores.js';

/** AWS promises one a day. */
const MAX_AGE_MS = 2 * DAY_MS;

/** A backup cannot have a trust anchor whose certificate was issued after it. */
function* compareWithAnchors(given: Case, copy: Backup): Iterable<Issue> {
  if (given.cluster.Hsms.length === 0 && !given.evidence.find('anchors')) {
    const [final] = listOwn(given.evidence.need('backups'), given.cluster.ClusterId);
    if (final && takenAt(copy) >= takenAt(final)) return;
    throw new Unchecked('the copy is not of the last backup, and no HSM can list the anchors');
  }
  const starts = given.evidence
    .need('anchors')
    .map(({ certificate }) => Date.parse(parseCertificates(certificate)[0]?.validFrom ?? ''));
  // a certificate that is not valid yet does not show when it was issued
  const later = starts.filter((ms) => ms > copy.CreateTimestamp && ms <= given.atMs);
  if (later.length > 0) {
    const which =
      later.length === starts.length ? 'every trust anchor' : 'one of the trust anchors';
    yield {
      text:
        `The newest copy, ${copy.BackupId} of ${formatTime(copy.CreateTimestamp)}, is older ` +
        `than ${which}.`,
      repair: (plan) => refreshCopy(plan, copy),
    };
  }
  if (starts.some(Number.isNaN)) throw new UnknownValue('the trust anchors cannot be read');
}

const OLDER_THAN_STORE = {
  problem: 'The backup in another region is older than the key store',
  harm: "The copy holds the material of none of the store's KMS keys.",
};

function* judgeCopyAge(given: Case): Iterable<Issue> {
  const [copy] = listCopies(given);
  if (!copy) return;
  const { CustomKeyStoreId, CreationDate = 0 } = findStore(given) ?? {};
  if (copy.CreateTimestamp < CreationDate) {
    yield {
      about: 'key store',
      text:
        `The newest copy, ${copy.BackupId} of ${formatTime(copy.CreateTimestamp)}, is older ` +
        `than ${CustomKeyStoreId}, which was created at ${formatTime(CreationDate)}.`,
      wording: OLDER_THAN_STORE,
      repair: (plan) => refreshCopy(plan, copy),
    };
  }
  if (!unlessAnchor(given)) yield* compareWithAnchors(given, copy);
}

/** Without an active HSM, only the newest backup has all keys. */
function findDoomedBackup(backups: readonly Backup[], cluster: string): Backup | undefined {
  const [newest] = backups
    .filter((backup) => backup.ClusterId === cluster && !isCopy(backup))
    .sort(newestFirst);
  return newest?.BackupState === 'PENDING_DELETION' ? newest : undefined;
}

const unlessAnchor = (given: Case): string | false =>
  unlessTypeHasMtls(given) ||
  (given.evidence.find('anchors')?.length === 0 && 'there is no trust anchor to compare it with');

function unlessComparable(given: Case): string | false {
  if (listCopies(given).length === 0) return 'no copy was listed';
  return findStore(given)?.CreationDate === undefined && unlessAnchor(given);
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
      yield {
        text: 'The other regions that were listed have no READY copy.',
        repair: copyToOtherRegion,
      };
    },
  },
  'stale-remote-backup': {
    kind: 'advice',
    title: 'a copy in another region that is older than a trust anchor or the key store',
    problem: 'The backup in another region is older than a trust anchor of mutual TLS',
    expectation:
      "The copy in another region is not older than the trust anchors' certificates, or than a " +
      'listed key store',
    harm:
      'A cluster that is restored from this backup refuses clients whose certificates come from ' +
      'the newer trust anchor. That cluster also has the old users and passwords from the backup.',
    example:
      'you copied a backup in March, and moved the clients to a new CA in June. The copy trusts ' +
      "only the old CA. This rule also reports a copy that is older than the cluster's KMS key " +
      'store.',
    fix: 'Copy a new backup to the other region, and keep the old copy until you have tested it.',
    source: `inferred from the ${guide('backups')}`,
    exempt: (given) => unlessActive(given) || unlessComparable(given),
    judge: judgeCopyAge,
  },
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
      const ofSource = listOwn(backups, original?.SourceCluster ?? original?.ClusterId);
      const [newest] = ofSource;
      if (!original || !newest)
        throw new Unchecked('it needs describe-backups with the backups of the source cluster');
      const newer = ofSource.find(
        (one) => takenAt(one) > takenAt(original) && one.CreateTimestamp <= restoredMs,
      );
      if (newer)
        yield {
          text: `The cluster was restored from ${SourceBackupId}, but ${newer.BackupId} was newer.`,
          repair: (plan) => restoreNewerBackup(plan, newest),
        };
    },
    caveat: describeLaterBackup,
  },
} satisfies Record<string, ReviewRule>;
