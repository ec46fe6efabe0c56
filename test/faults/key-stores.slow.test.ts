import * as kms from '@aws-sdk/client-kms';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { StepName } from '../../src/cluster/records/fault-injector.js';
import { pause } from '../../src/core/deadline.js';
import type { HsmOperation } from '../../src/protocol/hsm/frames.js';
import type { OperatorAction } from '../../src/protocol/keyspan/operator.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { KeyStoreScene } from '../support/kms/key-store-scene.js';
import { useDefaultPasswordCost } from '../support/runner/password-cost.js';

useDefaultPasswordCost();

/** The tests run in order and share one cluster of two HSMs, in addition to KMS's own cluster. */
const OPTIONS = { cluster: true, hsms: 1, faults: true };
let scene: KeyStoreScene;
let store = '';
let ciphertext: Uint8Array;
beforeAll(async () => {
  scene = await KeyStoreScene.open(OPTIONS);
});
afterAll(() => scene?.[Symbol.asyncDispose]());

/** Kills the daemon right after a step of this work, and starts it again. */
async function killAt(step: StepName, work: () => Promise<unknown>): Promise<void> {
  const { daemon } = scene.account;
  const rule = { operation: step, when: 'after', nth: 1, times: 1, action: { do: 'crash' } };
  await scene.operate('FaultAdd', { hsm: 'daemon', rule });
  await work().catch(() => undefined);
  await eventually(
    () =>
      daemon.status().then(
        () => undefined,
        () => true as const,
      ),
    `the daemon exits at ${step}`,
  );
  await daemon.kill();
  await scene.account.up(OPTIONS);
  scene.connectClient();
}

/** Delays the next operation of this kind on an HSM. */
async function delay(hsm: string | undefined, operation: HsmOperation, ms: number): Promise<void> {
  const rule = { operation, when: 'before', nth: 1, times: 1, action: { do: 'delay', ms } };
  await scene.operate('FaultAdd', { hsm, rule });
}

const beginToConnect = (): Promise<unknown> =>
  scene.client.send(new kms.ConnectCustomKeyStoreCommand({ CustomKeyStoreId: store }));

describe('a daemon that is killed (needs earlier tests)', () => {
  test('after it created the store returns that store when the request is repeated', async () => {
    await killAt('key-store.created', () => scene.create());
    await scene.account.active(scene.cluster, 2);
    store = await scene.create();
    const { CustomKeyStores } = await scene.client.send(new kms.DescribeCustomKeyStoresCommand({}));
    expect(CustomKeyStores?.map(({ CustomKeyStoreId }) => CustomKeyStoreId)).toEqual([store]);
  });

  test('after it deleted the store does not find it again', async () => {
    const command = new kms.DeleteCustomKeyStoreCommand({ CustomKeyStoreId: store });
    await killAt('key-store.deleted', () => scene.client.send(command));
    const { CustomKeyStores } = await scene.client.send(new kms.DescribeCustomKeyStoresCommand({}));
    expect(CustomKeyStores).toEqual([]);
    await scene.account.active(scene.cluster, 2);
    store = await scene.create();
  });

  test.each<StepName>([
    'key-store.connecting',
    'key-store.secret',
    'key-store.opened',
    'key-store.connected',
  ])('while it connects the store completes the connection: %s', async (step) => {
    await killAt(step, beginToConnect);
    expect(await scene.settled(store)).toBe('CONNECTED');
    await scene.account.active(scene.cluster, 2);
    ciphertext = await scene.encrypt((await scene.createKey(store)).KeyId);
    expect(await scene.decrypt(ciphertext)).toBe('dear bob');
    await scene.disconnect(store);
  });

  test("between two HSMs' password changes completes the change", async () => {
    const [, last] = await scene.account.active(scene.cluster, 2);
    await delay(last?.HsmId, 'user-change-password', 5_000);
    await beginToConnect();
    await pause(1_000);
    await scene.account.daemon.kill();
    await scene.account.up(OPTIONS);
    scene.connectClient();
    expect(await scene.settled(store)).toBe('CONNECTED');
    await scene.account.active(scene.cluster, 2);
    const { users } = await scene.operate('UserList', { cluster: scene.cluster });
    expect(users.filter((user) => user['missed-by'])).toEqual([]);
    await scene.disconnect(store);
  });

  test('after it disconnected the store leaves it disconnected', async () => {
    expect(await scene.connect(store)).toBe('CONNECTED');
    await killAt('key-store.disconnected', () => scene.disconnect(store));
    expect(await scene.state(store)).toBe('DISCONNECTED');
    expect(await scene.connect(store)).toBe('CONNECTED');
  });
});

/**
 * Decrypts continuously while `work` runs.
 * @returns the errors
 */
async function underLoad(work: () => Promise<unknown>): Promise<unknown[]> {
  const failures: unknown[] = [];
  const ending = new AbortController();
  const workers = Array.from({ length: 4 }, async () => {
    while (!ending.signal.aborted) {
      await scene.decrypt(ciphertext).catch((error: unknown) => failures.push(error));
      await pause(1);
    }
  });
  await work();
  ending.abort();
  await Promise.all(workers);
  return failures;
}

const FAULTS: readonly OperatorAction[] = ['HsmKill', 'HsmPause', 'HsmWipe'];

describe('no request fails while one HSM is left (needs earlier tests)', () => {
  test.each(FAULTS)('%s of each HSM in turn', async (action) => {
    for (const at of [0, 1]) {
      const hsms = await scene.account.active(scene.cluster, 2);
      const id = hsms[at]?.HsmId;
      const failures = await underLoad(async () => {
        await scene.operate(action, { id });
        await pause(500);
        if (action !== 'HsmWipe') await scene.operate('HsmStart', { id });
        await scene.account.active(scene.cluster, 2);
      });
      expect(failures).toEqual([]);
    }
  });

  test.each(FAULTS)('%s while the store connects', async (action) => {
    await scene.disconnect(store);
    const [first] = await scene.account.active(scene.cluster, 2);
    await beginToConnect();
    await scene.operate(action, { id: first?.HsmId });
    expect(await scene.settled(store)).toBe('CONNECTED');
    expect(await scene.decrypt(ciphertext)).toBe('dear bob');
    if (action !== 'HsmWipe') await scene.operate('HsmStart', { id: first?.HsmId });
    await scene.account.active(scene.cluster, 2);
  });
});

describe('an HSM that missed the last password change (needs earlier tests)', () => {
  /**
   * Makes one HSM miss a password change.
   * @returns that HSM, and the HSM that has the new password
   */
  async function missChange(): Promise<string[]> {
    const hsms = await scene.account.active(scene.cluster, 2);
    const [old = '', other = ''] = hsms.flatMap(({ HsmId }) => HsmId ?? []);
    await scene.disconnect(store);
    await scene.operate('HsmStop', { id: old });
    expect(await scene.connect(store)).toBe('CONNECTED');
    await scene.disconnect(store);
    await scene.operate('HsmStart', { id: old });
    await scene.account.active(scene.cluster, 2);
    return [old, other];
  }

  test('is wiped after it refused the password', async () => {
    const [old, other] = await missChange();
    await delay(other, 'login', 1_000);
    await beginToConnect();
    await pause(300);
    await scene.operate('HsmWipe', { id: old });
    expect(await scene.settled(store)).toBe('CONNECTED');
  });

  test('is briefly the only HSM', async () => {
    const [, other] = await missChange();
    const rule = { operation: 'login', when: 'before', nth: 1, times: 1, action: { do: 'crash' } };
    await scene.operate('FaultAdd', { hsm: other, rule });
    await beginToConnect();
    expect(await scene.settled(store)).toBe('CONNECTED');
    expect(await scene.decrypt(ciphertext)).toBe('dear bob');
  });
});

test('NETWORK_ERRORS: the store fails to connect until the HSMs respond (needs earlier tests)', async () => {
  await scene.disconnect(store);
  for (const { HsmId: hsm } of await scene.account.active(scene.cluster, 2)) {
    const rule = {
      operation: 'user-list',
      when: 'before',
      nth: 1,
      times: 9,
      action: { do: 'drop' },
    };
    await scene.operate('FaultAdd', { hsm, rule });
  }
  expect(await scene.connect(store)).toBe('FAILED NETWORK_ERRORS');
  await scene.disconnect(store);
  await scene.operate('FaultClear');
  expect((await scene.operate('FaultList')).faults).toEqual([]);
  expect(await scene.connect(store)).toBe('CONNECTED');
});

test('without any HSM a key cannot be used, and the store stays connected (needs earlier tests)', async () => {
  const hsms = await scene.account.active(scene.cluster, 2);
  for (const { HsmId: id } of hsms) await scene.operate('HsmKill', { id });
  await expect(scene.decrypt(ciphertext)).rejects.toMatchObject({
    name: 'KMSInvalidStateException',
    message: 'KMS cannot communicate with your CloudHSM cluster',
  });
  expect(await scene.state(store)).toBe('CONNECTED');
  await scene.operate('HsmStart', { id: hsms[1]?.HsmId });
  expect(await scene.decrypt(ciphertext)).toBe('dear bob');
});
