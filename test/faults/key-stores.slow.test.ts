import * as kms from '@aws-sdk/client-kms';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { StepName } from '../../src/cluster/fault-injector.js';
import { pause } from '../../src/core/deadline.js';
import type { HsmOperation } from '../../src/protocol/hsm/frames.js';
import type { OperatorAction } from '../../src/protocol/keyspan/operator.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { KeyStoreScene } from '../support/kms/key-store-scene.js';
import { useDefaultPasswordCost } from '../support/hsm/password-cost.js';
import { sample } from '../support/sample.js';

useDefaultPasswordCost();

/** The tests share one cluster of two HSMs, in addition to KMS's own cluster. */
const OPTIONS = { cluster: true, hsms: 1, faults: true };
let scene: KeyStoreScene;
let store = '';
let ciphertext: Uint8Array;
beforeAll(async () => {
  scene = await KeyStoreScene.open(OPTIONS);
  store = await scene.create();
});
// each test begins with a disconnected store and two active HSMs
afterEach(async () => {
  if ((await scene.state(store)) !== 'DISCONNECTED') await scene.disconnect(store);
  const { Hsms = [] } = await scene.account.cluster(scene.cluster);
  for (const { HsmId: id, State } of Hsms) {
    if (State !== 'ACTIVE') await scene.operate('HsmStart', { id });
  }
  await scene.account.active(scene.cluster, 2);
});
afterAll(() => scene?.[Symbol.asyncDispose]());

/** Kills the daemon right after a step of this work, and starts it again. */
async function killAt(step: StepName, work: () => Promise<unknown>, on = scene): Promise<void> {
  const { daemon } = on.account;
  const rule = { operation: step, when: 'after', nth: 1, times: 1, action: { do: 'crash' } };
  await on.operate('FaultAdd', { hsm: 'daemon', rule });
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
  await on.account.up(OPTIONS);
  on.connectClient();
}

/** Connects the store, and encrypts with a new key in it. */
async function connect(): Promise<void> {
  expect(await scene.connect(store)).toBe('CONNECTED');
  ciphertext = await scene.encrypt((await scene.createKey(store)).KeyId);
}

/** Delays the next operation of this kind on an HSM. */
async function delay(hsm: string | undefined, operation: HsmOperation, ms: number): Promise<void> {
  const rule = { operation, when: 'before', nth: 1, times: 1, action: { do: 'delay', ms } };
  await scene.operate('FaultAdd', { hsm, rule });
}

const beginToConnect = (): Promise<unknown> =>
  scene.client.send(new kms.ConnectCustomKeyStoreCommand({ CustomKeyStoreId: store }));

describe('a daemon that is killed', () => {
  test('after it created or deleted a store neither repeats nor forgets that', async () => {
    // a store that has keys cannot be deleted
    await using own = await KeyStoreScene.open(OPTIONS);
    const list = async () =>
      (await own.client.send(new kms.DescribeCustomKeyStoresCommand({}))).CustomKeyStores;
    await killAt('key-store.created', () => own.create(), own);
    await own.account.active(own.cluster, 2);
    const CustomKeyStoreId = await own.create();
    expect(await list()).toMatchObject([{ CustomKeyStoreId }]);

    const command = new kms.DeleteCustomKeyStoreCommand({ CustomKeyStoreId });
    await killAt('key-store.deleted', () => own.client.send(command), own);
    expect(await list()).toEqual([]);
    await own.account.active(own.cluster, 2);
    await own.create();
  });

  test.each<StepName>(
    sample(
      ['key-store.connecting', 'key-store.secret', 'key-store.opened', 'key-store.connected'],
      2,
    ),
  )('while it connects the store completes the connection: %s', async (step) => {
    await killAt(step, beginToConnect);
    expect(await scene.settled(store)).toBe('CONNECTED');
    await scene.account.active(scene.cluster, 2);
    ciphertext = await scene.encrypt((await scene.createKey(store)).KeyId);
    expect(await scene.decrypt(ciphertext)).toBe('dear bob');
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

describe('no request fails while one HSM is left', () => {
  beforeEach(connect);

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

describe('an HSM that missed the last password change', () => {
  beforeEach(connect);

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

test('NETWORK_ERRORS: the store fails to connect until the HSMs respond', async () => {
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

test('without any HSM a key cannot be used, and the store stays connected', async () => {
  await connect();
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
