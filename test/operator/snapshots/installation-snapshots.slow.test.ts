import {
  DeleteCustomKeyStoreCommand,
  ListKeysCommand,
  ScheduleKeyDeletionCommand,
} from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callLongRunning } from '../../../src/installation/operator-client.js';
import { signal } from '../../support/daemon/daemon-fixture.js';
import { KeyStoreScene } from '../../support/kms/key-store-scene.js';

const EIGHT_DAYS_MS = 691_200_000;

/** An installation without a cluster of its own. Its KMS keys are in a customer's cluster. */
let scene: KeyStoreScene;
let store = '';
beforeAll(async () => {
  scene = await KeyStoreScene.open();
  store = await scene.create();
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const take = async (): Promise<string> => (await scene.operate('SnapshotTake')).id;
/** Restores a snapshot, and waits for the result as `keyspan snapshot restore` does. */
const restore = (id: string): Promise<unknown> =>
  callLongRunning(scene.account.daemon.home, 'SnapshotRestore', { id });
async function destroy(KeyId: string | undefined): Promise<void> {
  const input = { KeyId, PendingWindowInDays: 7 };
  await scene.client.send(new ScheduleKeyDeletionCommand(input));
  await scene.operate('ClockAdvance', { byMs: EIGHT_DAYS_MS });
}

test('a key store that was connected after the snapshot stays connected', async () => {
  const snapshot = await take();
  expect(await scene.connect(store)).toBe('CONNECTED');
  await scene.asAdmin('UserCreate', {
    username: 'late',
    role: 'crypto-user',
    password: 'late-one',
  });
  const { KeyId } = await scene.createKey(store);
  await scene.encrypt(KeyId);
  await restore(snapshot);
  expect(await scene.state(store)).toBe('CONNECTED');
  await expect(scene.encrypt(KeyId)).rejects.toThrow('does not exist');
  const { users } = await scene.operate('UserList', { cluster: scene.cluster });
  expect(users.map(({ username }) => username)).not.toContain('late');
  await scene.encrypt((await scene.createKey(store)).KeyId);
});

test("a key store's keys are restored, even while an HSM hangs", async () => {
  const { KeyId } = await scene.createKey(store);
  const ciphertext = await scene.encrypt(KeyId);
  const snapshot = await take();
  await destroy(KeyId);
  await expect(scene.decrypt(ciphertext)).rejects.toMatchObject({ name: 'AccessDeniedException' });
  await restore(snapshot);
  expect(await scene.decrypt(ciphertext)).toBe('dear bob');
  await destroy(KeyId);
  const { clusters } = await scene.operate('Status');
  const [pid] = clusters.flatMap(({ hsms }) => hsms.flatMap((hsm) => hsm.pid ?? []));
  signal(pid, 'SIGSTOP');
  // a key is restored when two HSMs have it
  const restored = restore(snapshot);
  setTimeout(() => signal(pid, 'SIGCONT'), 1_000);
  await restored;
  expect(await scene.decrypt(ciphertext)).toBe('dear bob');
  await scene.account.active(scene.cluster, 2);
});

test('a deleted key store cannot be restored, and the restore then changes nothing', async () => {
  await restore(await take());
  const before = await scene.operate('ClockShow');
  const { Keys = [] } = await scene.client.send(new ListKeysCommand());
  const snapshot = await take();
  for (const { KeyId } of Keys) await destroy(KeyId);
  await scene.disconnect(store);
  await scene.client.send(new DeleteCustomKeyStoreCommand({ CustomKeyStoreId: store }));
  await expect(restore(snapshot)).rejects.toThrow(
    `The custom key store ${store}, which holds keys in the snapshot, was deleted.`,
  );
  expect((await scene.operate('ClockShow')).offsetMs).toBeGreaterThan(before.offsetMs);
});
