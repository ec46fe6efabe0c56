// Whatever was acknowledged before keys and users are discarded must be in the backup.
import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { isUsedUp } from '../../src/core/faults/fault-rules.js';
import type { StepName } from '../../src/cluster/fault-injector.js';
import type { FaultAction } from '../../src/core/faults/fault-rules.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../support/aws/cloudhsm-account.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { step } from '../support/step.js';

const [HSM1, HSM2] = ['hsm1.medium', 'hsm2m.medium'];
const password = 'changeme-please';

let account: CloudHsmAccount;
let cluster = '';
let count = 0;

const home = () => account.daemon.home;
const changeType = (HsmType: string) =>
  account.client.send(new sdk.ModifyClusterCommand({ ClusterId: cluster, HsmType }));
const waitUntilActive = () =>
  eventually(
    async () => (await account.cluster(cluster)).State === 'ACTIVE' || undefined,
    'ACTIVE',
  );

async function logIn(username: string, on = cluster): Promise<string> {
  const role = username === 'admin' ? 'admin' : 'crypto-user';
  return (await callOperator(home(), 'UserLogin', { cluster: on, username, role, password }))
    .session;
}

const createUser = (session: string, username: string) =>
  callOperator(home(), 'UserCreate', { session, username, role: 'crypto-user', password });

async function generate(session: string, label: string): Promise<string> {
  const spec = { type: 'aes', length: 32 };
  const params = { session, spec, key: { label }, availabilityCheck: false };
  return (await callOperator(home(), 'KeyGenerate', params)).key['key-reference'];
}

async function inject(operation: StepName, action: FaultAction): Promise<void> {
  const rule = { operation, when: 'after', nth: 1, times: 1, action };
  await callOperator(home(), 'FaultAdd', { cluster, hsm: 'daemon', rule });
}

const faultsFired = () =>
  eventually(async () => {
    const { faults } = await callOperator(home(), 'FaultList');
    return faults.every(isUsedUp) || undefined;
  }, 'the faults have fired');

/** Prepares a new key, a new label and a new user. Each write resolves to the name that it gave. */
async function prepareWrites(): Promise<(() => Promise<string>)[]> {
  const [admin, session] = [await logIn('admin'), await logIn('app')];
  const key = await generate(session, 'unnamed');
  const writes = [
    (name: string) => generate(session, name),
    (value: string) =>
      callOperator(home(), 'KeySetAttribute', { session, key, name: 'label', value }),
    (name: string) => createUser(admin, name),
  ];
  return writes.map((write) => async () => {
    const name = `name${(count += 1)}`;
    await write(name);
    return name;
  });
}

/** The labels and users of a cluster that is created from the newest backup of this type. */
async function readBackup(type: string): Promise<string[]> {
  const { Backups = [] } = await account.client.send(
    new sdk.DescribeBackupsCommand({ Filters: { clusterIds: [cluster] } }),
  );
  const SourceBackupId = Backups.find(({ HsmType }) => HsmType === type)?.BackupId;
  const { ClusterId: rescue } = await account.create({ SourceBackupId });
  await account.createHsm(rescue);
  await account.active(rescue, 1);
  const { keys } = await callOperator(home(), 'KeyFind', { session: await logIn('app', rescue) });
  const { users } = await callOperator(home(), 'UserList', { cluster: rescue });
  const labels = keys.map(({ attributes }) => String(attributes['label']));
  return [...labels, ...users.map(({ username }) => username)];
}

/** Discards state while writes are under way, and returns the names that they gave. */
async function writeDuring(discard: () => Promise<unknown>): Promise<string[]> {
  const writes = await prepareWrites();
  for (const name of ['create.spread', 'change.prepared', 'users.changed'] as const) {
    await inject(name, { do: 'delay', ms: 1_500 });
  }
  const running = Promise.all(writes.map((write) => write()));
  await faultsFired();
  await discard();
  return await running;
}

const deleteLastHsm = async (): Promise<unknown> =>
  account.deleteHsm(cluster, { HsmId: (await account.cluster(cluster)).Hsms?.[0]?.HsmId });

beforeEach(async () => {
  account = await CloudHsmAccount.open({ settings: { allowHsm1: true, clustersPerRegion: 5 } });
  cluster = (await account.create({ HsmType: HSM1 })).ClusterId ?? '';
  await account.createHsm(cluster);
  await account.initialize(cluster);
  await account.activate(cluster, password);
  await createUser(await logIn('admin'), 'app');
  // an automatic backup would use up a fault that is meant for a change
  await account.daemon.waitUntilIdle();
});
afterEach(() => account?.[Symbol.asyncDispose]());

test('a migration whose backup fails is refused, and writes go on', async () => {
  await inject('backup.written', { do: 'error', ckr: 'CKR_DEVICE_ERROR' });
  await expect(changeType(HSM2)).rejects.toMatchObject({
    name: 'CloudHsmInvalidRequestException',
    message: expect.stringContaining('injected fault'),
  });
  expect((await account.cluster(cluster)).HsmType).toBe(HSM1);
  await generate(await logIn('app'), 'after');
});

test('acknowledged writes are in the backup', async () => {
  await step('of a migration', async () => {
    const names = await writeDuring(() => changeType(HSM2));
    expect.soft(await readBackup(HSM1)).toEqual(expect.arrayContaining(names));
  });

  await step('of a rollback', async () => {
    const names = await writeDuring(() => changeType(HSM1));
    await waitUntilActive();
    expect.soft(await readBackup(HSM2)).toEqual(expect.arrayContaining(names));
  });

  await step('of the last HSM', async () => {
    const names = await writeDuring(() => deleteLastHsm().then(() => account.active(cluster, 0)));
    expect.soft(await readBackup(HSM1)).toEqual(expect.arrayContaining(names));
  });
});

test.each([
  { name: 'a migration', begin: () => changeType(HSM2), code: 'HsmWritesLimited' },
  {
    name: 'a rollback',
    prepare: () => changeType(HSM2),
    begin: () => changeType(HSM1),
    code: 'HsmWritesLimited',
  },
  { name: 'the deletion of the last HSM', begin: deleteLastHsm, code: 'VaultUnavailable' },
])('$name refuses writes after its backup, and lets the daemon stop', async (change) => {
  await change.prepare?.();
  const writes = await prepareWrites();
  await account.daemon.waitUntilIdle();
  // the backup is written, but the change never hears of it
  await inject('backup.written', { do: 'drop' });
  const changing = change.begin().catch(() => undefined);
  await faultsFired();
  const outcomes = await Promise.allSettled(writes.map((write) => write()));
  expect(outcomes.map((outcome) => outcome.reason?.code)).toEqual(writes.map(() => change.code));
  expect(await account.daemon.down()).toBe(0);
  expect(account.daemon.log()).not.toContain('made no progress');
  await changing;
});
