import { afterAll, beforeAll, expect, test } from 'vitest';
import { newHsmKeyId } from '../../../../src/core/ids.js';
import type { HsmResults } from '../../../../src/protocol/hsm/frames.js';
import {
  HsmHost,
  PASSWORDS,
  type FrameClient,
  type TestHsm,
} from '../../../support/hsm/hsm-host.js';
import { refused } from '../../../support/refusal.js';

/** Talks to a real HSM process directly, without any daemon code in between. */
let host: HsmHost;
let hsm: TestHsm;
let client: FrameClient;
const sessions = { appliance: 0, alice: 0, bob: 0 };

beforeAll(async () => {
  host = await HsmHost.open();
  hsm = await host.newHsm().start();
  client = await hsm.connect();
  const admin = await host.found(hsm, client);
  for (const username of ['alice', 'bob']) {
    const fields = { username, role: 'crypto-user', password: PASSWORDS.user };
    await client.ask('user-create', fields, { session: admin });
  }
  await loginAll();
});
afterAll(() => host[Symbol.asyncDispose]());

async function loginAll(): Promise<void> {
  sessions.appliance = await client.login('app_user', PASSWORDS.appUser);
  sessions.alice = await client.login('alice', PASSWORDS.user);
  sessions.bob = await client.login('bob', PASSWORDS.user);
}

type Carried = HsmResults['record-prepare'];
const prepare = (session: number, keyId: string, change: object): Promise<Carried> =>
  client.ask<'record-prepare'>('record-prepare', { keyId, change }, { session });
const apply = ({ masked }: Pick<Carried, 'masked'>): Promise<HsmResults['record-apply']> =>
  client.ask<'record-apply'>('record-apply', { masked }, { session: sessions.appliance });

async function changeKey(keyId: string, change: object): Promise<Carried> {
  const prepared = await prepare(sessions.alice, keyId, change);
  await apply(prepared);
  return prepared;
}
const findLabel = async (keyId: string, session: number): Promise<string | undefined> => {
  const search = { filter: { attributes: {} }, limit: 100, verbose: false };
  const { keys } = await client.ask<'key-find'>('key-find', search, { session });
  return keys.find(({ id }) => id === keyId)?.label;
};

test('a change takes effect when it is applied, and can be reverted', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  const sealed = await client.encrypt(sessions.alice, keyId, 'hers');
  const shared = await prepare(sessions.alice, keyId, { share: ['bob'], label: 'ours' });
  expect(shared.revision).toBe(2);
  await expect(client.decrypt(sessions.bob, keyId, sealed)).rejects.toEqual(
    refused('HsmKeyNotFound'),
  );
  expect(await apply(shared)).toEqual({ revision: 2, digest: shared.digest });
  expect(await client.decrypt(sessions.bob, keyId, sealed)).toBe('hers');
  expect(await findLabel(keyId, sessions.bob)).toBe('ours');
  // the new record applies to the very next request after the response
  await changeKey(keyId, { unshare: ['BOB'] });
  await expect(client.decrypt(sessions.bob, keyId, sealed)).rejects.toEqual(
    refused('HsmKeyNotFound'),
  );
  expect(await findLabel(keyId, sessions.bob)).toBeUndefined();
  expect(await client.decrypt(sessions.alice, keyId, sealed)).toBe('hers');
});

test('a change of usage takes effect', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  const sealed = await client.encrypt(sessions.alice, keyId, 'hers');
  await changeKey(keyId, { usage: { encrypt: false } });
  await expect(client.encrypt(sessions.alice, keyId, 'x')).rejects.toEqual(
    refused('HsmUsageRefused'),
  );
  expect(await client.decrypt(sessions.alice, keyId, sealed)).toBe('hers');
  await changeKey(keyId, { usage: { encrypt: true } });
  await client.encrypt(sessions.alice, keyId, 'x');
});

test('only the owner can change a record', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  const absent = newHsmKeyId();
  const asStranger = prepare(sessions.bob, keyId, { share: ['bob'] }).catch((e: unknown) => e);
  const ofNobodys = prepare(sessions.bob, absent, { share: ['bob'] }).catch((e: unknown) => e);
  expect(await asStranger).toEqual(refused('HsmKeyNotFound'));
  expect(await asStranger).toEqual(await ofNobodys);
  await changeKey(keyId, { share: ['bob'] });
  for (const change of [{ unshare: ['bob'] }, { label: 'his' }, { usage: { decrypt: false } }]) {
    await expect(prepare(sessions.bob, keyId, change)).rejects.toEqual(refused('HsmRoleRefused'));
  }
  await expect(prepare(sessions.alice, keyId, { share: ['nobody'] })).rejects.toEqual(
    refused('HsmUserNotFound'),
  );
});

test('a forged record, or one of another key, is refused', async () => {
  const [one, two] = [await client.newKey(sessions.alice), await client.newKey(sessions.alice)];
  const { masked } = await prepare(sessions.alice, one.keyId, { share: ['bob'] });
  for (const at of [0, 20, Math.floor(masked.length / 2), masked.length - 1]) {
    const copy = Buffer.from(masked);
    copy[at] = (copy[at] ?? 0) ^ 1;
    await expect(apply({ masked: copy })).rejects.toEqual(refused('HsmBadRecord'));
  }
  const whole = await client.ask<'extract'>(
    'extract',
    { keyId: two.keyId },
    { session: sessions.appliance },
  );
  await expect(apply(whole)).rejects.toEqual(refused('HsmBadRecord'));
  const insert = client.ask('insert', { masked }, { session: sessions.appliance });
  await expect(insert).rejects.toEqual(refused('HsmBadRecord'));
  await client.ask('discard', { keyId: one.keyId }, { session: sessions.appliance });
  await expect(apply({ masked })).rejects.toEqual(refused('HsmKeyNotFound'));
});

test('an old record changes nothing, and applying one is idempotent', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  const sealed = await client.encrypt(sessions.alice, keyId, 'hers');
  const shared = await changeKey(keyId, { share: ['bob'] });
  const [lost, won] = [
    await prepare(sessions.alice, keyId, { label: 'lost' }),
    await prepare(sessions.alice, keyId, { unshare: ['bob'] }),
  ];
  await apply(won);
  for (const stale of [shared, lost]) {
    await expect(apply(stale)).rejects.toEqual(refused('HsmRecordStale'));
  }
  expect(await apply(won)).toEqual({ revision: 3, digest: won.digest });
  await expect(client.decrypt(sessions.bob, keyId, sealed)).rejects.toEqual(
    refused('HsmKeyNotFound'),
  );
});

test('a changed record is transferred with the key, and appears in the inventory', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  const { digest } = await changeKey(keyId, { share: ['bob'], label: 'two' });
  const as = { session: sessions.appliance };
  const page = { after: '', limit: 2_000 };
  const { items } = await client.ask<'inventory'>('inventory', page, as);
  const item = items.find(({ id }) => id === keyId);
  expect(item).toMatchObject({ revision: 2, digest });
  expect(await client.ask('record-extract', { keyId }, as)).toMatchObject({ digest });
  const { masked } = await client.ask<'extract'>('extract', { keyId }, as);
  await client.ask('discard', { keyId }, as);
  const back = await client.ask<'insert'>('insert', { masked }, as);
  expect(back).toMatchObject({ keyId, revision: 2 });
  await client.encrypt(sessions.bob, keyId, 'x');
});

test('an earlier record can be restored under a later revision, with or without the key', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  const as = { session: sessions.appliance };
  const { masked } = await client.ask<'extract'>('extract', { keyId }, as);
  await changeKey(keyId, { share: ['bob'], label: 'changed' });
  const renew = (fields: object): Promise<HsmResults['key-renew']> =>
    client.ask<'key-renew'>('key-renew', { masked, revision: 3, ...fields }, as);
  const { record, masked: whole } = await renew({});
  expect(await apply(record)).toEqual({ revision: 3, digest: record.digest });
  expect(await findLabel(keyId, sessions.alice)).toBe('a key');
  expect(await findLabel(keyId, sessions.bob)).toBeUndefined();
  await client.ask('discard', { keyId }, as);
  expect(await client.ask('insert', { masked: whole }, as)).toMatchObject({ keyId, revision: 3 });
  await expect(renew({ revision: 1 })).rejects.toEqual(refused('HsmRecordStale'));
  const forged = Buffer.from(masked);
  forged[20] = (forged[20] ?? 0) ^ 1;
  await expect(renew({ masked: forged })).rejects.toEqual(refused('HsmBadRecord'));
});

test('an applied record survives kill -9', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  await changeKey(keyId, { label: 'changed', usage: { encrypt: false }, share: ['bob'] });
  client = await hsm.restart();
  await loginAll();
  await expect(client.encrypt(sessions.bob, keyId, 'x')).rejects.toEqual(
    refused('HsmUsageRefused'),
  );
  expect(await findLabel(keyId, sessions.bob)).toBe('changed');
});

test('KMS operations work on AES keys with attributes, and do not destroy protected keys', async () => {
  const given = { encrypt: true, decrypt: true, destroyable: false };
  const key = { keyId: newHsmKeyId(), reference: '0x0000000000000001', label: '', given };
  const fields = { key, spec: { type: 'aes', length: 32 } };
  const alice = { session: sessions.alice };
  const { masked } = await client.ask<'key-generate'>('key-generate', fields, alice);
  await client.ask('insert', { masked }, alice);
  const { keyId } = key;
  expect((await client.encrypt(sessions.alice, keyId, 'x')).iv).toHaveLength(12);
  await expect(client.encrypt(sessions.bob, keyId, 'x')).rejects.toEqual(refused('HsmKeyNotFound'));
  const end = client.ask('key-destroyable', { keyId }, alice);
  await expect(end).rejects.toEqual(refused('HsmUsageRefused'));
});
