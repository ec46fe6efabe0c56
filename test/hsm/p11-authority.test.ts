import { generateKeyPairSync, privateDecrypt, randomBytes, sign } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HsmKeyId } from '../../src/core/ids.js';
import { CKM } from '../../src/core/pkcs11.js';
import { CryptoFixture, type ImportedPair } from '../support/hsm/crypto-fixture.js';
import { rsaPair } from '../support/cryptography/rsa-pair.js';
import { refusedWith } from '../support/refusal.js';

/** Tests, at the frame level, who may do what with whose keys. */
let fixture: CryptoFixture;
beforeAll(async () => {
  fixture = await CryptoFixture.open();
});
afterAll(() => fixture[Symbol.dispose]());

const DATA = Buffer.from('data');
const NOTHING = Buffer.alloc(0);
const rsaKeys = rsaPair();
const edKeys = generateKeyPairSync('ed25519');
const ECDSA = { type: CKM.ECDSA_SHA256 };
const OAEP = { type: CKM.RSA_PKCS_OAEP, hash: CKM.SHA256, mgf: 2 };
const NOBODYS = { token: true, flags: { private: false } };
const made: { open: ImportedPair; hidden: ImportedPair; rsa: HsmKeyId; secret: HsmKeyId } =
  {} as never;
beforeAll(async () => {
  const uses = { secret: ['sign'], open: ['verify'] };
  made.open = await fixture.createPair(edKeys, uses, NOBODYS);
  made.hidden = await fixture.createPair(edKeys, uses, { token: true, flags: { private: true } });
  const spki = rsaKeys.publicKey.export({ format: 'der', type: 'spki' });
  const content = { kind: 'public-key', value: spki };
  made.rsa = await fixture.create(content, ['verify', 'encrypt'], NOBODYS);
  made.secret = await fixture.createSecret(randomBytes(20), 'generic-secret', { token: true });
});

test.each(['admin', 'app_user'])('%s can use visible public keys', async (who) => {
  const keyId = made.rsa;
  const mechanism = OAEP;
  const encrypt = { keyId, direction: 'encrypt', mechanism, data: DATA };
  const { data } = await fixture.as(who, 'p11-cipher', encrypt);
  const by = { key: rsaKeys.privateKey, oaepHash: 'sha256' };
  expect(privateDecrypt(by, data)).toEqual(DATA);
  const signature = sign('sha256', DATA, rsaKeys.privateKey);
  const check = { keyId, mechanism: { type: CKM.SHA256_RSA_PKCS }, data: DATA, signature };
  expect(await fixture.as(who, 'verify', check)).toEqual({ valid: true });
});

test.each(['admin', 'app_user'])('%s cannot use any other keys', async (who) => {
  const signing = { mechanism: ECDSA, data: DATA };
  for (const keyId of [made.open.secret, made.secret, made.open.open]) {
    expect(await refusedWith(fixture.as(who, 'sign', { keyId, ...signing }))).toBe(
      'HsmRoleRefused',
    );
    const key = fixture.p11Making([]);
    const fields = { baseId: keyId, key, type: 'aes', kdf: 1, publicData: randomBytes(65) };
    expect(await refusedWith(fixture.as(who, 'p11-derive', fields))).toBe('HsmRoleRefused');
  }
  const own = await fixture.createSecret(randomBytes(32), 'aes');
  const absent = ['HsmKeyNotFound'];
  const none = ['HsmMechanismInvalid', 'HsmUsageRefused'];
  const MAC = { type: CKM.AES_CMAC };
  for (const [keyId, codes] of [
    [made.hidden.open, absent],
    [made.hidden.secret, absent],
    [made.secret, absent],
    [made.open.secret, absent],
    [own, absent],
    [made.open.open, none],
  ] as const) {
    for (const direction of ['encrypt', 'decrypt']) {
      const fields = { keyId, direction, mechanism: { type: CKM.AES_ECB }, data: NOTHING };
      expect(codes).toContain(await refusedWith(fixture.as(who, 'p11-cipher', fields)));
    }
    const check = { keyId, mechanism: MAC, data: DATA, signature: NOTHING };
    expect(codes).toContain(await refusedWith(fixture.as(who, 'verify', check)));
    for (const purpose of ['sign', 'verify']) {
      const fields = { purpose, mechanism: MAC, keyId };
      expect(codes).toContain(await refusedWith(fixture.as(who, 'stream-open', fields)));
    }
  }
  const fields = { purpose: 'verify', mechanism: MAC, keyId: made.open.open };
  expect(await refusedWith(fixture.as(who, 'stream-open', fields))).toBe('HsmMechanismInvalid');
});

test("other users' keys appear not to exist in all operations", async () => {
  const own = await fixture.createSecret(randomBytes(32), 'aes');
  for (const keyId of [made.secret, made.open.secret, own]) {
    const mechanism = { type: CKM.SHA256_HMAC };
    const purposes = ['sign', 'verify'].map((purpose) =>
      refusedWith(fixture.as('bob', 'stream-open', { purpose, mechanism, keyId })),
    );
    const key = fixture.p11Making([]);
    const derive = { baseId: keyId, key, type: 'aes', kdf: 1, publicData: randomBytes(65) };
    const common = { keyId, mechanism, data: DATA };
    const codes = await Promise.all([
      ...purposes,
      refusedWith(fixture.as('bob', 'p11-cipher', { ...common, direction: 'encrypt' })),
      refusedWith(fixture.as('bob', 'sign', common)),
      refusedWith(fixture.as('bob', 'verify', { ...common, signature: DATA })),
      refusedWith(fixture.as('bob', 'p11-derive', derive)),
    ]);
    expect(new Set(codes)).toEqual(new Set(['HsmKeyNotFound']));
  }
});

test('a key that needs approvals cannot be used', async () => {
  const key = fixture.p11Making(['sign', 'verify', 'encrypt']);
  const asked = { key, spec: { type: 'generic-secret', length: 20 }, share: ['bob'] };
  const quorum = { manage: 2, use: 2 };
  const { masked } = await fixture.alice('key-generate', { ...asked, quorum });
  await fixture.as('app_user', 'insert', { masked });
  const { keyId } = key;
  const mechanism = { type: CKM.SHA256_HMAC };
  const common = { keyId, mechanism, data: DATA };
  for (const who of ['alice', 'bob']) {
    for (const work of [
      () => fixture.as(who, 'sign', common),
      () => fixture.as(who, 'verify', { ...common, signature: DATA }),
      () => fixture.as(who, 'p11-cipher', { ...common, direction: 'encrypt' }),
      () => fixture.as(who, 'stream-open', { purpose: 'sign', mechanism, keyId }),
      () => fixture.as(who, 'stream-open', { purpose: 'verify', mechanism, keyId }),
    ]) {
      expect(await refusedWith(work())).toBe('HsmQuorumRefused');
    }
  }
  await fixture.as('app_user', 'discard', { keyId });
});
