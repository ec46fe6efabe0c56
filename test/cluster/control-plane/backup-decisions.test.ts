// When the backup jobs take, keep and trust a backup. `backup-jobs.test.ts` has real HSMs.
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { newBackupId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { BackupScene, liveKey } from '../../support/cluster/backup-scene.js';
import { refused } from '../../support/refusal.js';

const DAY_MS = 86_400_000;
const { backup_quiet_ms: QUIET_MS, backup_poll_interval_ms: POLL_MS } = LIMITS;
const REFUSED = refused('KeyspanRefused');

let scene: BackupScene;
let jobs: BackupScene['jobs'];
let first: BackupScene['clusters'][number], second: typeof first;
beforeEach(() => {
  scene = new BackupScene();
  ({ jobs } = scene);
  [first, second] = scene.clusters;
});

async function take(): Promise<string> {
  scene.nowMs += 1;
  return (await jobs.create(first.running)).record.id;
}

describe('the last HSM may leave', () => {
  const takeComplete = () => jobs.takeComplete(first.running);
  const revokeShare = () => first.keys.set(first.keyIds[1], liveKey(2));

  test.each([0, 1])('on a new backup, after %i failed attempts', async (failures) => {
    const earlier = await take();
    first.failures = failures;
    const id = await takeComplete();
    expect(scene.records.map((record) => record.id)).toEqual([earlier, id]);
  });

  test('on a new backup from an HSM that is restarting', async () => {
    const [member] = first.members;
    const { channel } = member;
    first.killAll();
    member.supervisor.isExpected = true;
    const taken = takeComplete();
    await vi.advanceTimersByTimeAsync(100);
    member.channel = channel;
    await vi.advanceTimersByTimeAsync(100);
    expect(await taken).toBe(scene.records[0]?.id);
    expect(first.attempts).toBe(1);
  });

  describe.each<[string, () => unknown]>([
    ['is down', () => first.killAll()],
    ['has lost a key', () => (first.omitted = [first.keyIds[0]])],
  ])('if it %s', (_, damage) => {
    test('on the latest backup, which has every key as it is', async () => {
      await take();
      revokeShare();
      const latest = await take();
      damage();
      expect(await takeComplete()).toBe(latest);
      expect(scene.records).toHaveLength(2);
    });

    test('but not on a backup from before a share was revoked', async () => {
      await take();
      revokeShare();
      damage();
      await expect(takeComplete()).rejects.toThrow(REFUSED);
      expect(scene.records).toHaveLength(1);
    });

    test("but not on another cluster's backup", async () => {
      await jobs.create(second.running);
      damage();
      await expect(takeComplete()).rejects.toThrow(REFUSED);
    });

    test('but not if the store has a change that the ledger has yet to read', async () => {
      await take();
      damage();
      first.ledger.refresh = async () => void revokeShare();
      await expect(takeComplete()).rejects.toThrow(REFUSED);
    });
  });
});

describe('a backup on request', () => {
  test("records the cluster's settings and users", async () => {
    scene.nowMs = 5.5;
    const { record } = await jobs.create(second.running);
    const times = { createdMs: 5, readyMs: 5, rewoundMs: 0 };
    expect(record).toMatchObject({ cluster: second.id, retentionDays: 7, ...times });
    expect(record.users).toEqual(['alice']);
  });

  test('is refused without an HSM', async () => {
    first.killAll();
    await expect(take()).rejects.toThrow(REFUSED);
    expect(first.attempts).toBe(0);
  });

  test('may lack a lost key only with `skipLost`', async () => {
    first.omitted = [first.keyIds[1]];
    await expect(take()).rejects.toThrow(REFUSED);
    expect(scene.records).toEqual([]);
    const { record, omitted } = await jobs.create(first.running, { skipLost: true });
    expect([scene.records, omitted]).toEqual([[record], first.omitted]);
  });

  test("at the limit replaces the cluster's oldest one that is not needed", async () => {
    const { backups_per_cluster_max } = LIMITS;
    onTestFinished(() => void Object.assign(LIMITS, { backups_per_cluster_max }));
    Object.assign(LIMITS, { backups_per_cluster_max: 3 });
    const foreign = scene.addRecord(second, 0).id;
    const [needed, , newer] = [await take(), await take(), await take()];
    second.record = { ...second.record, restoreFrom: scene.records[1]?.id ?? null };
    const newest = await take();
    expect(scene.records.map(({ id }) => id)).toEqual([foreign, needed, newer, newest]);
  });
});

describe('an automatic backup', () => {
  test('is taken once a cluster is quiet, and then daily', async () => {
    jobs.start();
    expect(await scene.countAfter(QUIET_MS - 1)).toEqual([0, 0]);
    expect(await scene.countAfter(1)).toEqual([1, 1]);
    scene.nowMs = DAY_MS - 1;
    expect(await scene.countAfter(POLL_MS)).toEqual([1, 1]);
    scene.nowMs = DAY_MS;
    expect(await scene.countAfter(POLL_MS - 1)).toEqual([1, 1]);
    jobs.wake();
    expect(await scene.countAfter(0)).toEqual([2, 2]);
  });

  test('covers several changes, of the changed cluster only', async () => {
    jobs.start();
    await scene.countAfter(QUIET_MS);
    jobs.request(second.id);
    await scene.countAfter(QUIET_MS - 1);
    jobs.request(second.id);
    expect(await scene.countAfter(QUIET_MS - 1)).toEqual([1, 1]);
    expect(await scene.countAfter(1)).toEqual([1, 2]);
    expect(await scene.countAfter(2 * POLL_MS)).toEqual([1, 2]);
  });

  test.each<[string, () => unknown]>([
    ['without an active HSM', () => first.killAll()],
    ['that is being restored', () => (first.record.restoreFrom = newBackupId())],
  ])('is not attempted for a cluster %s', async (_, arrange) => {
    arrange();
    jobs.start();
    expect(await scene.countAfter(POLL_MS)).toEqual([0, 1]);
    expect(first.attempts).toBe(0);
  });

  test('may lack a lost key, but not one that a killed HSM may have', async () => {
    for (const cluster of scene.clusters) cluster.omitted = [cluster.keyIds[0]];
    first.members[1].channel = undefined;
    jobs.start();
    expect(await scene.countAfter(QUIET_MS)).toEqual([0, 1]);
  });

  test('is retried after a failure, with growing delays', async () => {
    await take();
    Object.assign(first, { attempts: 0, failures: 3 });
    jobs.start();
    jobs.request(first.id);
    expect(await scene.countAfter(QUIET_MS)).toEqual([1, 1]);
    for (const factor of [1, 2, 4]) {
      const { attempts } = first;
      for (const ms of [factor * LIMITS.backup_retry_first_ms - 1, 1]) {
        expect(first.attempts).toBe(attempts);
        await scene.countAfter(ms);
        jobs.wake();
        await scene.countAfter(0);
      }
      expect(first.attempts).toBe(attempts + 1);
    }
    expect(await scene.countAfter(2 * POLL_MS)).toEqual([2, 1]);
  });
});

describe('of three overdue backups', () => {
  type Name = 'oldest' | 'older' | 'latest';
  let old: Record<Name, BackupScene['records'][number]>;
  beforeEach(() => {
    const add = (createdMs: number) => scene.addRecord(second, createdMs);
    old = { oldest: add(0), older: add(1), latest: add(2) };
    scene.nowMs = 8 * DAY_MS;
  });

  async function purge(): Promise<string[]> {
    jobs.start();
    await scene.countAfter(QUIET_MS);
    return Object.entries(old).flatMap(([name, record]) =>
      scene.records.includes(record) ? name : [],
    );
  }

  const findLostKeys = (): void => {
    scene.found = { holders: [old.oldest], unreadable: [old.older.id] };
  };

  test.each<[string, Name[], () => unknown]>([
    ['an active cluster', [], () => undefined],
    ['a longer retention', ['oldest', 'older', 'latest'], () => (second.record.retentionDays = 9)],
    ['a cluster that cannot take a new one', ['latest'], () => second.killAll()],
    ['a restore by another cluster', ['older'], () => (first.record.restoreFrom = old.older.id)],
    ['an old store', ['oldest', 'older', 'latest'], () => (first.isStoreBehind = true)],
    ["a customer's lost keys", [], findLostKeys],
    [
      "KMS's lost keys",
      ['oldest', 'older'],
      () => {
        second.holdsKmsKeys = true;
        second.members[0].channel = undefined;
        findLostKeys();
      },
    ],
    [
      "KMS's cluster without an active HSM",
      ['oldest', 'older', 'latest'],
      () => {
        second.holdsKmsKeys = true;
        second.killAll();
      },
    ],
  ])('%s keeps %j, as predicted', async (_, kept, arrange) => {
    arrange();
    const expiring = await jobs.purge.selectExpiring(scene.records);
    expect(await purge()).toEqual(kept);
    expect(expiring).toEqual(Object.values(old).filter((r) => !scene.records.includes(r)));
  });

  test('a deleted cluster keeps the latest, as predicted', async () => {
    for (const record of Object.values(old)) {
      Object.assign(record, { cluster: 'cluster-aaaaaaaaaaa', retentionDays: 7 });
    }
    expect(await jobs.purge.selectExpiring(scene.records)).toEqual([old.oldest, old.older]);
    expect(await purge()).toEqual(['latest']);
  });

  test('one that is still being written goes once it is complete, as predicted', async () => {
    const unfinished = { ...old.older, readyMs: null };
    const expiring = await jobs.purge.selectExpiring([old.oldest, unfinished]);
    expect(expiring.map(({ id }) => id)).toEqual([old.oldest.id, old.older.id]);
    expect(await purge()).toEqual([]);
  });

  test('all stay while an HSM that may reveal an old store is starting', async () => {
    const [member] = first.members;
    member.record.joined = true;
    member.channel = undefined;
    member.supervisor.isExpected = true;
    expect(await purge()).toEqual(['oldest', 'older', 'latest']);
  });

  test('none makes room for a new one on an old store', async () => {
    while (scene.records.length < LIMITS.backups_per_cluster_max) scene.addRecord(second, 3);
    first.isStoreBehind = true;
    await jobs.create(second.running);
    expect(scene.records).toContain(old.oldest);
  });

  test('one that cannot be removed does not keep the others', async () => {
    scene.undeletable.add(old.oldest.id);
    expect(await purge()).toEqual(['oldest']);
  });
});
