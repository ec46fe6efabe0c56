import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator, callLongRunning } from '../../src/installation/operator-client.js';
import { pause } from '../../src/core/deadline.js';
import { awsRequest } from '../support/aws/aws-request.js';
import { REGION } from '../support/aws/cloudhsm-account.js';
import { KeyStoreScene, KMS_PASSWORD } from '../support/kms/key-store-scene.js';
import { Dice, fuzzSeed } from '../support/faults/mutation.js';

const ROUNDS = Number(process.env['RACE_ROUNDS'] ?? 25);
const TARGETS = { kms: 'TrentService', cloudhsm: 'BaldrApiService' } as const;

let scene: KeyStoreScene;
beforeAll(async () => {
  scene = await KeyStoreScene.open();
});
afterAll(() => scene[Symbol.asyncDispose]());

type Action = () => Promise<unknown>;
const failures: string[] = [];

/** Calls an action, and notes an internal error. Refusals are ordinary results of a race. */
async function call(service: keyof typeof TARGETS, action: string, body: object): Promise<void> {
  const request = { target: `${TARGETS[service]}.${action}`, service, region: REGION, body };
  const { status, text } = await awsRequest(scene.account.url, request);
  if (status >= 500 && text.includes('Internal')) failures.push(`${action}: ${text}`);
}

/** Runs random pairs of actions, each pair after a new `prepare`. */
async function race(prepare: () => Promise<readonly Action[]>): Promise<void> {
  const { daemon } = scene.account;
  const seed = fuzzSeed();
  const dice = new Dice(seed);
  const logStart = daemon.log().length;
  for (let round = 0; round < ROUNDS; round += 1) {
    const actions = await prepare();
    const [first, second, delay] = [dice.pick(actions), dice.pick(actions), dice.below(20)];
    await Promise.all([first(), delay < 8 ? second() : pause(delay - 8).then(second)]);
  }
  const log = daemon.log().slice(logStart);
  const logged = log.match(/^.*"level":[56]0.*$/gm) ?? [];
  expect([...failures.splice(0), ...logged], `FUZZ_SEED=${seed}`).toEqual([]);
}

async function takeSnapshot(): Promise<void> {
  const { home } = scene.account.daemon;
  const { id } = await callLongRunning(home, 'SnapshotTake', {});
  await callOperator(home, 'SnapshotDelete', { id });
}

test('concurrent actions on a custom key store give no internal error', async () => {
  const CustomKeyStoreId = await scene.create();
  expect(await scene.connect(CustomKeyStoreId)).toBe('CONNECTED');
  const { KeyId } = await scene.createKey(CustomKeyStoreId);
  const onStore = (action: string, params: object = {}): Action => {
    return () => call('kms', action, { CustomKeyStoreId, ...params });
  };
  const disconnect = onStore('DisconnectCustomKeyStore');
  const actions = [
    disconnect,
    disconnect,
    onStore('ConnectCustomKeyStore'),
    onStore('UpdateCustomKeyStore', { KeyStorePassword: KMS_PASSWORD }),
    onStore('DeleteCustomKeyStore'),
    onStore('CreateKey', { Origin: 'AWS_CLOUDHSM' }),
    onStore('GenerateRandom', { NumberOfBytes: 16 }),
    () => call('kms', 'Encrypt', { KeyId, Plaintext: 'AAAA' }),
    takeSnapshot,
  ];
  await race(async () => {
    if ((await scene.settled(CustomKeyStoreId)) === 'CONNECTED') return actions;
    await disconnect();
    await scene.resetPassword();
    await onStore('UpdateCustomKeyStore', { KeyStorePassword: KMS_PASSWORD })();
    expect(await scene.connect(CustomKeyStoreId)).toBe('CONNECTED');
    return actions;
  });
});

test('concurrent actions on a new cluster give no internal error', async () => {
  const { account } = scene;
  let ClusterId: string | undefined;
  const onCluster = (action: string, params: object = {}): Action => {
    return () => call('cloudhsm', action, { ClusterId, ...params });
  };
  const deleteHsm = async (): Promise<void> => {
    const { Hsms = [] } = await account.cluster(ClusterId);
    for (const { HsmId } of Hsms) await onCluster('DeleteHsm', { HsmId })();
  };
  const TagList = [{ Key: 'a', Value: 'b' }];
  const actions = [
    onCluster('CreateHsm', { AvailabilityZone: `${REGION}a` }),
    onCluster('DeleteCluster'),
    onCluster('DeleteCluster'),
    onCluster('ModifyCluster', { BackupRetentionPolicy: { Type: 'DAYS', Value: '30' } }),
    () => call('cloudhsm', 'TagResource', { ResourceId: ClusterId, TagList }),
    () => call('cloudhsm', 'DescribeClusters', {}),
    deleteHsm,
    deleteHsm,
    takeSnapshot,
  ];
  await race(async () => {
    const state = ClusterId && (await account.cluster(ClusterId)).State;
    if (state !== 'UNINITIALIZED') ({ ClusterId } = await account.create());
    return actions;
  });
});
