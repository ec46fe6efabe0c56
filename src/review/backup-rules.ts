// The rules about backups. No output lists a backup's contents, so they go by dates.
import { findRegion, Unchecked } from './evidence.js';
import type { Item } from './outputs.js';
import { DAY_MS, formatDate, guide, unlessActive, type Case, type ReviewRule } from './rule.js';

type Backup = Item<'backups'>;

/** AWS promises one a day. */
const MAX_AGE_MS = 2 * DAY_MS;

const isReady = ({ BackupState }: Backup): boolean => BackupState === 'READY';
const isCopy = (one: Backup): boolean => Boolean(one.SourceBackup ?? one.SourceCluster);

/** The usable backups that a cluster has taken itself, newest first. */
export const listOwn = (backups: readonly Backup[], cluster: string | undefined): Backup[] =>
  backups
    .filter((one) => one.ClusterId === cluster && isReady(one) && !isCopy(one))
    .sort((a, b) => b.CreateTimestamp - a.CreateTimestamp);

function isElsewhere(backup: Backup, { cluster }: Case): boolean {
  const [zone = ''] = [...Object.keys(cluster.SubnetMapping), cluster.Hsms[0]?.AvailabilityZone];
  const region = findRegion(backup);
  return region === undefined || zone === '' ? isCopy(backup) : !zone.startsWith(region);
}

export const listCopies = (given: Case): Backup[] =>
  given.evidence
    .listKnown('backups')
    .filter((one) => one.SourceCluster === given.cluster.ClusterId)
    .filter((one) => isReady(one) && isElsewhere(one, given));

export const BACKUP_RULES = {
  'no-recent-backup': {
    kind: 'fault',
    title: 'no recent backup',
    harm: 'If the HSMs are lost, so are the keys that no backup has.',
    remedy: "Add an HSM, which makes AWS take a backup. Ask AWS's support why it took none.",
    source: `inferred from the ${guide('manage-backups')}`,
    exempt: unlessActive,
    *judge({ evidence, cluster, atMs }) {
      const { ClusterId, SourceBackupId, Hsms, CreateTimestamp = 0 } = cluster;
      const backups = evidence.need('backups');
      const [latest] = listOwn(backups, ClusterId);
      const isRunning = Hsms.some(({ State }) => State === 'ACTIVE');
      if (latest) {
        if (isRunning && atMs - latest.CreateTimestamp > MAX_AGE_MS)
          yield { text: `The latest backup is from ${formatDate(latest.CreateTimestamp)}.` };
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
      yield { text: 'The cluster has no READY backup.' };
    },
  },
  'no-remote-backup': {
    kind: 'advice',
    title: 'no backup in another region',
    harm: 'The keys depend on one region.',
    remedy: 'Run copy-backup-to-region, and again after you have added keys or users.',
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
      yield { text: 'The other regions that were listed have no READY copy.' };
    },
  },
  'stale-restore': {
    kind: 'advice',
    title: 'a cluster that was restored from an old backup',
    harm: 'It lacks the keys and users that were added in between. That can be deliberate.',
    remedy: 'Restore the newer backup, or replicate what is missing.',
    source: 'inferred',
    exempt: (given) =>
      unlessActive(given) || (!given.cluster.SourceBackupId && 'it was not made from a backup'),
    *judge({ evidence, cluster: { SourceBackupId, CreateTimestamp: restoredMs = Infinity } }) {
      const backups = evidence.need('backups');
      const used = backups.find(({ BackupId }) => BackupId === SourceBackupId);
      const original = backups.find(({ BackupId }) => BackupId === used?.SourceBackup) ?? used;
      const ofSource = listOwn(backups, original?.SourceCluster ?? original?.ClusterId);
      if (!original || ofSource.length === 0)
        throw new Unchecked('it needs describe-backups with the backups of the source cluster');
      const newer = ofSource.find(
        ({ CreateTimestamp: ms }) => ms > original.CreateTimestamp && ms <= restoredMs,
      );
      if (newer) yield { text: `${newer.BackupId} was newer than ${SourceBackupId}.` };
    },
  },
} satisfies Record<string, ReviewRule>;
