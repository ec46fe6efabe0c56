// Short histories after which a backup must still be there.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { newestFirst } from '../../../src/cluster/backups/backup-record.js';
import { BackupHome } from '../../support/histories/backup-home.js';

let home: BackupHome;
beforeEach(async () => {
  home = await BackupHome.start();
});
afterEach(() => home[Symbol.asyncDispose]());

const setRetention = (days: number) => home.parts.control.setRetention(home.cluster, days);
const adopt = () => home.parts.recovery.ownBackups.adoptStore(home.cluster);

async function listAfter(days: number): Promise<string[]> {
  await home.moveClock(days);
  return await home.purge();
}

test.each([
  [379, 379],
  [7, 90],
])("a deleted cluster's last policy of %i days keeps a backup for %i", async (policy, days) => {
  const first = await home.takeBackup();
  const last = await home.deleteHsm();
  await setRetention(policy);
  await home.deleteCluster();
  await home.restart();
  expect(await listAfter(days - 1)).toContain(first);
  expect(await listAfter(1)).toEqual([last]);
});

test.each([
  ['after', 0],
  ['before', 30],
])('an import is not the latest if the clock was advanced %s its export', async (_, days) => {
  await home.moveClock(days);
  const early = await home.takeBackup();
  const file = await home.exportBackup(early);
  await home.moveClock(-days);
  const last = await home.deleteHsm();
  await home.deleteCluster();
  await home.moveClock(1);
  await home.moveClock(-1);
  await home.importBackup(file);
  expect(home.parts.backups.present().sort(newestFirst)[0]?.id).toBe(last);
  await home.restart();
  expect(await listAfter(200)).toEqual([last]);
});

describe('an old database', () => {
  test('removes no backup, even after many writes, a restart and its adoption', async () => {
    const [expiring, deleted] = [await home.takeBackup(), await home.takeBackup()];
    const latest = await home.takeBackup();
    await home.parts.backups.delete(home.getRecord(deleted));
    await home.restart(await home.copyDatabase());
    const all = [expiring, deleted, latest].sort();
    expect(await listAfter(91)).toEqual(all);
    expect(await home.parts.jobs.purge.selectExpiring(home.parts.backups.present())).toEqual([]);
    for (let day = 0; day < 20; day += 1) await home.moveClock(1);
    await home.restart();
    expect(await home.purge()).toEqual(all);
    await adopt();
    expect(await home.purge()).toEqual(all);
    await home.parts.backups.setNeverExpires(home.getRecord(expiring), false);
    expect(await home.purge()).toEqual([deleted, latest].sort());
  });

  test('from before the first backup can restore that backup', async () => {
    const old = await home.copyDatabase();
    const key = await home.createKey();
    const signatures = await home.sign([key]);
    const backup = await home.takeBackup();
    await home.restart(old);
    await adopt();
    await home.exportBackup(backup);
    await home.deleteHsm();
    await home.deleteCluster();
    await home.restoreCluster(backup, 90);
    expect(await home.sign([key])).toEqual(signatures);
  });

  test('does not take a backup whose file is gone for the latest', async () => {
    const [kept, removed] = [await home.takeBackup(), await home.takeBackup()];
    const old = await home.copyDatabase();
    await home.parts.backups.delete(home.getRecord(removed));
    expect(await listAfter(7)).toEqual([kept]);
    await home.restart(old);
    await adopt();
    expect(await listAfter(91)).toEqual([kept]);
  });

  test('takes the clock back, but a backup with a later date does not stay the latest', async () => {
    await home.takeBackup();
    const old = await home.copyDatabase();
    await home.moveClock(300);
    const adopted = await home.takeBackup();
    await home.restart(old);
    await adopt();
    const latest = await home.takeBackup();
    expect(await listAfter(91)).toEqual([adopted, latest].sort());
    // nor does it hold up the daily backup
    home.parts.jobs.start();
    const listIds = () => home.parts.backups.present().map(({ id }) => id);
    await expect.poll(listIds).not.toContain(latest);
  });
});
