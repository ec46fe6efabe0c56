import { describe, expect, test } from 'vitest';
import {
  DELETION_GRACE_MS,
  backupArn,
  decodeBackup,
  describeBackup,
  encodeBackup,
  expired,
  findLatestBackup,
  hasRecentBackup,
  listPossiblyLatest,
  newestFirst,
  shownBackupState,
  excess,
} from '../../../src/cluster/backups/backup-record.js';
import { newBackupId, newClusterId } from '../../../src/core/ids.js';
import { backupRecord } from '../../support/cluster/backup-content.js';

const DAY_MS = 86_400_000;
const CLUSTER = newClusterId();

test.each([
  ['being taken', { readyMs: null }, 'CREATE_IN_PROGRESS'],
  ['complete, but not shown as ready yet', { readyMs: 101 }, 'CREATE_IN_PROGRESS'],
  ['whole', { readyMs: 100 }, 'READY'],
  ['deleted', { deleteMs: 101 }, 'PENDING_DELETION'],
  ['deleted, and past its grace period', { deleteMs: 100 }, 'DELETED'],
] as const)('a backup that is %s', (_what, changes, state) => {
  expect(shownBackupState(backupRecord(changes), 100)).toBe(state);
});

test('a record survives encoding and decoding', () => {
  const record = backupRecord({
    source: { region: 'eu-west-1', backup: newBackupId(), cluster: CLUSTER },
    copiedMs: 5,
    policy: '{}',
  });
  const { v: _, ...read } = decodeBackup(encodeBackup(record)) as typeof record & { v: number };
  expect(read).toEqual(record);
});

describe('the backups of a cluster', () => {
  const made = (createdMs: number, changes = {}): ReturnType<typeof backupRecord> =>
    backupRecord({ cluster: CLUSTER, createdMs, ...changes });
  const source = { region: 'eu-west-1', backup: newBackupId(), cluster: CLUSTER };

  test('the latest is the newest complete one, ignoring deleted ones and copies', () => {
    const wanted = made(3);
    const others = [
      made(2),
      made(4, { readyMs: null }),
      made(5, { deleteMs: 9 }),
      made(6, { source }),
      backupRecord({ createdMs: 7 }),
    ];
    expect(findLatestBackup(CLUSTER, [...others, wanted])).toBe(wanted);
    expect(findLatestBackup(newClusterId(), others)).toBeUndefined();
  });

  test('backups with the same time have a stable order', () => {
    const [one, two] = [made(1), made(1)];
    expect(Math.sign(newestFirst(one, two))).toBe(-Math.sign(newestFirst(two, one)));
    expect(newestFirst(one, one)).toBeLessThanOrEqual(0);
  });

  const days = (count: number) => (): number => count;

  test('the retention policy expires old ones, except the last, copies and never-expiring ones', () => {
    const old = made(1);
    const kept = [made(2, { neverExpires: true }), made(3, { source }), made(4)];
    const all = [old, ...kept];
    const nowMs = 7 * DAY_MS + 1;
    expect(expired(all, nowMs - 1, days(7))).toEqual([]);
    expect(expired(all, nowMs, days(7))).toEqual([old]);
    expect(expired(all, 400 * DAY_MS, days(7))).toEqual([old]);
    expect(expired(all, nowMs, days(8))).toEqual([]);
  });

  test("a deleted cluster's last retention policy still applies", () => {
    const old = made(0, { retentionDays: 10 });
    const latest = { ...made(1), retentionDays: 10 };
    const gone = (): undefined => undefined;
    expect(expired([old, latest], 10 * DAY_MS - 1, gone)).toEqual([]);
    expect(expired([old, latest], 10 * DAY_MS, gone)).toEqual([old]);
  });

  test('a deleted one is removed after the grace period, even if it is the last', () => {
    const deleted = made(0, { deleteMs: DELETION_GRACE_MS, neverExpires: true });
    expect(expired([deleted], DELETION_GRACE_MS - 1, days(7))).toEqual([]);
    expect(expired([deleted], DELETION_GRACE_MS, days(7))).toEqual([deleted]);
  });

  test('the oldest over the limit are removed, except needed and never-expiring ones', () => {
    const [needed, kept, old, newer] = [made(1), made(2, { neverExpires: true }), made(3), made(4)];
    const all = [newer, made(0, { source }), old, kept, needed];
    const ids = new Set([needed.id]);
    expect(excess(all, 4, ids)).toEqual([]);
    expect(excess(all, 3, ids)).toEqual([old]);
    expect(excess(all, 0, ids)).toEqual([old, newer]);
  });

  test('after the clock was moved back, a backup with an earlier date can be the latest', () => {
    const [before, after] = [made(10, { rewoundMs: 1 }), made(5, { rewoundMs: 7 })];
    expect(findLatestBackup(CLUSTER, [before, after])).toBe(after);
    const deleted = made(0, { deleteMs: 10 });
    expect(expired([deleted], 3, days(7), 6)).toEqual([]);
    expect(expired([deleted], 3, days(7), 7)).toEqual([deleted]);
    expect(describeBackup(deleted, [], 0, { rewoundMs: 7 }).DeleteTimestamp).toBe(0.003);
  });

  test('an imported one expires by the date of its import', () => {
    const imported = made(0, { copiedMs: DAY_MS });
    expect(expired([imported, made(1)], 8 * DAY_MS - 1, days(7))).toEqual([]);
    expect(expired([imported, made(1)], 8 * DAY_MS, days(7))).toEqual([imported]);
  });

  test('each of two clusters keeps its latest, and has its own retention policy', () => {
    const cluster = newClusterId();
    const all = [made(0), made(1), made(2, { cluster }), made(3, { cluster })];
    const getDays = (id: string): number => (id === cluster ? 7 : 9);
    expect(expired(all, 8 * DAY_MS, getDays)).toEqual([all[2]]);
    expect(expired(all, 10 * DAY_MS, getDays)).toEqual([all[0], all[2]]);
  });

  test('incomplete and deleted ones count toward the limit, but are not removed for it', () => {
    const all = [made(1, { readyMs: null }), made(2, { deleteMs: 9 }), made(3), made(4)];
    expect(excess(all, 3, new Set())).toEqual([all[2]]);
    expect(excess(all, 5, new Set())).toEqual([]);
  });

  test('an incomplete one does not expire', () => {
    expect(expired([made(0, { readyMs: null }), made(1)], 400 * DAY_MS, days(7))).toEqual([]);
  });
});

describe('the Backup object', () => {
  test('has the common fields', () => {
    const record = backupRecord({ createdMs: 1_534_461_854_640 });
    const tags = [{ key: 'team', value: 'a' }];
    expect(describeBackup(record, tags, 0)).toEqual({
      BackupId: record.id,
      BackupArn: `arn:aws:cloudhsm:us-west-2:123456789012:backup/${record.id}`,
      BackupState: 'READY',
      ClusterId: record.cluster,
      CreateTimestamp: 1_534_461_854.64,
      NeverExpires: false,
      TagList: [{ Key: 'team', Value: 'a' }],
      HsmType: 'hsm2m.medium',
      Mode: 'FIPS',
    });
  });

  test('has the source of a copy and the time of a deletion', () => {
    const source = { region: 'eu-west-1', backup: newBackupId(), cluster: CLUSTER };
    const record = backupRecord({ source, copiedMs: 2_000, deleteMs: 3_000 });
    expect(describeBackup(record, [], 0)).toMatchObject({
      BackupState: 'PENDING_DELETION',
      CopyTimestamp: 2,
      DeleteTimestamp: 3,
      SourceRegion: 'eu-west-1',
      SourceBackup: source.backup,
      SourceCluster: CLUSTER,
    });
  });

  test("has an ARN in the caller's partition", () => {
    const record = backupRecord({ region: 'us-gov-west-1' });
    expect(backupArn(record, 'aws-us-gov')).toMatch(/^arn:aws-us-gov:cloudhsm:us-gov-west-1:/);
  });
});

test.each([
  ['an import of older contents', { watermark: 4, createdMs: 9, copiedMs: 9 }, ['own']],
  ['an import of the same contents', { watermark: 5, createdMs: 9, copiedMs: 9 }, ['own']],
  ['an import of newer contents', { watermark: 6, createdMs: 9, copiedMs: 9 }, ['other', 'own']],
  ['an import from a copied home', { watermark: 6, createdMs: 1, copiedMs: 9 }, ['other', 'own']],
  ['a later one that cannot be read', { createdMs: 9 }, ['own', 'other']],
  ['an earlier one that cannot be read', { createdMs: 1 }, ['own']],
])('which backups may be the latest, beside %s', (_, fields, expected) => {
  const own = backupRecord({ cluster: CLUSTER, watermark: 5, createdMs: 5 });
  const ids = listPossiblyLatest(CLUSTER, [backupRecord({ cluster: CLUSTER, ...fields }), own]);
  expect(ids.map((id) => (id === own.id ? 'own' : 'other'))).toEqual(expected);
});

test.each([
  [{ createdMs: 0 }, false],
  [{ createdMs: 1 }, true],
  [{ createdMs: DAY_MS }, true],
  [{ createdMs: DAY_MS + 1 }, false],
  [{ createdMs: 1, copiedMs: 1 }, false],
])('after one day, a backup with %j counts as the daily one: %s', (fields, isRecent) => {
  const records = [-DAY_MS, fields.createdMs].map((createdMs) =>
    backupRecord({ cluster: CLUSTER, ...fields, createdMs }),
  );
  expect(hasRecentBackup(CLUSTER, records, DAY_MS)).toBe(isRecent);
});

test.each([
  [7, 379],
  [379, 7],
])('without its cluster, the longer of %i days and the latest %i holds', (own, last) => {
  const older = backupRecord({ cluster: CLUSTER, watermark: 1, retentionDays: own });
  const records = [backupRecord({ cluster: CLUSTER, watermark: 2, retentionDays: last }), older];
  expect(expired(records, 379 * DAY_MS - 1, () => undefined)).toEqual([]);
  expect(expired(records, 379 * DAY_MS, () => undefined)).toEqual([older]);
});

test('imports displace neither the last readable backup taken here, nor a later one', () => {
  const create = (fields: object) => backupRecord({ cluster: CLUSTER, ...fields });
  const superseded = [
    create({ watermark: 1, createdMs: 1 }),
    create({ watermark: 8, createdMs: 8, copiedMs: 9 }),
  ];
  const kept = [
    create({ watermark: 2, createdMs: 2 }),
    create({ createdMs: 3 }),
    create({ watermark: 9, createdMs: 9, copiedMs: 9 }),
  ];
  expect(expired([...superseded, ...kept], 400 * DAY_MS, () => undefined)).toEqual(superseded);
});
