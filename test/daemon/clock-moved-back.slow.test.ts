// A step that has finished stays finished when the simulated clock moves back.
import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../support/aws/cloudhsm-account.js';
import { eventually } from '../support/daemon/daemon-fixture.js';

const [HSM1, HSM2] = ['hsm1.medium', 'hsm2m.medium'];
const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];

let account: CloudHsmAccount;
let cluster = '';

const home = () => account.daemon.home;
const advance = (byMs: number) => callOperator(home(), 'ClockAdvance', { byMs, force: true });
const reset = () => callOperator(home(), 'ClockReset', { force: true });
const changeType = (HsmType: string) =>
  account.client.send(new sdk.ModifyClusterCommand({ ClusterId: cluster, HsmType }));
const listBackups = async (more: sdk.DescribeBackupsCommandInput = {}) =>
  (await account.client.send(new sdk.DescribeBackupsCommand(more))).Backups ?? [];

async function show(): Promise<unknown[]> {
  const { State, Hsms = [] } = await account.cluster(cluster);
  return [State, ...Hsms.flatMap((hsm) => [hsm.State, hsm.HsmType])];
}

beforeAll(async () => {
  account = await CloudHsmAccount.open({ settings: { allowHsm1: true } });
  await advance(10 * DAY_MS);
  cluster = (await account.create({ HsmType: HSM1 })).ClusterId ?? '';
  await account.createHsm(cluster);
  await account.initialize(cluster);
  await account.activate(cluster);
  await account.daemon.down();
  await account.up({ timeScale: 1 });
  await account.active(cluster, 1);
});
afterAll(() => account?.[Symbol.asyncDispose]());

test('a cluster and its HSM stay active, also after a restart', async () => {
  await reset();
  expect.soft(await show()).toEqual(['ACTIVE', 'ACTIVE', HSM1]);
  await account.daemon.down();
  await account.up({ timeScale: 1 });
  await account.active(cluster, 1);
});

test('backups stay ready and in order, and the daily ones go on', async () => {
  await advance(10 * DAY_MS);
  const older = await callOperator(home(), 'BackupCreate', { cluster });
  await advance(HOUR_MS).then(reset);
  const newer = await callOperator(home(), 'BackupCreate', { cluster });
  const listed = await listBackups();
  expect.soft(listed[0]?.BackupId).toBe(newer.id);
  expect.soft(listed.find(({ BackupId }) => BackupId === older.id)?.BackupState).toBe('READY');
  expect.soft((await callOperator(home(), 'BackupList')).backups.at(-1)?.id).toBe(newer.id);
  await advance(DAY_MS);
  await eventually(
    async () => (await listBackups()).length > listed.length || undefined,
    'the daily backup is taken',
  );
});

test('a migration keeps its remaining time, and then stays finished', async () => {
  await callOperator(home(), 'SnapshotTake', { name: 'start' });
  await advance(10 * DAY_MS);
  await changeType(HSM2);
  await callOperator(home(), 'SnapshotRestore', { id: 'start' });
  expect(await show()).toEqual(['MODIFY_IN_PROGRESS', 'ACTIVE', HSM1]);
  const { simulated } = await advance(HOUR_MS);
  const { HsmTypeRollbackExpiration: expiration } = await account.cluster(cluster);
  expect(Math.round((Number(expiration) - Date.parse(simulated)) / HOUR_MS)).toBe(23);
  await callOperator(home(), 'SnapshotRestore', { id: 'start' });
  expect(await show()).toEqual(['ACTIVE', 'ACTIVE', HSM2]);

  await advance(DAY_MS).then(reset);
  await expect(changeType(HSM1)).rejects.toThrow('not supported');
});
