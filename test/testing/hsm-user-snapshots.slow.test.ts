import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import type { HsmSession, KeyspanClient } from '../../src/client/client.js';
import { CKA } from '../../src/core/pkcs11.js';
import { findHome } from '../../src/home/find-home.js';
import {
  startKeyspan,
  type InstallationSnapshot,
  type Keyspan,
} from '../../src/testing/testing.js';
import { P11Client } from '../support/pkcs11/p11-client.js';
import { template } from '../support/pkcs11/p11-fixture.js';
import { refused } from '../support/refusal.js';

const PASSWORD = 'password-of-a-user';
const crypto = { role: 'crypto-user' } as const;
const message = Buffer.from('message');

let keyspan: Keyspan;
let client: KeyspanClient;
let admin: HsmSession;
/** logged in since before the snapshot */
let alice: HsmSession;
let snapshot: InstallationSnapshot;
let pair: { readonly publicKey: string; readonly privateKey: string };

const logIn = (username: string, password = PASSWORD): Promise<HsmSession> =>
  client.session({ username, password });
const labels = async (session = alice): Promise<string[]> =>
  (await session.find({ availabilityCheck: false })).keys
    .map(({ attributes }) => attributes.label)
    .sort();
const sign = async (session = alice): Promise<boolean> => {
  const mechanism = { name: 'ecdsa', hash: 'sha256' } as const;
  const signature = await session.sign({ key: pair.privateKey, mechanism, data: message });
  return await alice.verify({ key: pair.publicKey, mechanism, data: message, signature });
};
const isClean = async (): Promise<void> => {
  const check = () => callOperator(findHome(keyspan.home), 'ClusterCheck', { repair: false });
  await expect.poll(check, { timeout: 20_000 }).toMatchObject({ clean: true, destroyed: 0 });
};

beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 2 });
  client = await keyspan.client();
  const { admin: operator } = await callOperator(findHome(keyspan.home), 'Credentials');
  admin = await client.session({
    ...(operator as { username: string; password: string }),
    role: 'admin',
  });
  for (const username of ['alice', 'bob']) {
    await admin.createUser({ ...crypto, username, password: PASSWORD });
  }
  alice = await logIn('alice');
  const made = await alice.generateKeyPair({
    spec: { type: 'ec', curve: 'secp256r1' },
    publicKey: { label: 'public', attributes: { verify: true } },
    privateKey: { label: 'private', attributes: { sign: true } },
  });
  pair = {
    publicKey: made.publicKey['key-reference'],
    privateKey: made.privateKey['key-reference'],
  };
  await alice.generateKey({
    spec: { type: 'generic-secret', length: 20 },
    key: { label: 'secret', attributes: {} },
  });
  snapshot = await keyspan.snapshot();
});
beforeEach(() => keyspan.restore(snapshot));
afterAll(() => keyspan.stop());

describe('a restore', () => {
  test('removes new keys of users, and brings back deleted ones', async () => {
    await alice.generateKey({
      spec: { type: 'aes', length: 32 },
      key: { label: 'late', attributes: {} },
    });
    for (const key of Object.values(pair)) await alice.deleteKey(key);
    expect(await labels()).toEqual(['late', 'secret']);
    await keyspan.restore(snapshot);
    expect(await labels()).toEqual(['private', 'public', 'secret']);
    expect(await sign()).toBe(true);
    await isClean();
  });

  test('reverts labels and shares, repeatedly', async () => {
    for (const username of ['bob', 'bob']) {
      await alice.setAttribute({ key: pair.privateKey, name: 'label', value: 'changed' });
      await alice.share({ key: pair.privateKey, username });
      const bob = await logIn('bob');
      expect(await sign(bob)).toBe(true);
      await keyspan.restore(snapshot);
      expect(await labels()).toEqual(['private', 'public', 'secret']);
      await expect(sign(bob)).rejects.toThrow(refused('HsmKeyNotFound'));
      // anybody may see public keys
      expect(await labels(bob)).toEqual(['public']);
      await bob.logout();
    }
    await isClean();
  });

  test('brings a key back with its earlier record, even to an HSM that was down', async () => {
    await alice.setAttribute({ key: pair.privateKey, name: 'label', value: 'changed' });
    await keyspan.hsm('a').kill();
    await alice.deleteKey(pair.privateKey);
    await keyspan.restore(snapshot);
    await keyspan.hsm('a').start();
    await isClean();
    await keyspan.hsm('b').kill();
    expect(await labels()).toEqual(['private', 'public', 'secret']);
    expect(await sign()).toBe(true);
    await keyspan.hsm('b').start();
  });

  test('undoes changes to users, and keeps unchanged users logged in', async () => {
    await admin.createUser({ ...crypto, username: 'carol', password: PASSWORD });
    await admin.changePassword({ ...crypto, username: 'bob', password: 'another-password' });
    await admin.deleteUser({ ...crypto, username: 'crypto_user' });
    const carol = await logIn('carol');
    await carol.generateKey({
      spec: { type: 'aes', length: 32 },
      key: { label: 'late', attributes: {} },
    });
    await keyspan.restore(snapshot);
    const users = (await admin.listUsers()).map(({ username }) => username);
    expect(users.sort()).toEqual(['admin', 'alice', 'app_user', 'bob', 'crypto_user', 'kmsuser']);
    await expect(labels(carol)).rejects.toThrow(refused('HsmCredentialsRefused'));
    await expect(logIn('bob', 'another-password')).rejects.toThrow(
      refused('HsmCredentialsRefused'),
    );
    await (await logIn('bob')).logout();
    expect(await sign()).toBe(true);
    await isClean();
  });

  test('shows a PKCS #11 application its objects as they were', async () => {
    await using application = await P11Client.connect(keyspan.endpoints.pkcs11);
    const [slot = 0] = await application.slots();
    const session = await application.open(slot);
    await application.login(session, `alice:${PASSWORD}`);
    const find = (label: string): Promise<readonly number[]> =>
      application.find(session, template({ [CKA.LABEL]: label }));
    const [kept = 0] = await find('private');
    const [lost = 0] = await find('secret');
    await application.setAttributes(session, kept, template({ [CKA.LABEL]: 'changed' }));
    await application.destroy(session, lost);
    expect([await find('private'), await find('secret')]).toEqual([[], []]);
    await keyspan.restore(snapshot);
    expect(await find('private')).toEqual([kept]);
    expect(await find('secret')).toHaveLength(1);
  });

  test('unlocks a user', async () => {
    for (let guess = 0; guess < 5; guess += 1)
      await logIn('bob', 'wrong-guess').catch(() => undefined);
    await expect(logIn('bob')).rejects.toThrow(refused('HsmUserLocked'));
    await keyspan.restore(snapshot);
    await (await logIn('bob')).logout();
  });

  test('reaches HSMs that are stopped', async () => {
    await keyspan.hsm('a').stop();
    await admin.createUser({ ...crypto, username: 'carol', password: PASSWORD });
    await keyspan.restore(snapshot);
    await keyspan.hsm('a').start();
    const users = await admin.listUsers();
    expect(users.every((user) => user['cluster-coverage'] === 'full')).toBe(true);
    expect(users.map(({ username }) => username)).not.toContain('carol');
  });
});
