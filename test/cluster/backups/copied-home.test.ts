// A copy of a home can be ahead of the original in both its revisions and its clock.
import { afterAll, afterEach, assert, beforeAll, expect, test } from 'vitest';
import { findFinalBackup } from '../../../src/cli/clusters/cluster-deletion.js';
import type { BackupRecord } from '../../../src/cluster/backups/backup-record.js';
import { Backups, writeContent } from '../../../src/cluster/backups/backups.js';
import { BackupSearch } from '../../../src/cluster/backups/backup-search.js';
import { BackupPurge } from '../../../src/cluster/control-plane/backup-purge.js';
import { OwnBackups } from '../../../src/cluster/recovery/own-backups.js';
import { LIMITS } from '../../../src/core/limits.js';
import { SYMMETRIC } from '../../../src/core/vault.js';
import { backupHandlers } from '../../../src/operator/backup-actions.js';
import { PartsFixture, newCall } from '../../support/cluster/parts-fixture.js';
import { silentLog } from '../../support/silent-log.js';

const DAY_MS = 86_400_000;
const limits = { ...LIMITS };

let fixture: PartsFixture;
let backups: Backups;
beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '1']);
  const { config, store, secrets, sealer, time } = fixture;
  backups = await Backups.open({ home: config.home, store, secrets, sealer, ...time });
});
afterAll(async () => {
  await backups?.[Symbol.asyncDispose]();
  await fixture?.[Symbol.asyncDispose]();
});
afterEach(async () => {
  Object.assign(LIMITS, limits);
  for (const { id } of backups.all()) await backups.remove(id);
});

/** Creates a key, and then takes a backup. */
async function backUpNewKey(): Promise<BackupRecord> {
  const prepared = await fixture.own.vault.createKey(SYMMETRIC, newCall());
  await fixture.store.commit(prepared.part);
  prepared.committed();
  const { record } = await fixture.parts.jobs.create(fixture.own);
  // the fixture's own instance wrote that one, so `backups` has not read its watermark
  return await addAgain(record, { stampsAhead: 0 });
}

/** Replaces a backup with one that has the same keys and users. */
async function addAgain(
  original: BackupRecord,
  { stampsAhead, ...changes }: Partial<BackupRecord> & { stampsAhead: number },
): Promise<BackupRecord> {
  const { head, keys } = await backups.read(original.id);
  const content = { head: { ...head, stamp: head.stamp + stampsAhead }, keys };
  const write = (id) => writeContent(backups.getPath(id), backups.getSealing(id), content);
  await backups.remove(original.id);
  return await backups.add({ ...original, ...changes }, write, 0);
}

const importFromCopy = (original: BackupRecord): Promise<BackupRecord> =>
  addAgain(original, {
    stampsAhead: 1_000,
    createdMs: original.createdMs + 10 * DAY_MS,
    copiedMs: original.createdMs,
  });

async function findRestorable(): Promise<string | undefined> {
  const { store, secrets, time, own } = fixture;
  const search = new BackupSearch(backups, time);
  const clusters = { get: () => own };
  const ownBackups = new OwnBackups({ backups, search, store, secrets, clusters });
  return (await ownBackups.findRestorable(own)).backup;
}

test('a recovery starts from the last backup taken here', async () => {
  await importFromCopy(await backUpNewKey());
  const own = await backUpNewKey();
  expect(await findRestorable()).toBe(own.id);
});

test('a recovery starts from an import that has more of the live keys', async () => {
  await backUpNewKey();
  const imported = await importFromCopy(await backUpNewKey());
  expect(await findRestorable()).toBe(imported.id);
});

test('the limit on backups spares the last one taken here', async () => {
  const older = await importFromCopy(await backUpNewKey());
  const newer = await importFromCopy(await backUpNewKey());
  const own = await backUpNewKey();
  Object.assign(LIMITS, { backups_per_cluster_max: 3 });
  const services = { backups, search: fixture.parts.search, log: silentLog(), timeScale: 0 };
  const purge = new BackupPurge({ ...services, ...fixture.time, clusters: () => [fixture.own] });
  await purge.freeCapacity(fixture.own.id);
  const left = backups.all().map(({ id }) => id);
  expect(left).not.toContain(older.id);
  expect(left.sort()).toEqual([newer.id, own.id].sort());
});

test('the deletion of a cluster names the last backup taken here, or else an import', async () => {
  const imported = await importFromCopy(await backUpNewKey());
  const jobs = { purge: { listEnds: () => [] } };
  const { BackupList } = backupHandlers({ backups, jobs, steady: fixture.time.steady } as never);
  const advise = async (): Promise<string> => {
    const backup = findFinalBackup(fixture.own.id, (await BackupList()).backups);
    assert(backup);
    return backup.id;
  };
  expect(await advise()).toBe(imported.id);
  const own = await backUpNewKey();
  await backups.copy(own, 'eu-west-1', 0);
  expect(await advise()).toBe(own.id);
});
