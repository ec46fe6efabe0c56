import { afterAll, beforeAll, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { eventually } from '../../support/daemon-fixture.js';
import { ADMIN_PASSWORD, KeyStoreScene } from '../../support/key-store-scene.js';
import { CA, OpensslAuthorities } from '../../support/openssl-authorities.js';

/** These tests follow one cluster, in which one HSM misses changes, so they run in order. */

const ALICE = { username: 'alice', role: 'crypto-user', password: 'alice-password' } as const;
const SECOND = { username: 'second', role: 'admin', password: ADMIN_PASSWORD } as const;
const MISSED = /quorum values or mutual TLS/;

let scene: KeyStoreScene;
let stale: string;
let current: string;
beforeAll(async () => {
  scene = await KeyStoreScene.open();
  [stale = '', current = ''] = (await scene.account.active(scene.cluster, 2)).map(
    ({ HsmId }) => HsmId,
  );
  await scene.asAdmin('UserCreate', ALICE);
  await scene.asAdmin('UserCreate', SECOND);
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const waitForHsms = (count: number): Promise<true> =>
  eventually(async () => {
    const { hsms } = await scene.operate('HsmInfo', { cluster: scene.cluster });
    return hsms.length === count || undefined;
  }, `${count} HSMs are in service`);

async function without(id: string, work: () => Promise<void>): Promise<void> {
  await scene.operate('HsmStop', { id });
  try {
    await waitForHsms(1);
    await work();
  } finally {
    await scene.operate('HsmStart', { id });
    await waitForHsms(2);
  }
}

async function lockAlice(): Promise<void> {
  for (let attempt = 0; attempt < LIMITS.hsm_login_failures_max; attempt += 1) {
    await expect(scene.login({ ...ALICE, password: 'wrong-password' })).rejects.toThrow();
  }
}

test('a user stays locked on an HSM that missed the lockout, until the password is set', async () => {
  await without(stale, lockAlice);
  await expect(scene.login(ALICE)).rejects.toMatchObject({ code: 'HsmUserLocked' });
  await expect(scene.operate('HsmRemove', { id: current })).rejects.toThrow('alice');
  await scene.asAdmin('UserChangePassword', ALICE);
  await without(current, async () => void (await scene.login(ALICE)));
});

test('the only HSM with a trust anchor can be removed once the change is repeated', async () => {
  using authorities = new OpensslAuthorities();
  const certificate = authorities.certify('root', { extensions: CA });
  const register = (): Promise<void> => scene.asAdmin('MtlsRegisterTrustAnchor', { certificate });
  await without(stale, register);
  await expect(scene.operate('HsmRemove', { id: current })).rejects.toThrow(MISSED);
  await expect(register()).rejects.toThrow('already installed');
  await scene.operate('HsmRemove', { id: current });
  current = (await scene.account.createHsm(scene.cluster)).HsmId ?? '';
  await scene.account.active(scene.cluster, 2);
});

async function takeDailyBackup(): Promise<string> {
  const since = new Date(Date.now() + 24 * 3_600_000).toISOString();
  await scene.operate('ClockAdvance', { byMs: 25 * 3_600_000 });
  return await eventually(async () => {
    const { backups } = await scene.operate('BackupList');
    return backups.find(({ created, state }) => created > since && state === 'READY')?.id;
  }, 'a new backup');
}

let backup: string;

test('an HSM that missed a quorum value cannot change users on its own', async () => {
  await without(stale, async () => {
    await scene.asAdmin('UserDelete', { username: ALICE.username, role: ALICE.role });
    await scene.asAdmin('QuorumSetValue', { service: 'quorum', value: 2 });
  });
  await without(current, async () => {
    await scene.restart();
    backup = await takeDailyBackup();
    const creating = scene.asAdmin('UserCreate', { ...SECOND, username: 'third' });
    await expect(creating).rejects.toThrow(MISSED);
  });
});

test('a change that only such an HSM accepts does not reach new HSMs', async () => {
  const lowering = scene.asAdmin('QuorumSetValue', { service: 'quorum', value: 1 });
  await expect(lowering).rejects.toThrow('failed on 1 of 2');
  await scene.operate('HsmWipe', { id: current });
  await scene.operate('HsmRemove', { id: stale });
  const values = await scene.operate('QuorumListValues', { cluster: scene.cluster });
  expect(values).toMatchObject({ quorum: 2 });
});

test('a backup from such an HSM has the changes that it missed', async () => {
  const { ClusterId: cluster } = await scene.account.create({ SourceBackupId: backup });
  await scene.account.createHsm(cluster);
  await scene.account.active(cluster, 1);
  expect(await scene.operate('QuorumListValues', { cluster })).toMatchObject({ quorum: 2 });
  const { users } = await scene.operate('UserList', { cluster });
  expect(users.map(({ username }) => username)).not.toContain(ALICE.username);
});
