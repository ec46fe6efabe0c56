import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { encodeKeyStore } from '../../../src/aws/kms/records/key-store-records.js';
import { XksTenants } from '../../../src/aws/xks-proxy/tenants/tenants.js';
import { newKeyStoreId } from '../../../src/core/ids.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { listRestoreWarnings } from '../../../src/terminal/restore-warnings.js';
import { openSnapshots } from '../../support/cluster/snapshot-services.js';

/** Takes a snapshot in which the key store `outside` uses the proxy's only credential. */
async function newScene() {
  const store = new MemoryStore();
  const sealer = new Sealer(new InstallationKey(randomBytes(32)));
  const tenants = await XksTenants.open(store, sealer);
  const snapshots = openSnapshots({ store, sealer, clusters: () => [] });
  onTestFinished(async () => {
    await snapshots[Symbol.asyncDispose]();
    await tenants[Symbol.asyncDispose]();
  });
  const id = newKeyStoreId();
  const createCredential = async (): Promise<string> =>
    (await tenants.create({ uriPath: '/kms/xks/v1', user: 'app' }, 0)).id;
  const giveToKeyStore = async (accessKeyId: string): Promise<void> => {
    const owner = { account: '123456789012', region: 'us-east-1' };
    const proxy = { connectivity: 'PUBLIC_ENDPOINT', endpoint: 'https://proxy.test' } as const;
    const value = encodeKeyStore({
      ...owner,
      id,
      name: 'outside',
      createdAt: 0,
      connection: 'CONNECTED',
      secrets: [randomBytes(8)],
      place: { type: 'EXTERNAL_KEY_STORE', ...proxy, path: '/kms/xks/v1', accessKeyId },
    });
    const key = KEYSPACE.kmsKeyStore(owner.account, owner.region, id);
    await store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
  };
  await giveToKeyStore(await createCredential());
  await snapshots.take('clean');
  return { id, createCredential, giveToKeyStore, restore: () => snapshots.restore('clean') };
}

test('a restore names the key store whose rotated credential it removes', async () => {
  const { id, createCredential, giveToKeyStore, restore } = await newScene();
  const accessKeyId = await createCredential();
  await giveToKeyStore(accessKeyId);
  const restored = await restore();
  expect(restored.keyStoresWithoutCredential).toEqual([{ id, name: 'outside', accessKeyId }]);
  expect(listRestoreWarnings(restored)).toEqual([expect.stringContaining(`outside (${id})`)]);
});

test('a restore does not warn of a credential that no key store uses', async () => {
  const { createCredential, restore } = await newScene();
  await createCredential();
  expect(listRestoreWarnings(await restore())).toEqual([]);
});

test("a restore does not warn of another proxy's credential", async () => {
  const { giveToKeyStore, restore } = await newScene();
  await giveToKeyStore('ANOTHERPROXYSACCESSKEY');
  expect(listRestoreWarnings(await restore())).toEqual([]);
});
