// Which KMS keys a backup can have. No output lists a backup's contents, so this goes by dates.
import { lastPart } from '../../core/arn.js';
import { FINDINGS_SHOWN_MAX } from '../../protocol/review-terms.js';
import { count } from '../analysis/record-text.js';
import { findCluster, traceAncestry } from './ancestry.js';
import {
  DAY_MS,
  findOwner,
  isElsewhere,
  isReady,
  listDated,
  listUsable,
  takenAt,
  type Backup,
  type Case,
} from './case.js';
import { findOwnStore } from './stores.js';
import { findTrial, isDenied, joinReasons, type TriedKey } from './tried-keys.js';

export const WEEK_MS = 7 * DAY_MS;

export interface StoreKeys {
  /** oldest first */
  readonly dated: readonly TriedKey[];
  /** how many of the account's keys the collector may not describe. They may be in the store */
  readonly denied: number;
  /** why the dates cannot be compared, at least for some keys */
  readonly gap: string | undefined;
}

const COLLECT_AGAIN = 'Collect the evidence again, with a new script from --commands';

/**
 * Leaves out keys whose material the cluster is known to lack, because no new backup helps them.
 * @returns undefined if the cluster backs no key store
 */
export function readStoreKeys(given: Case): StoreKeys | undefined {
  const store = findOwnStore(given);
  if (!store) return undefined;
  const trial = findTrial(given, store);
  const keys = trial?.keys.filter(({ Result }) => Result !== 'missing') ?? [];
  const described = keys.filter(({ Result }) => Result !== 'undescribed');
  const dated = described
    .filter(({ CreationDate }) => CreationDate !== undefined)
    .sort((a, b) => (a.CreationDate ?? 0) - (b.CreationDate ?? 0));
  const undescribed = keys.filter(({ Result }) => Result === 'undescribed');
  const failed = undescribed.filter(({ Reason }) => !isDenied(Reason));
  const findGap = (): string | undefined => {
    if (!trial || dated.length < described.length)
      return `the evidence lacks their dates. ${COLLECT_AGAIN}`;
    if (trial.listErrorCode) return `ListKeys has failed with ${trial.listErrorCode}`;
    if (failed.length > 0) {
      const which = `${count(failed.length, 'KMS key')} of the account (${joinReasons(failed)})`;
      return `DescribeKey has failed for ${which}. Collect the evidence again`;
    }
    if (keys.length > 0 && described.length === 0) return 'DescribeKey has shown none of them';
    return undefined;
  };
  const denied = undescribed.length - failed.length;
  if (!hasClockMovedBack(given, dated)) return { dated, denied, gap: findGap() };
  return { dated: [], denied, gap: 'some dates are in the future, so a clock has moved back' };
}

function hasClockMovedBack({ evidence, atMs }: Case, keys: readonly TriedKey[]): boolean {
  const isFuture = (ms = 0): boolean => ms > atMs + DAY_MS;
  return (
    keys.some(({ CreationDate }) => isFuture(CreationDate)) ||
    evidence.listKnown('backups', () => true).some((backup) => isFuture(backup.CreateTimestamp))
  );
}

/** When the backup was taken from which a cluster was restored, if the evidence shows that. */
export function findSourceTime(given: Case, cluster: string): number | undefined {
  const id = findCluster(given, cluster)?.SourceBackupId;
  return listDated(given, () => true).find(({ BackupId }) => BackupId === id)?.CreateTimestamp;
}

/** A usable backup, which has the store's keys from before `untilMs`. */
export interface Coverage {
  readonly backup: Backup;
  readonly untilMs: number;
}

/**
 * An ancestor may go on taking backups after the store has left it. So those count only until the
 * earliest time at which the store can have left.
 */
function listFamilyLimits(given: Case): Map<string | undefined, number> {
  const { ClusterId, CreateTimestamp } = given.cluster;
  const limits = new Map<string | undefined, number>([[ClusterId, Infinity]]);
  let child = ClusterId;
  for (const ancestor of traceAncestry(given).ancestors) {
    const restoredMs = child === ClusterId ? CreateTimestamp : undefined;
    limits.set(ancestor, restoredMs ?? findSourceTime(given, child) ?? 0);
    child = ancestor;
  }
  return limits;
}

/** The backup of the cluster or its ancestors that has the most keys. */
export function findBestBackup(given: Case, place: 'here' | 'elsewhere'): Coverage | undefined {
  const limits = listFamilyLimits(given);
  const isIrrelevant = (unread: Readonly<Record<string, unknown>>): boolean =>
    place === 'elsewhere' && unread['SourceCluster'] === undefined;
  const [best] = listDated(given, isIrrelevant)
    .filter((backup) => isReady(backup) && limits.has(findOwner(backup)))
    .filter((backup) => isElsewhere(backup, given) === (place === 'elsewhere'))
    .map((backup) => {
      const limit = limits.get(findOwner(backup)) ?? 0;
      const rank = Math.min(takenAt(backup), limit);
      return { backup, untilMs: Math.min(backup.CreateTimestamp, limit), rank };
    })
    .sort((a, b) => b.rank - a.rank);
  return best;
}

export const isOlderThan = ({ CreationDate = Infinity }: TriedKey, ms: number): boolean =>
  CreationDate < ms;

export const listLacking = ({ dated }: StoreKeys, untilMs: number): TriedKey[] =>
  dated.filter((key) => !isOlderThan(key, untilMs));

/**
 * Finds the usable backup, in any region, that has the most keys, if that is more than `than` has.
 * An ancestor's backup counts only if the dates of the store's keys show that.
 */
export function findFullerBackup(given: Case, than: Backup | undefined): Coverage | undefined {
  const [own] = listUsable(given, given.cluster.ClusterId);
  const isNewer = own && (!than || takenAt(own) > takenAt(than));
  let best = isNewer ? { backup: own, untilMs: own.CreateTimestamp } : undefined;
  const keys = readStoreKeys(given);
  if (!keys) return best;
  for (const place of ['here', 'elsewhere'] as const) {
    const other = findBestBackup(given, place);
    const lacking = listLacking(keys, best?.untilMs ?? than?.CreateTimestamp ?? 0);
    if (other && listLacking(keys, other.untilMs).length < lacking.length) best = other;
  }
  return best;
}

/** A store can have thousands of keys. */
export function listKeyIds(keys: readonly TriedKey[]): string {
  const ids = keys.slice(0, FINDINGS_SHOWN_MAX).map(({ KeyArn }) => lastPart(KeyArn));
  const more = keys.length - ids.length;
  return [...ids, ...(more > 0 ? [`and ${more} more`] : [])].join(', ');
}

export const nameKeys = (keys: readonly TriedKey[]): string =>
  `${count(keys.length, 'KMS key')}: ${listKeyIds(keys)}`;

/** Whether a backup is this cluster's own, and the cluster was restored without the key. */
function isMissingFromSource(given: Case, backup: Backup, key: TriedKey): boolean {
  const { ClusterId, SourceBackupId } = given.cluster;
  if (findOwner(backup) !== ClusterId || SourceBackupId === undefined) return false;
  return !isOlderThan(key, findSourceTime(given, ClusterId) ?? 0);
}

/** False for a key without a date, because then no backup is known to be new enough. */
export function canHaveLostKey(given: Case, backup: Backup, key: TriedKey): boolean {
  const { CreateTimestamp: restoredMs = Infinity } = given.cluster;
  if (!isOlderThan(key, backup.CreateTimestamp)) return false;
  // this cluster never got a lost key from between its source backup and its own creation
  return !(isOlderThan(key, restoredMs) && isMissingFromSource(given, backup, key));
}

/**
 * A move copies the keys that the restored backup lacks, and no output says when. So a backup from
 * the first week of the new cluster may lack such a key, although the key is older.
 */
function listPossiblyCopied(
  given: Case,
  { dated }: StoreKeys,
  { backup, untilMs }: Coverage,
): TriedKey[] {
  const { CreateTimestamp: restoredMs = 0 } = given.cluster;
  if (untilMs > restoredMs + WEEK_MS) return [];
  return dated.filter(
    (key) => isOlderThan(key, untilMs) && isMissingFromSource(given, backup, key),
  );
}

/** @returns messages about the keys that a backup may lack, although no date shows that */
export function* describeDoubts(given: Case, keys: StoreKeys, best: Coverage): Iterable<string> {
  const copied = listPossiblyCopied(given, keys, best);
  if (copied.length > 0) {
    yield (
      `${best.backup.BackupId} lacks any key that was copied into this cluster later. ` +
      `That may be true of ${nameKeys(copied)}.`
    );
  }
  if (keys.denied > 0 && keys.dated.length > 0) {
    const others = `${count(keys.denied, 'KMS key')} of the account`;
    yield `${best.backup.BackupId} was not compared with ${others} that could not be described.`;
  }
}

export const describeGap = (backup: string, gap: string): string =>
  `cannot tell which KMS keys ${backup} lacks, because ${gap}`;
