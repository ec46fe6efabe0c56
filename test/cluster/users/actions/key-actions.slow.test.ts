import { generateKeyPairSync } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../../src/installation/operator-client.js';
import type { OperatorAction, OperatorResults } from '../../../../src/protocol/keyspan/operator.js';
import type { DescribedKey } from '../../../../src/protocol/hsm/session-results.js';
import { DaemonFixture, eventually } from '../../../support/daemon/daemon-fixture.js';
import { OpenSsl, ecdsaDer } from '../../../support/programs/openssl.js';
import { refused } from '../../../support/refusal.js';

const openssl = new OpenSsl();
let daemon: DaemonFixture;
let admin = '';
let alice = '';
let bob = '';

const ask = <A extends OperatorAction>(action: A, params: object): Promise<OperatorResults[A]> =>
  callOperator(daemon.home, action, params, 60_000);
const login = async (username: string, role = 'crypto-user'): Promise<string> =>
  (await ask('UserLogin', { username, role, password: `${username}-password` })).session;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 3 });
  const password = (await ask('Credentials', {})).admin?.password;
  admin = (await ask('UserLogin', { username: 'admin', role: 'admin', password })).session;
  for (const username of ['alice', 'bob']) {
    const user = { username, role: 'crypto-user', password: `${username}-password` };
    await ask('UserCreate', { session: admin, ...user });
  }
  [alice, bob] = await Promise.all([login('alice'), login('bob')]);
});
afterAll(async () => {
  openssl[Symbol.dispose]();
  await daemon?.[Symbol.asyncDispose]();
});

/** The operator socket encodes blobs in base64. */
const decodeBlob = (blob: unknown): Buffer => Buffer.from(String(blob), 'base64');
const DATA = Buffer.from('what is signed');
const data = DATA.toString('base64');
const getReference = (key: DescribedKey): string => key['key-reference'];

type Attributes = Record<string, boolean | string>;

async function secret(
  label: string,
  attributes: Attributes = {},
  more: object = {},
): Promise<string> {
  const spec = { type: 'aes', length: 32 };
  const asked = { session: alice, spec, key: { label, attributes }, ...more };
  return getReference((await ask('KeyGenerate', asked)).key);
}

async function pair(
  spec: object,
  more: object = {},
): Promise<{ open: DescribedKey; secret: DescribedKey }> {
  const { publicKey, privateKey } = await ask('KeyGeneratePair', {
    session: alice,
    spec,
    publicKey: { label: 'public', attributes: { verify: true } },
    privateKey: { label: 'private', attributes: { sign: true } },
    ...more,
  });
  return { open: publicKey, secret: privateKey };
}

const EC = { type: 'ec', curve: 'secp256r1' };

async function describeKey(reference: string, session = alice): Promise<DescribedKey | undefined> {
  const asked = { session, filter: { reference }, verbose: true };
  const [key] = (await ask('KeyFind', asked)).keys;
  return key as DescribedKey | undefined;
}

describe("a crypto-user's key", () => {
  test("has CloudHSM's default attributes and reports its cluster coverage", async () => {
    const { open, secret: made } = await pair(
      { type: 'rsa', bits: 2_048 },
      { privateKey: { label: 'as it is' } },
    );
    expect(made).toMatchObject({
      'key-info': {
        'key-owners': [{ username: 'alice', 'key-coverage': 'full' }],
        'shared-users': [],
        'key-quorum-values': { 'manage-key-quorum-value': 0, 'use-key-quorum-value': 0 },
        'cluster-coverage': 'full',
      },
      attributes: {
        'key-type': 'rsa',
        label: 'as it is',
        class: 'private-key',
        sign: false,
        extractable: true,
        'never-extractable': false,
        sensitive: true,
        local: true,
        'public-exponent': '0x010001',
        'modulus-size-bits': 2_048,
      },
    });
    expect(open.attributes['modulus']).toBe(made.attributes['modulus']);
    expect(open['key-reference']).toMatch(/^0x00000000[0-9a-f]{8}$/);
    const sign = { mechanism: { name: 'rsa-pkcs', hash: 'sha256' }, data };
    await expect(
      ask('KeySign', { session: alice, key: getReference(made), ...sign }),
    ).rejects.toEqual(refused('HsmUsageRefused'));
  });

  test('signs, and OpenSSL verifies the signature', async () => {
    const { open, secret: made } = await pair(EC);
    const { signature } = await ask('KeySign', {
      session: alice,
      key: getReference(made),
      mechanism: { name: 'ecdsa', hash: 'sha384' },
      data,
    });
    const { pem } = await ask('KeyPublic', { session: bob, key: getReference(open) });
    const files = [openssl.file(pem), openssl.file(ecdsaDer(decodeBlob(signature)))] as const;
    const [key, file] = files;
    const check = ['dgst', '-sha384', '-verify', key, '-signature', file, openssl.file(DATA)];
    expect(openssl.succeeds(...check)).toBe(true);
  });

  test('is visible to another user only while it is shared', async () => {
    const { secret: made } = await pair(EC);
    const key = getReference(made);
    const sign = { session: bob, key, mechanism: { name: 'ecdsa', hash: 'sha256' }, data };
    expect(await describeKey(key, bob)).toBeUndefined();
    await expect(ask('KeySign', sign)).rejects.toEqual(refused('HsmKeyNotFound'));
    await ask('KeyShare', { session: alice, key, username: 'bob' });
    expect((await describeKey(key, bob))?.['key-info']['shared-users']).toEqual([
      { username: 'bob', 'key-coverage': 'full' },
    ]);
    await ask('KeySign', sign);
    for (const action of ['KeyDelete', 'KeyShare'] as const) {
      const params = { session: bob, key, ...(action === 'KeyShare' && { username: 'alice' }) };
      await expect(ask(action, params)).rejects.toEqual(refused('HsmRoleRefused'));
    }
    await ask('KeyUnshare', { session: alice, key, username: 'bob' });
    await expect(ask('KeySign', sign)).rejects.toEqual(refused('HsmKeyNotFound'));
    expect(await describeKey(key, bob)).toBeUndefined();
  });

  test('is deleted on every HSM', async () => {
    const key = await secret('to be deleted');
    await ask('KeyDelete', { session: alice, key });
    expect(await describeKey(key)).toBeUndefined();
    await expect(ask('KeyDelete', { session: alice, key })).rejects.toEqual(
      refused('HsmKeyNotFound'),
    );
    const { clean, destroyed } = await ask('ClusterCheck', {});
    expect({ clean, destroyed }).toEqual({ clean: true, destroyed: 0 });
  });

  test('keeps its changed attributes when HSMs restart, for all key types', async () => {
    const made = [
      await pair({ type: 'ec', curve: 'ed25519' }),
      await pair({ type: 'rsa', bits: 2_048 }),
    ];
    const keys = made.flatMap(({ open, secret: one }) => [getReference(open), getReference(one)]);
    for (const key of keys) {
      await ask('KeySetAttribute', { session: alice, key, name: 'label', value: 'renamed' });
      await ask('KeyShare', { session: alice, key, username: 'bob' });
    }
    for (const { id } of await daemon.hsms()) {
      await ask('HsmStop', { id });
      await daemon.hsm(id, 'STOPPED');
      await ask('HsmStart', { id });
      await daemon.allActive();
    }
    for (const key of keys) {
      expect(await describeKey(key, bob)).toMatchObject({
        'key-info': {
          'cluster-coverage': 'full',
          'shared-users': [{ username: 'bob', 'key-coverage': 'full' }],
        },
        attributes: { label: 'renamed' },
      });
    }
    expect(await ask('ClusterCheck', {})).toMatchObject({ clean: true });
  });

  test('survives the loss of an HSM, for all key types', async () => {
    const [first] = await daemon.hsms();
    const made = await Promise.all([
      pair(EC),
      pair({ type: 'ec', curve: 'ed25519' }),
      pair({ type: 'rsa', bits: 2_048 }),
    ]);
    await ask('HsmKill', { id: first?.id });
    const mechanisms = [
      { name: 'ecdsa', hash: 'sha256' },
      { name: 'ed25519' },
      { name: 'rsa-pkcs' },
    ];
    for (const [at, keys] of made.entries()) {
      const asked = { mechanism: mechanisms[at], data };
      const key = getReference(keys.secret);
      const { signature } = await ask('KeySign', { session: alice, key, ...asked });
      const check = { session: bob, key: getReference(keys.open), signature, ...asked };
      expect(await ask('KeyVerify', check)).toEqual({ valid: true });
    }
    const whileAway = await pair({ type: 'ec', curve: 'ed25519' });
    await ask('HsmStart', { id: first?.id });
    await daemon.allActive();
    await expect
      .poll(async () => (await describeKey(getReference(whileAway.secret)))?.['key-info'], {
        timeout: 20_000,
      })
      .toMatchObject({ 'cluster-coverage': 'full' });
  });
});

test('with one HSM left, keys cannot be created or found unless the availability check is disabled', async () => {
  const key = await secret('before');
  const [, ...away] = await daemon.hsms();
  for (const { id } of away) await ask('HsmStop', { id });
  for (const { id } of away) await daemon.hsm(id, 'STOPPED');
  const making = { session: alice, spec: { type: 'aes', length: 32 }, key: { label: 'alone' } };
  await expect(ask('KeyGenerate', making)).rejects.toEqual(refused('VaultNotDurable'));
  const find = { session: alice, filter: { reference: key } };
  await expect(ask('KeyFind', find)).rejects.toEqual(refused('VaultNotDurable'));
  expect((await ask('KeyFind', { ...find, availabilityCheck: false })).total).toBe(1);
  const made = await ask('KeyGenerate', { ...making, availabilityCheck: false });
  for (const { id } of away) await ask('HsmStart', { id });
  await daemon.allActive();
  await expect
    .poll(async () => (await describeKey(getReference(made.key)))?.['key-info'], {
      timeout: 20_000,
    })
    .toMatchObject({ 'cluster-coverage': 'full' });
});

describe('attributes', () => {
  test('are changed by the owner, and some only in one direction', async () => {
    const key = await secret('changing');
    const set = (name: string, value: boolean | string, session = alice): Promise<unknown> =>
      ask('KeySetAttribute', { session, key, name, value });
    await set('label', 'changed');
    await set('encrypt', 'true');
    await set('id', '0x0102');
    await set('extractable', false);
    expect((await describeKey(key))?.attributes).toMatchObject({
      label: 'changed',
      encrypt: true,
      id: '0x0102',
      extractable: false,
    });
    const message = (name: string, value: unknown): unknown =>
      expect.objectContaining({
        message:
          `Attribute ${name} cannot be set to the value ${String(value)} ` +
          'by the user for this operation',
      });
    await expect(set('extractable', true)).rejects.toEqual(message('extractable', true));
    await expect(set('trusted', true)).rejects.toEqual(message('trusted', true));
    await expect(set('local', false)).rejects.toEqual(message('local', false));
    await expect(set('wrap', 'maybe')).rejects.toEqual(message('wrap', 'maybe'));
    await expect(set('token', false)).rejects.toEqual(message('token', false));
    await expect(set('another', true)).rejects.toMatchObject({
      message: 'Unknown attribute another',
    });
    await set('trusted', true, admin);
    expect((await describeKey(key))?.attributes['trusted']).toBe(true);
    await expect(set('label', 'x', admin)).rejects.toEqual(refused('HsmRoleRefused'));
  });

  test('a wrap template admits only the keys that match it', async () => {
    const wrapping = await secret('choosy', { wrap: true, 'wrap-template': '{"sign": false}' });
    const wrap = async (label: string, sign: boolean) => {
      const payload = await secret(label, { sign });
      return await ask('KeyWrap', {
        session: alice,
        payload,
        wrapping,
        mechanism: { name: 'aes-gcm' },
      });
    };
    expect(await wrap('matches', false)).toHaveProperty('data');
    await expect(wrap('differs', true)).rejects.toEqual(refused('HsmUsageRefused'));
    for (const template of ['{"sign": 1}', '{"colour": true}', '[]', 'sign']) {
      const creating = secret('malformed', { 'wrap-template': template });
      await expect(creating).rejects.toEqual(refused('HsmAttributeRefused'));
    }
  });

  test('determine which key can wrap which', async () => {
    const payload = await secret('payload', { 'wrap-with-trusted': true });
    const wrapping = await secret('wrapping', { wrap: true, unwrap: true });
    const mechanism = { name: 'aes-gcm', aad: Buffer.from('bound').toString('base64') };
    const wrap = { session: alice, payload, wrapping, mechanism };
    await expect(ask('KeyWrap', wrap)).rejects.toEqual(refused('HsmUsageRefused'));
    const trust = { session: admin, key: wrapping, name: 'trusted', value: true };
    await ask('KeySetAttribute', trust);
    const wrapped = await ask('KeyWrap', wrap);
    const { key } = await ask('KeyUnwrap', {
      session: alice,
      wrapping,
      mechanism: { ...mechanism, iv: wrapped.iv },
      data: wrapped.data,
      kind: 'aes',
      key: { label: 'back' },
    });
    const before = (await describeKey(payload))?.attributes['check-value'];
    expect(key.attributes).toMatchObject({ 'check-value': before, local: false });
    expect(key.attributes['always-sensitive']).toBe(false);
  });
});

describe('a session key', () => {
  test('is on one HSM, belongs to its session, and can become a token key', async () => {
    const key = await secret('of a session', {}, { sessionKey: true });
    const found = await describeKey(key);
    expect(found).toMatchObject({
      'key-info': { 'cluster-coverage': 'full' },
      attributes: { token: false },
    });
    expect(await describeKey(key, await login('alice'))).toBeUndefined();
    await ask('KeySetAttribute', { session: alice, key, name: 'label', value: 'still of it' });
    await ask('KeySetAttribute', { session: alice, key, name: 'token', value: true });
    const kept = await describeKey(key, await login('alice'));
    expect(kept?.attributes).toMatchObject({ token: true, label: 'still of it' });
    await ask('KeyDelete', { session: alice, key });
  });

  test('is lost with its HSM', async () => {
    const session = await login('alice');
    const { privateKey } = await ask('KeyGeneratePair', {
      session,
      spec: EC,
      publicKey: { label: 'p' },
      privateKey: { label: 's', attributes: { sign: true } },
      sessionKey: true,
    });
    const sign = { session, key: getReference(privateKey), mechanism: { name: 'ecdsa' }, data };
    await ask('KeySign', sign);
    for (const { id, pid } of await daemon.hsms()) {
      await ask('HsmKill', { id });
      await ask('HsmStart', { id });
      await eventually(
        async () => ((await daemon.hsm(id)).pid === pid ? undefined : true),
        'the HSM is restarted',
      );
    }
    await expect(ask('KeySign', sign)).rejects.toMatchObject({
      code: expect.stringMatching(/^(VaultKeyMissing|HsmKeyNotFound)$/),
    });
    // the login is still valid
    expect((await ask('KeyFind', { session, limit: 1 })).keys).toHaveLength(1);
  });
});

test('a public key is imported from PEM, and is not `local`', async () => {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-384' });
  const pem = publicKey.export({ format: 'pem', type: 'spki' });
  const key = { label: 'imported', attributes: { verify: true } };
  const made = await ask('KeyImport', { session: alice, pem, type: 'ec', key });
  expect(made.key.attributes).toMatchObject({
    class: 'public-key',
    curve: 'secp384r1',
    local: false,
  });
  expect((await ask('KeyPublic', { session: bob, key: getReference(made.key) })).pem).toBe(pem);
  await expect(ask('KeyImport', { session: alice, pem, type: 'rsa', key })).rejects.toEqual(
    refused('HsmDataInvalid'),
  );
  await expect(
    ask('KeyImport', { session: alice, pem: 'no PEM', type: 'ec', key }),
  ).rejects.toEqual(refused('HsmDataInvalid'));
});

test('key listings are paginated and can be filtered by attributes', async () => {
  for (let at = 0; at < 3; at += 1) await secret('one of three', { derive: true });
  const filter = { attributes: { label: 'one of three', derive: 'true', 'key-type': 'aes' } };
  const first = await ask('KeyFind', { session: alice, filter, limit: 2 });
  expect(first).toMatchObject({ total: 3, more: true });
  const after = (first.keys[1] as DescribedKey)['key-reference'];
  const rest = await ask('KeyFind', { session: alice, filter, limit: 2, after });
  expect(rest).toMatchObject({ total: 3, more: false });
  expect(rest.keys).toHaveLength(1);
  const none = { attributes: { ...filter.attributes, derive: 'false' } };
  expect((await ask('KeyFind', { session: alice, filter: none })).total).toBe(0);
});
