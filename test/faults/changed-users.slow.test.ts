import { afterAll, beforeAll, expect, test } from 'vitest';
import { isUsedUp } from '../../src/core/faults/fault-rules.js';
import { pause } from '../../src/core/deadline.js';
import type { ListedUser } from '../../src/protocol/hsm/session-results.js';
import { eventually, signal } from '../support/daemon/daemon-fixture.js';
import { FaultScene } from '../support/faults/fault-scene.js';
import { armHsm, waitForRestart, killDaemonAt, operate } from '../support/faults/stepped-fault.js';
import { cryptoUser, UserAdmin } from '../support/cluster/user-admin.js';

const [OLD, NEW] = ['password-1', 'password-2'];
let scene: FaultScene;
let admin: UserAdmin;

beforeAll(async () => {
  scene = await FaultScene.start(3, { faults: true });
  admin = await new UserAdmin(scene).logIn();
});
afterAll(async () => {
  await scene?.[Symbol.asyncDispose]();
});

const listed = (username: string): Promise<ListedUser | undefined> =>
  eventually(async () => {
    const list = await operate(scene, 'UserList').catch(() => undefined);
    return list && { user: list.users.find((one) => one.username === username) };
  }, 'a list of users').then((found) => found.user);

/**
 * Retries until the login is accepted or refused, because an HSM that seems to hang on a busy
 * machine says nothing about the user.
 */
const logsIn = (username: string, password: string): Promise<boolean> =>
  eventually(async () => {
    try {
      const login = await operate(scene, 'UserLogin', { ...cryptoUser(username), password });
      await operate(scene, 'UserLogout', { session: login.session });
      return true;
    } catch (error) {
      return (error as { code?: string }).code === 'HsmCredentialsRefused' ? false : undefined;
    }
  }, `a response for ${username}`);

/** Runs `work` with all other HSMs stopped, to check what this HSM knows. */
async function withOnlyHsm(hsm: string, work: () => Promise<void>): Promise<void> {
  const others = (await scene.daemon.allActive()).filter(({ id }) => id !== hsm);
  for (const { id } of others) await operate(scene, 'HsmStop', { id });
  try {
    await Promise.all(others.map(({ id }) => scene.daemon.hsm(id, 'STOPPED')));
    await work();
  } finally {
    for (const { id } of others) await operate(scene, 'HsmStart', { id });
    await scene.daemon.allActive();
  }
}

/** Each test uses three users: one is deleted, one gets a new password, and one is created. */
async function prepare(name: string): Promise<void> {
  await admin.create(`${name}_old`);
  await admin.create(`${name}_known`);
}
async function changeAll(name: string): Promise<void> {
  await admin.delete(`${name}_old`);
  await admin.changePassword(`${name}_known`, NEW);
  await admin.create(`${name}_new`);
}
async function isChanged(name: string): Promise<void> {
  expect(await listed(`${name}_old`)).toBeUndefined();
  for (const one of ['known', 'new']) {
    expect(await listed(`${name}_${one}`)).toMatchObject({ 'cluster-coverage': 'full' });
  }
  expect(await logsIn(`${name}_old`, OLD)).toBe(false);
  expect(await logsIn(`${name}_known`, OLD)).toBe(false);
  expect(await logsIn(`${name}_known`, NEW)).toBe(true);
  expect(await logsIn(`${name}_new`, OLD)).toBe(true);
}

test('an HSM that crashed receives user changes before it handles requests again', async () => {
  await prepare('crashed');
  const [hsm] = await scene.daemon.allActive();
  if (!hsm) return expect.unreachable();
  // delay the HSM's return
  const action = { do: 'delay', ms: 3_000 };
  const rule = { operation: 'rise.entered', when: 'after', nth: 1, times: 1, action };
  await operate(scene, 'FaultAdd', { hsm: 'daemon', rule });
  await operate(scene, 'HsmCrash', { id: hsm.id });
  await eventually(async () => {
    const now = await scene.daemon.hsms();
    return now.find(({ id }) => id === hsm.id)?.state === 'ACTIVE' ? undefined : true;
  }, 'the HSM is down');
  await changeAll('crashed');
  await waitForRestart(scene, hsm);
  await withOnlyHsm(hsm.id, () => isChanged('crashed'));
});

test.each(['rise.entered', 'catch-up.examined', 'catch-up.copied'])(
  'a joining HSM receives user changes that happen at %s',
  async (step) => {
    const name = step.replaceAll(/[.-]/g, '_');
    await prepare(name);
    const action = { do: 'delay', ms: 3_000 };
    const rule = { operation: step, when: 'after', nth: 1, times: 1, action };
    await operate(scene, 'FaultAdd', { hsm: 'daemon', rule });
    const joining = operate(scene, 'HsmAdd');
    while (!(await operate(scene, 'FaultList')).faults.every(isUsedUp)) await pause(20);
    await changeAll(name);
    const { id } = await joining;
    await withOnlyHsm(id, () => isChanged(name));
    await operate(scene, 'HsmRemove', { id });
  },
);

test('an HSM that hung receives user changes before it handles requests again', async () => {
  await prepare('still');
  const [, hsm] = await scene.daemon.allActive();
  if (!hsm) return expect.unreachable();
  signal(hsm.pid, 'SIGSTOP');
  await changeAll('still');
  signal(hsm.pid, 'SIGCONT');
  await scene.daemon.allActive();
  await withOnlyHsm(hsm.id, () => isChanged('still'));
});

test('an HSM that dies during a change is reported, and does not let the user in', async () => {
  await admin.create('dying');
  const [, hsm] = await scene.daemon.allActive();
  if (!hsm) return expect.unreachable();
  await armHsm(scene, { hsm: hsm.id, operation: 'user-change-password', when: 'before' });
  await expect(admin.changePassword('dying', NEW)).rejects.toMatchObject({
    message: 'User change-password failed on 1 of 3 connections',
  });
  await waitForRestart(scene, hsm);
  expect(await listed('dying')).toMatchObject({ 'missed-by': [hsm.id] });
  await withOnlyHsm(hsm.id, async () => expect(await logsIn('dying', OLD)).toBe(false));
  expect(await admin.changePassword('dying', NEW)).toEqual(cryptoUser('dying'));
  expect(await listed('dying')).not.toHaveProperty('missed-by');
  await withOnlyHsm(hsm.id, async () => expect(await logsIn('dying', NEW)).toBe(true));
});

test('an HSM that the operator stopped is reported, and does not let the user in', async () => {
  await admin.create('stopped');
  const { id } = await scene.hsm(2);
  await operate(scene, 'HsmStop', { id });
  await scene.daemon.hsm(id, 'STOPPED');
  expect(await admin.delete('stopped')).toEqual({ ...cryptoUser('stopped'), 'missed-by': [id] });
  await operate(scene, 'HsmStart', { id });
  await scene.daemon.allActive();
  const shown = { 'cluster-coverage': 'inconsistent', 'missed-by': [id] };
  expect(await listed('stopped')).toMatchObject(shown);
  await withOnlyHsm(id, async () => expect(await logsIn('stopped', OLD)).toBe(false));
  expect(await admin.delete('stopped')).toEqual(cryptoUser('stopped'));
  expect(await listed('stopped')).toBeUndefined();
});

test("a daemon that dies before it has dropped a user's shares leaves them to nobody", async () => {
  const logIn = async (username: string) =>
    (await operate(scene, 'UserLogin', { ...cryptoUser(username), password: OLD })).session;
  const countKeys = async (username: string) =>
    (await operate(scene, 'KeyFind', { session: await logIn(username) })).total;
  for (const name of ['lender', 'borrower']) await admin.create(name);
  const key = {
    key: { label: 'lent', attributes: {} },
    spec: { type: 'aes', length: 32 },
    share: ['borrower'],
  };
  await operate(scene, 'KeyGenerate', { ...key, session: await logIn('lender') });
  expect(await countKeys('borrower')).toBe(1);
  await killDaemonAt(scene, 'users.spread', () => admin.delete('borrower'));
  await scene.daemon.allActive();
  await admin.logIn();
  await admin.create('borrower');
  expect([await countKeys('lender'), await countKeys('borrower')]).toEqual([1, 0]);
});

test.each(['users.changed', 'users.kept', 'users.spread'] as const)(
  'repeating the command completes a deletion after the daemon was killed at %s',
  async (step) => {
    const name = step.replace('.', '_');
    await admin.create(name);
    await killDaemonAt(scene, step, () => admin.delete(name));
    await scene.daemon.allActive();
    // on a busy machine an HSM may not be available immediately
    await eventually(
      () =>
        admin.logIn().then(
          () => true as const,
          () => undefined,
        ),
      'a login',
    );
    // HSMs that already applied the deletion no longer have the user
    await admin
      .delete(name)
      .catch((error: unknown) => expect(error).toMatchObject({ code: 'HsmUserNotFound' }));
    expect(await listed(name)).toBeUndefined();
    expect(await logsIn(name, OLD)).toBe(false);
  },
);
