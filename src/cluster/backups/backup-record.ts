import type { BackupId, ClusterId } from '../../core/ids.js';
import { getAwsPartition } from '../../core/arn.js';
import type { CloudHsmBackup } from '../../protocol/aws/cloudhsm.js';
import {
  flag,
  int,
  list,
  named,
  nullable,
  object,
  oneOf,
  optional,
  text,
  type Infer,
} from '../../protocol/schema.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import type { ResourceTag } from '../records/resource-tags.js';

/** A backup's record in the store. The backup's contents are in a separate file. */
const VERSION = 2;
const name = named<string>();
/** simulated time, in milliseconds since 1970; steady time in `readyMs` and `deleteMs` */
const moment = int({ min: 0 });

const schema = object({
  v: oneOf(1, VERSION),
  id: named<BackupId>(),
  account: name,
  region: name,
  /** the original cluster, even if this backup is a copy */
  cluster: named<ClusterId>(),
  createdMs: moment,
  /** how far the clock had been moved back by then; absent before Keyspan 0.7.0 */
  rewoundMs: optional(int({ min: 0 })),
  /** when it starts to show as READY; null while its file is incomplete */
  readyMs: nullable(moment),
  /** the source of a copy */
  source: nullable(
    object({ region: name, backup: named<BackupId>(), cluster: named<ClusterId>() }),
  ),
  copiedMs: nullable(moment),
  neverExpires: flag,
  /** when it will be deleted; set by DeleteBackup */
  deleteMs: nullable(moment),
  /** the cluster's retention policy when the backup was taken, or a longer one at its deletion */
  retentionDays: int({ min: 7, max: 379 }),
  hsmType: text({ max: 32 }),
  mode: oneOf('FIPS', 'NON_FIPS'),
  /** the names of its HSM users; absent in version 1, and if it was imported */
  users: optional(list(name, { max: 4_096 })),
  /** the resource policy, from PutResourcePolicy */
  policy: nullable(text({ max: 20_000 })),
});
export interface BackupRecord extends Omit<Infer<typeof schema>, 'v'> {
  /** the watermark in the backup's file, if that can be read; it is not stored in the record */
  readonly watermark?: number;
}

export function encodeBackup(record: BackupRecord): Uint8Array {
  const { watermark: _, ...stored } = record;
  return encodeValue(VERSION, stored);
}

export const decodeBackup = (value: Uint8Array): BackupRecord => decodeValue(value, schema);

/** The initial fields of a backup that is not a copy. */
export const NEW_BACKUP = {
  source: null,
  copiedMs: null,
  neverExpires: false,
  deleteMs: null,
  policy: null,
} as const;

export type BackupState = NonNullable<CloudHsmBackup['BackupState']>;

const DAY_MS = 86_400_000;
/** How long a deleted backup can be restored (CloudHSM User Guide, managing backups). */
export const DELETION_GRACE_MS = 7 * DAY_MS;
/** The maximum time between backups of a cluster. */
export const BACKUP_INTERVAL_MS = DAY_MS;

/** Computes the state of a backup at a given steady time. */
export function shownBackupState(
  { readyMs, deleteMs }: Pick<BackupRecord, 'readyMs' | 'deleteMs'>,
  nowMs: number,
): BackupState {
  if (deleteMs !== null) return nowMs >= deleteMs ? 'DELETED' : 'PENDING_DELETION';
  return readyMs === null || nowMs < readyMs ? 'CREATE_IN_PROGRESS' : 'READY';
}

/**
 * Whether a cluster can be restored from the backup: its file is complete and it has not been
 * deleted.
 */
export const isComplete = ({ readyMs, deleteMs }: BackupRecord): boolean =>
  readyMs !== null && deleteMs === null;

/** Whether `Backups.remove` has begun, so that the file may be gone. */
export const isBeingRemoved = ({ deleteMs }: BackupRecord): boolean => deleteMs === 0;

/** The fields that determine the order of backups. */
export type BackupSortKey = Pick<BackupRecord, 'id' | 'createdMs' | 'rewoundMs'>;

/** When a backup was taken, in steady time. Its date may be later than that of a newer backup. */
export const takenAt = ({ createdMs, rewoundMs = 0 }: BackupSortKey): number =>
  createdMs + rewoundMs;

/** Newest first. */
export const newestFirst = (a: BackupSortKey, b: BackupSortKey): number =>
  takenAt(b) - takenAt(a) || (a.id < b.id ? 1 : -1);

export const wasTakenHere = ({ copiedMs }: BackupRecord): boolean => copiedMs === null;

/**
 * Orders one cluster's backups by their watermarks, which no clock affects. An original comes
 * before an import of it.
 */
const newestContentsFirst = (a: BackupRecord, b: BackupRecord): number =>
  (b.watermark ?? -1) - (a.watermark ?? -1) ||
  Number(wasTakenHere(b)) - Number(wasTakenHere(a)) ||
  newestFirst(a, b);

/** Lists a cluster's complete backups, without copies. */
const listComplete = (cluster: ClusterId, records: readonly BackupRecord[]): BackupRecord[] =>
  records.filter(
    (record) => record.cluster === cluster && record.source === null && isComplete(record),
  );

/** Finds the complete backup with a cluster's newest contents, ignoring copies. */
export const findLatestBackup = (
  cluster: ClusterId,
  records: readonly BackupRecord[],
): BackupRecord | undefined => listComplete(cluster, records).toSorted(newestContentsFirst)[0];

/** Like `findLatestBackup`, but also ignores imports. */
export const findLatestTakenHere = (
  cluster: ClusterId,
  records: readonly BackupRecord[],
): BackupRecord | undefined => findLatestBackup(cluster, records.filter(wasTakenHere));

/**
 * Lists the backups that may have a cluster's newest contents. An import may be from a copied home,
 * whose watermarks and dates say nothing about this one, so it displaces no backup that was taken
 * here. Among those, one with a later time counts too, because its file may be unreadable for now.
 */
export function listPossiblyLatest(
  cluster: ClusterId,
  records: readonly BackupRecord[],
): BackupId[] {
  const latest = findLatestBackup(cluster, records);
  if (!latest) return [];
  const own = findLatestTakenHere(cluster, records);
  if (!own) return [latest.id];
  const [last = own] = listComplete(cluster, records).filter(wasTakenHere).toSorted(newestFirst);
  const later = takenAt(last) > takenAt(own) ? [last.id] : [];
  return [...new Set([latest.id, own.id, ...later])];
}

/**
 * Whether a cluster was backed up within the last day. A time in the future, which an old store can
 * cause, does not count.
 * @param nowMs steady time
 */
export const hasRecentBackup = (
  cluster: ClusterId,
  records: readonly BackupRecord[],
  nowMs: number,
): boolean =>
  listComplete(cluster, records)
    .filter(wasTakenHere)
    .some((record) => takenAt(record) <= nowMs && nowMs < takenAt(record) + BACKUP_INTERVAL_MS);

/**
 * Selects the backups to remove: deleted ones whose grace period is over, and those older than
 * their cluster's retention policy allows. The retention policy never removes a cluster's latest
 * backup, copies, or backups that never expire.
 * @param nowMs simulated time, because the retention policy goes by a backup's date
 * @param getRetentionDays returns a cluster's retention policy, or undefined if the cluster no
 * longer exists
 */
export function expired(
  records: readonly BackupRecord[],
  nowMs: number,
  getRetentionDays: (cluster: ClusterId) => number | undefined,
  rewoundMs = 0,
): BackupRecord[] {
  const clusters = new Set(records.map(({ cluster }) => cluster));
  const last = new Set([...clusters].flatMap((cluster) => listPossiblyLatest(cluster, records)));
  return listOverdue(records, nowMs, getRetentionDays, rewoundMs).filter(({ id }) => !last.has(id));
}

/** Like `expired`, but makes no exception for a cluster's latest backup. */
export function listOverdue(
  records: readonly BackupRecord[],
  nowMs: number,
  getRetentionDays: (cluster: ClusterId) => number | undefined,
  rewoundMs: number,
): BackupRecord[] {
  const ends = listEnds(records, getRetentionDays, rewoundMs);
  return ends.filter(({ atMs }) => nowMs >= atMs).map(({ record }) => record);
}

/** The simulated time at which a backup expires, or at which a deleted one is purged. */
export interface BackupEnd {
  readonly record: BackupRecord;
  readonly atMs: number;
}

/** Leaves out the backups that have no end. It makes no exception for a cluster's latest backup. */
export function listEnds(
  records: readonly BackupRecord[],
  getRetentionDays: (cluster: ClusterId) => number | undefined,
  rewoundMs: number,
): BackupEnd[] {
  // Only its newest backup tells a cluster's last policy to an import, or to a backup whose
  // cluster was deleted by Keyspan 0.12.0 or earlier.
  const oldestFirst = records.toSorted((a, b) => newestContentsFirst(b, a));
  const lastPolicies = new Map(oldestFirst.map((record) => [record.cluster, record.retentionDays]));
  const findDays = ({ cluster, retentionDays }: BackupRecord): number =>
    getRetentionDays(cluster) ?? Math.max(retentionDays, lastPolicies.get(cluster) ?? 0);
  return records.flatMap((record) => {
    const atMs = findEndMs(record, findDays(record), rewoundMs);
    return atMs === undefined ? [] : [{ record, atMs }];
  });
}

function findEndMs(
  record: BackupRecord,
  retentionDays: number,
  rewoundMs: number,
): number | undefined {
  const { source, neverExpires, deleteMs, createdMs, copiedMs } = record;
  if (deleteMs !== null) return deleteMs - rewoundMs;
  if (source !== null || neverExpires || !isComplete(record)) return undefined;
  // count from the import, or an old file would be deleted again as soon as it is imported
  return (copiedMs ?? createdMs) + retentionDays * DAY_MS;
}

/**
 * Selects a cluster's oldest backups beyond the limit `max`. Copies do not count. Backups that are
 * deleted, still needed or never expire are not selected.
 */
export function excess(
  records: readonly BackupRecord[],
  max: number,
  needed: ReadonlySet<BackupId | null>,
): BackupRecord[] {
  const own = records.filter(({ source }) => source === null);
  const over = Math.max(0, own.length - max);
  return own
    .filter((one) => isComplete(one) && !one.neverExpires && !needed.has(one.id))
    .toSorted((a, b) => newestContentsFirst(b, a))
    .slice(0, over);
}

/** @param partition the caller's partition: `aws`, `aws-us-gov` */
export const backupArn = (
  { account, region, id }: Pick<BackupRecord, 'account' | 'region' | 'id'>,
  partition: string = getAwsPartition(),
): string => `arn:${partition}:cloudhsm:${region}:${account}:backup/${id}`;

/**
 * Builds the CloudHSM V2 API's Backup object for a given steady time.
 * @param options.partition as in `backupArn`
 * @param options.rewoundMs converts steady time to a date
 */
export function describeBackup(
  record: BackupRecord,
  tags: readonly ResourceTag[],
  nowMs: number,
  { partition, rewoundMs = 0 }: { partition?: string; rewoundMs?: number } = {},
): CloudHsmBackup {
  const { source, copiedMs, deleteMs } = record;
  return {
    BackupId: record.id,
    BackupArn: backupArn(record, partition),
    BackupState: shownBackupState(record, nowMs),
    ClusterId: record.cluster,
    CreateTimestamp: record.createdMs / 1_000,
    ...(copiedMs !== null && { CopyTimestamp: copiedMs / 1_000 }),
    NeverExpires: record.neverExpires,
    ...(source && {
      SourceRegion: source.region,
      SourceBackup: source.backup,
      SourceCluster: source.cluster,
    }),
    ...(deleteMs !== null && { DeleteTimestamp: (deleteMs - rewoundMs) / 1_000 }),
    TagList: tags.map(({ key: Key, value: Value }) => ({ Key, Value })),
    HsmType: record.hsmType,
    Mode: record.mode,
  };
}
