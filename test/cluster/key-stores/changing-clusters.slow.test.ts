// A key store outlives its clusters: it moves to restored ones, and they are deleted.
import { expect, test } from 'vitest';
import {
  changeKeyStorePart,
  decodeKeyStore,
} from '../../../src/aws/kms/records/key-store-records.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { readAll } from '../../../src/store/scan.js';
import { SqliteStore } from '../../../src/store/sqlite/sqlite.js';
import type { Store } from '../../../src/store/store.js';
import { RealInstallation } from '../../support/histories/real-installation.js';
import { needsOneMachine, NO_SNAPSHOTS } from '../../support/machines/follower.js';
import { MANY_STEPS, step } from '../../support/step.js';

/** A key store with one key, and a backup of its cluster. */
async function start() {
  const real = await RealInstallation.start();
  const original = await real.createKeyStore('ours');
  const key = await real.createKey('ours');
  const backup = await real.text(`backup create --cluster ${original}`);
  const restoreBackup = () => real.text(`cluster create --from-backup ${backup}`);
  const moveTo = (cluster: string) =>
    real.run(`key-store connect ours --cluster ${cluster} --reset-password`);
  return { real, original, key, restoreBackup, moveTo };
}

async function forgetDeletedClusters(store: Store): Promise<void> {
  for (const { key } of await readAll(store, KEYSPACE.deletedClusters)) {
    await store.commit({ compares: [], writes: [{ op: 'delete', key }] });
  }
}

async function forgetFamilies(store: Store): Promise<void> {
  for (const entry of await readAll(store, KEYSPACE.allKmsKeyStores)) {
    await store.commit(changeKeyStorePart(decodeKeyStore(entry), { family: undefined }));
  }
}

test.for([
  { when: 'long after the deletion', edit: forgetDeletedClusters },
  { when: 'with a record from 0.12.0', edit: forgetFamilies },
])('a key store moves to a relative of its deleted cluster $when', MANY_STEPS, async ({ edit }) => {
  const { real, original, key, restoreBackup, moveTo } = await start();
  const first = await restoreBackup();
  await moveTo(first);
  for (const cluster of [original, first]) await real.run(`cluster delete ${cluster} --yes`);
  await real.restart(async () => {
    await using store = await SqliteStore.open(real.daemon.home.store);
    await edit(store);
  });
  const second = await restoreBackup();
  const rival = real.run(`key-store create rival --cluster ${second} --json`);
  await expect(rival).rejects.toThrow('CloudHsmClusterInUseException');
  await moveTo(second);
  await real.expectDecrypts(key);
});

test("a key is deleted on its date although its store's cluster is gone", MANY_STEPS, async () => {
  const { real, original, key } = await start();
  await real.scheduleDeletion(key);
  await real.run(`cluster delete ${original} --yes`);
  await real.run('clock advance 8d');
  expect(await real.daemon.auditLog()).toContain('"DeleteKey"');
  await real.run('key-store disconnect ours');
  await real.run('key-store delete ours');
});

test(
  "a key fails alike before and after a restart if its store's cluster is gone",
  MANY_STEPS,
  async () => {
    const { real, original, key } = await start();
    await real.run(`cluster delete ${original} --yes`);
    const refusal = 'KMSInvalidStateException';
    await expect(real.expectDecrypts(key)).rejects.toThrow(refusal);
    await real.restart();
    await expect(real.expectDecrypts(key)).rejects.toThrow(refusal);
    await real.scheduleDeletion(key);
    await real.run('clock advance 8d');
    expect(await real.daemon.auditLog()).toContain('"DeleteKey"');
  },
);

test("a snapshot's keys follow their key store to another cluster", MANY_STEPS, async () => {
  needsOneMachine(NO_SNAPSHOTS);
  const { real, original, key, restoreBackup, moveTo } = await start();
  const keys = [key, await real.createKey('ours')];
  await real.run('snapshot take without-copy');
  const copy = await restoreBackup();
  await real.run('snapshot take with-copy');
  await moveTo(copy);
  await real.run(`cluster delete ${original} --yes`);
  for (const snapshot of ['without-copy', 'with-copy']) {
    await step(snapshot, async () => {
      await real.scheduleDeletion(key);
      await real.run('clock advance 8d');
      expect((await real.run(`snapshot restore ${snapshot}`)).stderr).toBe('');
      for (const restored of keys) await real.expectDecrypts(restored);
    });
  }
  await step('without a cluster, the restore warns', async () => {
    await real.run(`cluster delete ${copy} --yes`);
    const { stderr } = await real.run('snapshot restore with-copy');
    for (const lost of keys) expect(stderr).toContain(lost);
    const restored = JSON.parse(await real.text('snapshot restore with-copy --json'));
    expect(restored.keysWithoutMaterial).toMatchObject(keys.sort().map((keyId) => ({ keyId })));
  });
});
