import { describe, expect, test } from 'vitest';
import { neverRewound } from '../../support/simulated-time.js';
import { BackupRequests } from '../../../src/cluster/control-plane/backup-requests.js';
import {
  DELETION_GRACE_MS,
  type BackupRecord,
} from '../../../src/cluster/backups/backup-record.js';
import { writeContent } from '../../../src/cluster/backups/backups.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { backupContent, backupRecord } from '../../support/cluster/backup-content.js';
import { newBackupsFixture, type BackupsFixture } from '../../support/cluster/backups-fixture.js';

interface Scene extends BackupsFixture {
  readonly requests: BackupRequests;
  readonly clusters: RunningCluster[];
}

async function newScene(timeScale = 0): Promise<Scene> {
  const shelf = await newBackupsFixture();
  const clusters: RunningCluster[] = [];
  const simulated = (): number => shelf.clock.nowMs;
  const { backups } = shelf;
  const requests = new BackupRequests({
    backups,
    ...neverRewound(simulated),
    timeScale,
    clusters: () => clusters,
  });
  return { ...shelf, requests, clusters };
}

const addBackup = (
  { backups }: Scene,
  changes: Partial<BackupRecord> = {},
  readyMs = 0,
): Promise<BackupRecord> =>
  backups.add(
    backupRecord(changes),
    (id) => writeContent(backups.getPath(id), backups.getSealing(id), backupContent(1)),
    readyMs,
  );

const refusedWith = (message: string): unknown =>
  expect.objectContaining({ code: 'CloudHsmInvalidRequestException', message });

describe('a backup that is deleted', () => {
  test('can be restored for seven days', async () => {
    const scene = await newScene();
    const { id } = await addBackup(scene);
    const now = (): BackupRecord => scene.requests.find(id) ?? expect.unreachable();
    const deleted = await scene.requests.delete(now());
    expect(deleted.deleteMs).toBe(scene.clock.nowMs + DELETION_GRACE_MS);
    const again = scene.requests.delete(now());
    await expect(again).rejects.toEqual(
      refusedWith(`Backup '${id}' is in state PENDING_DELETION.`),
    );
    scene.clock.nowMs += DELETION_GRACE_MS - 1;
    expect((await scene.requests.restore(now())).deleteMs).toBeNull();
    await expect(scene.requests.restore(now())).rejects.toEqual(
      refusedWith(`Backup '${id}' is in state READY.`),
    );
    await scene.requests.delete(now());
    scene.clock.nowMs += DELETION_GRACE_MS;
    expect(scene.requests.find(id)).toBeUndefined();
  });

  test('cannot be the one that a cluster needs', async () => {
    const scene = await newScene();
    const record = await addBackup(scene);
    const id = 'cluster-abcdefghijk';
    scene.clusters.push({ id, record: { restoreFrom: record.id } } as unknown as RunningCluster);
    await expect(scene.requests.delete(record)).rejects.toEqual(
      refusedWith(
        `Backup '${record.id}' cannot be deleted: cluster '${id}' has no HSM ` +
          'and will be restored from it.',
      ),
    );
    scene.clusters.length = 0;
    await scene.requests.delete(record);
  });
});

test.each(['copy', 'delete', 'keep', 'share'] as const)(
  'a backup that is not ready refuses the request: %s',
  async (verb) => {
    const scene = await newScene(1);
    const record = await addBackup(scene, {}, scene.clock.nowMs + 1);
    const work = {
      copy: () => scene.requests.copy(record, 'eu-west-1'),
      delete: () => scene.requests.delete(record),
      keep: () => scene.requests.setNeverExpires(record, true),
      share: () => scene.requests.setPolicy(record, '{}'),
    };
    const state = refusedWith(`Backup '${record.id}' is in state CREATE_IN_PROGRESS.`);
    await expect(work[verb]()).rejects.toEqual(state);
    scene.clock.nowMs += 1;
    await work[verb]();
  },
);

test('a copy is created in another region, after a delay', async () => {
  const scene = await newScene(1);
  const record = await addBackup(scene);
  const { region } = record;
  await expect(scene.requests.copy(record, region)).rejects.toEqual(
    refusedWith(`Backup '${record.id}' is in ${region} already.`),
  );
  const copy = await scene.requests.copy(record, 'eu-west-1');
  expect(copy.readyMs).toBeGreaterThan(scene.clock.nowMs);
});

test('never-expiring and shared states can be reverted', async () => {
  const scene = await newScene();
  const { id } = await addBackup(scene);
  const now = (): BackupRecord => scene.requests.find(id) ?? expect.unreachable();
  for (const neverExpires of [true, false]) {
    await scene.requests.setNeverExpires(now(), neverExpires);
    expect(now().neverExpires).toBe(neverExpires);
  }
  await scene.requests.setPolicy(now(), '{"a":1}');
  expect(now().policy).toBe('{"a":1}');
  await scene.requests.removePolicy(now());
  expect(now().policy).toBeNull();
});

test('only a complete backup can be exported', async () => {
  const scene = await newScene();
  const { id } = await addBackup(scene);
  await scene.requests.delete(scene.requests.find(id) ?? expect.unreachable());
  for (const [name, message] of [
    [id, `the backup ${id} is in state PENDING_DELETION, not READY`],
    ['backup-abcdefghijk', 'there is no backup backup-abcdefghijk'],
    ['x', 'there is no backup x'],
  ] as const) {
    const exported = scene.requests.exportTo(name, '/nowhere', 'passphrase');
    await expect(exported).rejects.toMatchObject({ code: 'KeyspanUsage', message });
  }
});
