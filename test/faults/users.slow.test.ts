import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ListedUser } from '../../src/protocol/hsm/session-results.js';
import { FaultScene } from '../support/faults/fault-scene.js';
import {
  armHsm,
  expectFaultsFired,
  waitForRestart,
  operate,
} from '../support/faults/stepped-fault.js';
import { cryptoUser, UserAdmin } from '../support/cluster/user-admin.js';

const MOMENTS = ['before', 'after'] as const;
let scene: FaultScene;
let admin: UserAdmin;

beforeAll(async () => {
  scene = await FaultScene.start(3, { faults: true });
  admin = await new UserAdmin(scene).logIn();
});
afterAll(async () => {
  await scene?.[Symbol.asyncDispose]();
});

async function listed(username: string): Promise<ListedUser | undefined> {
  const { users } = await operate(scene, 'UserList');
  return users.find((one) => one.username === username);
}

/**
 * Logs in with each HSM stopped in turn, to check that the password works whichever HSMs remain.
 */
async function isEverywhere(username: string, password: string): Promise<void> {
  for (const { id } of await scene.daemon.allActive()) {
    await operate(scene, 'HsmStop', { id });
    await scene.daemon.hsm(id, 'STOPPED');
    const login = await operate(scene, 'UserLogin', { ...cryptoUser(username), password });
    await operate(scene, 'UserLogout', { session: login.session });
    await operate(scene, 'HsmStart', { id });
    await scene.daemon.allActive();
  }
}

/**
 * Kills one HSM in the middle of a command. The command reports the failure unless that HSM had
 * already applied it.
 */
async function withHsmKilled(
  operation: 'user-create' | 'user-delete' | 'user-change-password',
  when: (typeof MOMENTS)[number],
  work: () => Promise<unknown>,
): Promise<void> {
  const [hsm] = await scene.daemon.allActive();
  if (!hsm) return expect.unreachable();
  await armHsm(scene, { hsm: hsm.id, operation, when });
  await expect(work()).rejects.toMatchObject({
    message: expect.stringMatching(/ failed on 1 of 3 connections$/),
  });
  await waitForRestart(scene, hsm);
  await expectFaultsFired(scene);
}

describe.each(MOMENTS)('an HSM that is killed %s its part', (when) => {
  const name = `alice_${when}`;

  test('of user create is repaired by repeating the command', async () => {
    await withHsmKilled('user-create', when, () => admin.create(name));
    const coverage = when === 'before' ? 'inconsistent' : 'full';
    expect(await listed(name)).toMatchObject({ 'cluster-coverage': coverage });
    if (when === 'before') await admin.create(name);
    expect(await listed(name)).toMatchObject({ 'cluster-coverage': 'full' });
  });

  test('of user change-password is repaired by repeating the command', async () => {
    await withHsmKilled('user-change-password', when, () =>
      admin.changePassword(name, 'password-2'),
    );
    await admin.changePassword(name, 'password-2');
    await isEverywhere(name, 'password-2');
  });

  test('of user delete is repaired by repeating the command', async () => {
    await withHsmKilled('user-delete', when, () => admin.delete(name));
    const left = await listed(name);
    if (when === 'after') return expect(left).toBeUndefined();
    expect(left).toMatchObject({ 'cluster-coverage': 'inconsistent' });
    await admin.delete(name);
    expect(await listed(name)).toBeUndefined();
  });
});

test('an HSM that hangs during user create is repaired later', async () => {
  const [hsm] = await scene.daemon.allActive();
  if (!hsm) return expect.unreachable();
  await operate(scene, 'HsmPause', { id: hsm.id });
  await admin.create('paul').catch((error: unknown) => {
    expect(error).toMatchObject({ message: expect.stringMatching(/1 of 3 connections$/) });
  });
  await operate(scene, 'HsmResume', { id: hsm.id });
  await scene.daemon.allActive();
  await admin
    .create('paul')
    .catch((error: unknown) => expect(error).toMatchObject({ code: 'HsmAlreadyExists' }));
  expect(await listed('paul')).toMatchObject({ 'cluster-coverage': 'full' });
});
