// The cluster under review, and what both the rules and their remedies read from its evidence.
import type { X509Certificate } from 'node:crypto';
import { tryOr } from '../../core/fallback.js';
import { readCertificates } from '../../core/text/input-keys.js';
import { isOther, Unchecked, type Evidence, type IsIrrelevant } from './evidence.js';
import type { Item } from './outputs.js';
import { findRegion } from './pages.js';

/** The certificates that an operator names before initialization, in PEM. */
export type NamedCertificates = Partial<
  Readonly<Record<'awsRoot' | 'manufacturerRoot' | 'signedCert' | 'trustAnchor', string>>
>;

export interface Case {
  readonly evidence: Evidence;
  readonly cluster: Item<'clusters'>;
  /** when the outputs were printed */
  readonly atMs: number;
  readonly certificates: NamedCertificates;
}

export type Backup = Item<'backups'>;
export type User = Item<'users'>;

export const DAY_MS = 86_400_000;

export const formatDate = (ms: number): string => new Date(ms).toISOString().slice(0, 10);
export const formatTime = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;

export const parseCertificates = (pem: string | undefined): X509Certificate[] =>
  tryOr(() => readCertificates(pem ?? ''), []);

/** @returns when the first certificate of a chain expires, or undefined if it cannot be read */
export function findExpiry(pem: string | undefined): number | undefined {
  const ends = parseCertificates(pem).map(({ validTo }) => Date.parse(validTo));
  return ends.length > 0 ? Math.min(...ends) : undefined;
}

/** A trust anchor should last at least this long. */
export const ANCHOR_MARGIN_MS = 90 * DAY_MS;

/** Counts the active HSMs. */
export function countByZone({ Hsms }: Item<'clusters'>): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { State, AvailabilityZone: zone } of Hsms)
    if (State === 'ACTIVE') counts.set(zone, (counts.get(zone) ?? 0) + 1);
  return counts;
}

export const listDegraded = ({ Hsms }: Item<'clusters'>): Item<'clusters'>['Hsms'] =>
  Hsms.filter(({ State }) => State === 'DEGRADED');

/** Whether all HSMs of an activated cluster have failed. Unlike an empty one, it takes no more. */
export const isDead = ({ State, Hsms }: Item<'clusters'>): boolean =>
  !State.includes('INITIALIZE') && Hsms.length > 0 && Hsms.every((hsm) => hsm.State === 'DEGRADED');

/** How many HSMs are left if the zone that has the most is lost. */
export function countSurvivors(byZone: ReadonlyMap<string, number>): number {
  const counts = [...byZone.values()];
  return counts.reduce((sum, count) => sum + count, 0) - Math.max(0, ...counts);
}

/** The zones in which the cluster can have HSMs. */
export function listZones({ SubnetMapping, Hsms }: Item<'clusters'>): string[] {
  const used = Hsms.map(({ AvailabilityZone }) => AvailabilityZone);
  return [...new Set([...Object.keys(SubnetMapping), ...used])].sort();
}

export const nameBackup = ({ BackupId, CreateTimestamp }: Backup): string =>
  `${BackupId} of ${formatTime(CreateTimestamp)}`;

export const isReady = ({ BackupState }: Backup): boolean => BackupState === 'READY';
export const isDoomed = ({ BackupState }: Backup): boolean => BackupState === 'PENDING_DELETION';
/** RestoreBackup makes a backup that is pending deletion READY again. */
export const isRestorable = (backup: Backup): boolean => isReady(backup) || isDoomed(backup);
export const isCopy = (backup: Backup): boolean =>
  Boolean(backup.SourceBackup ?? backup.SourceCluster);

/** The cluster that has taken a backup, or the original of a copy. */
export const findOwner = (backup: Backup): string | undefined =>
  backup.SourceCluster ?? backup.ClusterId;

/** Orders backups. On AWS it is their date, but Keyspan's clock can be moved back. */
export const takenAt = ({ CreateTimestamp, KeyspanRewoundMs = 0 }: Backup): number =>
  CreateTimestamp + KeyspanRewoundMs;
export const newestFirst = (a: Backup, b: Backup): number => takenAt(b) - takenAt(a);

/** The usable backups that a cluster has taken itself, newest first. */
export const listOwn = (backups: readonly Backup[], cluster: string | undefined): Backup[] =>
  backups
    .filter((backup) => backup.ClusterId === cluster && isReady(backup) && !isCopy(backup))
    .sort(newestFirst);

export function isElsewhere(backup: Backup, { cluster }: Case): boolean {
  const [zone] = listZones(cluster);
  const region = findRegion(backup);
  return region === undefined || !zone ? isCopy(backup) : !zone.startsWith(region);
}

/**
 * A copy is as old as the backup that it was made from. CopyBackupToRegion returns that date as
 * CreateTimestamp, but AWS does not document it for DescribeBackups, so a listed original decides.
 */
export function listDated({ evidence }: Case, isIrrelevant?: IsIrrelevant): Backup[] {
  const backups = evidence.listKnown('backups', isIrrelevant);
  const dates = new Map(backups.map((backup) => [backup.BackupId, backup.CreateTimestamp]));
  return backups.map((backup) => ({
    ...backup,
    CreateTimestamp: Math.min(
      backup.CreateTimestamp,
      dates.get(backup.SourceBackup ?? '') ?? Infinity,
    ),
  }));
}

/** The usable copies in other regions, newest first. */
export const listCopies = (given: Case): Backup[] =>
  listDated(given, (unread) => unread['SourceCluster'] === undefined)
    .filter((backup) => backup.SourceCluster === given.cluster.ClusterId)
    .filter((backup) => isReady(backup) && isElsewhere(backup, given))
    .sort(newestFirst);

/** A cluster's usable backups and their copies, newest first. Of equals, a local one is first. */
export const listUsable = (
  given: Case,
  cluster: string | undefined,
  isUsable = isReady,
): Backup[] =>
  listDated(given)
    .filter((backup) => isUsable(backup) && findOwner(backup) === cluster)
    .sort((a, b) => Number(isCopy(a)) - Number(isCopy(b)))
    .sort((a, b) => Number(isElsewhere(a, given)) - Number(isElsewhere(b, given)))
    .sort(newestFirst);

interface Restore {
  readonly evidence: Evidence;
  readonly cluster: Pick<Item<'clusters'>, 'SourceBackupId'>;
}

/** The cluster from whose backup this one was restored, if the evidence shows it. */
export function findOrigin({ evidence, cluster: { SourceBackupId } }: Restore): string | undefined {
  if (SourceBackupId === undefined) return undefined;
  const source = evidence
    .listKnown('backups', (unread) => isOther(unread['BackupId'], SourceBackupId))
    .find(({ BackupId }) => BackupId === SourceBackupId);
  return source && findOwner(source);
}

/** Whether the HSMs disagree on any part of a value. */
export const differs = (value: unknown): boolean =>
  JSON.stringify([value]).includes('"inconsistent"');

export const isLocked = ({ locked }: User): boolean => locked === 'true';
export const isAdmin = ({ role }: Pick<User, 'role'>): boolean => role === 'admin';
export const hasStrategy = (strategies: User['mfa']): boolean =>
  strategies?.some(({ status }) => status === 'enabled') ?? false;

/** @throws Unchecked */
export function listApprovers(users: readonly User[]): string[] {
  if (users.some(({ quorum }) => quorum === undefined))
    throw new Unchecked("this version of user list does not show the users' approval keys");
  return users.filter(({ quorum }) => hasStrategy(quorum)).map(({ username }) => username);
}
