// Follows AWS's page on migrating from hsm1.medium to hsm2m.medium.
import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CKA, CKM, CKR } from '../../../src/core/pkcs11.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { needsOneMachine, NO_FAULTS } from '../../support/machines/follower.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { template } from '../../support/pkcs11/p11-fixture.js';
import { step } from '../../support/step.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const [HSM1, HSM2] = ['hsm1.medium', 'hsm2m.medium'];
const password = 'changeme-please';

let account: CloudHsmAccount;
let cluster = '';

const home = () => account.daemon.home;
const skipHalfHour = () => callOperator(home(), 'ClockAdvance', { byMs: 1_800_000 });
const changeType = (HsmType: string) =>
  account.client.send(new sdk.ModifyClusterCommand({ ClusterId: cluster, HsmType }));

async function showProgress(): Promise<unknown[]> {
  const { State, Hsms = [] } = await account.cluster(cluster);
  return [State, ...Hsms.map(({ HsmType }) => HsmType)];
}

const waitUntilActive = () =>
  eventually(async () => (await showProgress())[0] === 'ACTIVE' || undefined, 'it is active');

async function logIn(username: string, on = cluster): Promise<string> {
  const role = username === 'admin' ? 'admin' : 'crypto-user';
  return (await callOperator(home(), 'UserLogin', { cluster: on, username, role, password }))
    .session;
}

const createUser = (session: string, username: string) =>
  callOperator(home(), 'UserCreate', { session, username, role: 'crypto-user', password });

async function generate(
  session: string,
  label: string,
  { sessionKey = false } = {},
): Promise<string> {
  const params = { session, spec: { type: 'aes', length: 32 }, key: { label }, sessionKey };
  return (await callOperator(home(), 'KeyGenerate', params)).key['key-reference'];
}

async function listLabels(session: string): Promise<string[]> {
  const { keys } = await callOperator(home(), 'KeyFind', { session });
  return keys.map(({ attributes }) => String(attributes['label'])).sort();
}

beforeAll(async () => {
  account = await CloudHsmAccount.open({ settings: { allowHsm1: true } });
  cluster = (await account.create({ HsmType: HSM1 })).ClusterId ?? '';
  await account.createHsm(cluster);
  await account.initialize(cluster);
  await account.activate(cluster, password);
  await account.createHsm(cluster);
  await account.active(cluster, 2);
  await account.daemon.down();
  await account.up({ timeScale: 1 });
  await account.active(cluster, 2);
});
afterAll(() => account?.[Symbol.asyncDispose]());

test('a migration limits writes, and its rollback loses the later changes', async () => {
  const admin = await logIn('admin');
  await createUser(admin, 'app');
  const session = await logIn('app');
  const [renamed, deleted] = [await generate(session, 'one'), await generate(session, 'two')];
  let late = '';
  const changes = [
    async () => (late = await generate(session, 'late')),
    () => createUser(admin, 'newcomer'),
    () => callOperator(home(), 'KeyDelete', { session, key: deleted }),
    () =>
      callOperator(home(), 'KeySetAttribute', {
        session,
        key: renamed,
        name: 'label',
        value: 'new',
      }),
  ];
  const expectLimitedWrites = async (state: string): Promise<void> => {
    const HsmId = (await account.cluster(cluster)).Hsms?.[0]?.HsmId;
    const others = [
      () => callOperator(home(), 'QuorumGenerate', { session: admin, service: 'user' }),
      () => callOperator(home(), 'HsmRemove', { id: HsmId }),
    ];
    for (const change of [...changes, ...others])
      await expect(change()).rejects.toThrow('limited-write');
    await expect(account.createHsm(cluster)).rejects.toThrow(state);
    await expect(account.deleteHsm(cluster, { HsmId })).rejects.toThrow(state);
    await generate(await logIn('app'), 'brief', { sessionKey: true });
  };

  await step('the HSMs migrate one after another', async () => {
    await changeType(HSM2);
    await expectLimitedWrites('MODIFY_IN_PROGRESS');
    await skipHalfHour();
    expect(await showProgress()).toEqual(['MODIFY_IN_PROGRESS', HSM2, HSM1]);
  });

  await step('PKCS #11 refuses a token key, and the check names the rule', async () => {
    await startCheck(home());
    await using client = await P11Client.connect(home().pkcs11Socket);
    const handle = await client.open((await client.slots())[0] ?? 0);
    await client.login(handle, `app:${password}`);
    const key = template({ [CKA.TOKEN]: true, [CKA.VALUE_LEN]: 32 });
    expect(await refusal(client.generateKey(handle, { type: CKM.AES_KEY_GEN }, key))).toBe(
      CKR.FUNCTION_FAILED,
    );
    const { findings } = await readCheck(home());
    expect(findings.map(({ rule }) => rule)).toContain('limited-write');
  });

  await step('a rollback during the migration loses nothing', async () => {
    expect((await changeType(HSM1)).Cluster?.HsmTypeRollbackExpiration).toBeInstanceOf(Date);
    await expectLimitedWrites('ROLLBACK_IN_PROGRESS');
    await skipHalfHour();
    expect(await showProgress()).toEqual(['ACTIVE', HSM1, HSM1]);
    expect(await listLabels(session)).toEqual(['one', 'two']);
  });

  await step('a later rollback restores the earlier keys and users', async () => {
    await changeType(HSM2).then(skipHalfHour).then(skipHalfHour);
    for (const change of changes) await change();
    expect(await listLabels(session)).toEqual(['late', 'new']);
    await changeType(HSM1).then(skipHalfHour).then(skipHalfHour);
    await waitUntilActive();
    expect(await listLabels(session)).toEqual(['one', 'two']);
    await expect(logIn('newcomer')).rejects.toMatchObject({ code: 'HsmCredentialsRefused' });
  });

  await step('the last hsm2m backup gives back keys, but no users', async () => {
    const { Backups = [] } = await account.client.send(
      new sdk.DescribeBackupsCommand({ SortAscending: false }),
    );
    const SourceBackupId = Backups.find(({ HsmType }) => HsmType === HSM2)?.BackupId;
    const { ClusterId: rescue } = await account.create({ SourceBackupId });
    await skipHalfHour();
    await account.createHsm(rescue).then(skipHalfHour);
    await account.active(rescue, 1);
    const key = { session: await logIn('app', rescue), destination: session, key: late };
    await callOperator(home(), 'KeyReplicate', key);
    expect(await listLabels(session)).toEqual(['late', 'one', 'two']);
    const admins = { session: await logIn('admin', rescue), destination: admin };
    await expect(
      callOperator(home(), 'UserReplicate', {
        ...admins,
        username: 'newcomer',
        role: 'crypto-user',
      }),
    ).rejects.toThrow('cannot be replicated');
  });

  needsOneMachine(NO_FAULTS);
  await step('the next daemon finishes a rollback that was interrupted', async () => {
    await changeType(HSM2).then(skipHalfHour).then(skipHalfHour);
    await callOperator(home(), 'KeyDelete', { session, key: deleted });
    await generate(session, 'later');
    // it dies while it brings the deleted key back
    const rule = {
      operation: 'create.spread',
      when: 'after',
      nth: 1,
      times: 1,
      action: { do: 'crash' },
    };
    await callOperator(home(), 'FaultAdd', { cluster, hsm: 'daemon', rule });
    await changeType(HSM1).catch(() => undefined);
    await eventually(
      () =>
        showProgress().then(
          () => undefined,
          () => true,
        ),
      'the daemon has died',
    );
    await account.daemon.kill();
    await account.up().then(skipHalfHour).then(skipHalfHour);
    await waitUntilActive();
    expect(await listLabels(await logIn('app'))).toEqual(['late', 'one', 'two']);
  });
});
