// @module-tag disk
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { deadlineIn, pause } from '../../src/core/deadline.js';
import { newHsmKeyId } from '../../src/core/ids.js';
import { LIMITS } from '../../src/core/limits.js';
import { HsmHost, PASSWORDS, type FrameClient, type TestHsm } from '../support/hsm/hsm-host.js';
import { rsaPair } from '../support/cryptography/rsa-pair.js';

let host: HsmHost;
let hsm: TestHsm;
let client: FrameClient;
let alice: number;

beforeAll(async () => {
  host = await HsmHost.open();
  hsm = await host.newHsm().start();
  client = await hsm.connect();
  const session = await host.found(hsm, client);
  const fields = { username: 'alice', role: 'crypto-user', password: PASSWORDS.user };
  await client.ask('user-create', fields, { session });
  alice = await client.login('alice', PASSWORDS.user);
});
afterAll(() => host[Symbol.asyncDispose]());

/**
 * Stops and restarts the HSM, as `down` and `up` do.
 * @param afresh start without the manifest, from the token's contents alone
 */
async function restart({ afresh = false } = {}): Promise<void> {
  await hsm.process?.stop(deadlineIn(LIMITS.hsm_stop_timeout_ms));
  await hsm.exited();
  const manifest = join(hsm.launch.directory, 'manifest');
  expect(existsSync(manifest)).toBe(true);
  if (afresh) rmSync(manifest);
  await hsm.start();
  client = await hsm.connect();
  alice = await client.login('alice', PASSWORDS.user);
}

/** Returns the ids of the keys that the HSM reports. */
async function listKeyIds(recorded: boolean): Promise<string[]> {
  const session = await client.login('app_user', PASSWORDS.appUser);
  const fields = { after: '', limit: LIMITS.hsm_inventory_page_max, recorded };
  const { items, packed } = await client.ask<'inventory'>('inventory', fields, { session });
  const ids = packed ? (Buffer.from(packed.ids).toString('hex').match(/.{32}/g) ?? []) : [];
  expect(packed === undefined).toBe(!recorded);
  expect(Buffer.from(packed?.proofs ?? []).length).toBe(16 * ids.length);
  return [...ids, ...items.map(({ id }) => id)].sort();
}

test('after a clean stop all keys are present and work', async () => {
  const earlier = await listKeyIds(false);
  const made = [await client.newKey(alice), await client.newKey(alice), await client.newKey(alice)];
  const keyIds = [...made.map((key) => key.keyId), ...earlier];
  const [keyId] = keyIds;
  const work = { keyId, aad: Buffer.alloc(0) };
  const data = Buffer.from('noted');
  const sealed = await client.ask<'encrypt'>('encrypt', { ...work, data }, { session: alice });
  const before = await client.ask<'info'>('info', {});
  await restart();
  const after = await client.ask<'info'>('info', {});
  expect(after).toMatchObject({ keys: before.keys, users: before.users, epoch: before.epoch });
  expect(await listKeyIds(true)).toEqual(keyIds.sort());
  expect(await listKeyIds(false)).toEqual(keyIds.sort());
  const opened = await client.ask<'decrypt'>('decrypt', { ...work, ...sealed }, { session: alice });
  expect(Buffer.from(opened.data).toString()).toBe('noted');
});

test('changes made after a start from the manifest are present at the next start', async () => {
  await client.newKey(alice);
  await restart();
  const [gone, ...kept] = await listKeyIds(true);
  const session = await client.login('app_user', PASSWORDS.appUser);
  await client.ask('discard', { keyId: gone }, { session });
  const { keyId: added } = await client.newKey(alice);
  await restart();
  expect(await listKeyIds(true)).toEqual([...kept, added].sort());
});

test('a changed record survives a clean stop', async () => {
  const { keyId } = await client.newKey(alice);
  const change = { label: 'new', usage: { encrypt: false, decrypt: true } };
  const fields = { keyId, change };
  const prepared = await client.ask<'record-prepare'>('record-prepare', fields, { session: alice });
  const appliance = await client.login('app_user', PASSWORDS.appUser);
  const { masked, digest } = prepared;
  await client.ask('record-apply', { masked }, { session: appliance });
  await restart();
  const session = await client.login('app_user', PASSWORDS.appUser);
  const all = { after: '', limit: LIMITS.hsm_inventory_page_max };
  for (const recorded of [true, false]) {
    const asked = { ...all, recorded };
    const { items } = await client.ask<'inventory'>('inventory', asked, { session });
    expect(items.find(({ id }) => id === keyId)).toMatchObject({ revision: 2, digest });
  }
  const work = { keyId, aad: Buffer.alloc(0), data: Buffer.from('x') };
  await expect(client.ask('encrypt', work, { session: alice })).rejects.toMatchObject({
    code: 'HsmUsageRefused',
  });
});

test('changes requested by a peer that disconnected are included in the next manifest', async () => {
  await client.newKey(alice);
  // the connection closes while a copy is being written, just after it, or in between
  for (let attempt = 0; attempt < 16; attempt += 1) {
    const fields = { keyId: newHsmKeyId(), kind: 'aes-256', label: 'a key' };
    const { masked } = await client.ask<'generate'>('generate', fields, { session: alice });
    client.ask('insert', { masked }, { session: alice }).catch(() => undefined);
    await client.ask('info', {});
    client.end();
    await client.closed;
    await pause(attempt / 8);
    await restart();
    const noted = await listKeyIds(true);
    await restart({ afresh: true });
    expect(noted).toEqual(await listKeyIds(false));
  }
});

test('a response does not wait for slow requests queued behind it', async () => {
  const session = alice;
  const keyId = newHsmKeyId();
  const value = rsaPair(4_096).privateKey.export({ format: 'der', type: 'pkcs8' });
  const key = {
    keyId,
    reference: `0x${'1'.padStart(16, '0')}`,
    label: 'long',
    given: { sign: true },
  };
  const fields = { key, content: { kind: 'private-key', value } };
  const { masked } = await client.ask<'object-create'>('object-create', fields, { session });
  await client.ask(
    'insert',
    { masked },
    { session: await client.login('app_user', PASSWORDS.appUser) },
  );
  const work = { keyId, mechanism: { name: 'rsa-pkcs' }, data: Buffer.alloc(32), digested: false };
  const turnsOfAnswers = async (): Promise<number> => {
    let turn = 0;
    const next = setInterval(() => (turn += 1), 0);
    const asked = Array.from({ length: 20 }, () => client.ask('sign', work, { session }));
    const turns = await Promise.all(asked.map((one) => one.then(() => turn)));
    clearInterval(next);
    return new Set(turns).size;
  };
  // on a busy machine, responses accumulate while this process waits to be scheduled
  await expect.poll(turnsOfAnswers).toBeGreaterThan(4);
});
