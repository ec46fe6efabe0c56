// Whatever was acknowledged before keys and users are discarded must be in the backup.
import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { afterAll, beforeAll, expect, test } from 'vitest';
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
    return faults.length === 0 || undefined;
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

/** Discards state while writes are under way, and writes more once the backup has been written. */
async function writeDuring(discard: () => Promise<unknown>): Promise<string[]> {
  const [early, late] = [await prepareWrites(), await prepareWrites()];
  for (const name of ['create.spread', 'change.prepared', 'users.changed'] as const) {
    await inject(name, { do: 'delay', ms: 1_500 });
  }
  const running = Promise.all(early.map((write) => write()));
  await faultsFired();
  await inject('backup.written', { do: 'delay', ms: 2_000 });
  let isOver = false;
  const discarded = discard().then(() => (isOver = true));
  await faultsFired();
  const outcomes = await Promise.allSettled(late.map((write) => write()));
  // on a slow machine these writes may come after a migration, and so rightly miss its backup
  const inTime = isOver ? [] : outcomes;
  await discarded;
  const acknowledged = inTime.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  return [...(await running), ...acknowledged];
}

const waitForBackups = (wanted: number) =>
  eventually(async () => {
    const { backups } = await callOperator(home(), 'BackupList');
    const ready = backups.filter(({ state }) => state === 'READY');
    return ready.length >= wanted || undefined;
  }, 'the automatic backup is taken');

beforeAll(async () => {
  account = await CloudHsmAccount.open({ settings: { allowHsm1: true, clustersPerRegion: 5 } });
  cluster = (await account.create({ HsmType: HSM1 })).ClusterId ?? '';
  await account.createHsm(cluster);
  await account.initialize(cluster);
  await account.activate(cluster, password);
  await waitForBackups(1);
  await createUser(await logIn('admin'), 'app');
});
afterAll(() => account?.[Symbol.asyncDispose]());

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
    const HsmId = (await account.cluster(cluster)).Hsms?.[0]?.HsmId;
    const names = await writeDuring(() =>
      account.deleteHsm(cluster, { HsmId }).then(() => account.active(cluster, 0)),
    );
    expect.soft(await readBackup(HSM1)).toEqual(expect.arrayContaining(names));
  });
});

test('the daemon stops although a change is waiting for a backup that hangs', async () => {
  cluster = (await account.create({ HsmType: HSM1 })).ClusterId ?? '';
  await account.createHsm(cluster);
  await account.initialize(cluster);
  await account.activate(cluster, password);
  await inject('backup.written', { do: 'drop' });
  const changing = changeType(HSM2).catch(() => undefined);
  await faultsFired();
  expect(await account.daemon.down()).toBe(0);
  expect(account.daemon.log()).not.toContain('made no progress');
  await changing;
});
