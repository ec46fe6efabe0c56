// Private keys leave an HSM as exactly one DER value.
import { createDecipheriv, createPrivateKey, generateKeyPairSync, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CryptoFixture } from '../../../support/hsm/crypto-fixture.js';

const PKCS8 = { format: 'der', type: 'pkcs8' } as const;
const WRAPPING_KEY = randomBytes(32);

let hsm: CryptoFixture;
beforeAll(async () => {
  hsm = await CryptoFixture.open();
});
afterAll(() => hsm[Symbol.dispose]());

test.each([
  ['aes-zero-pad', 'id-aes256-wrap-pad', 'a65959a6', ''],
  ['aes-pkcs5-pad', 'id-aes256-wrap', 'a6'.repeat(8), '05'.repeat(5)],
  ['aes-no-pad', 'id-aes256-wrap', 'a6'.repeat(8), '00'.repeat(5)],
])('%s adds only its own padding to a P-256 key', async (name, cipher, iv, padding) => {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const payloadId = await hsm.importPrivate(privateKey, {});
  const wrappingId = await hsm.importKey('aes', WRAPPING_KEY, { wrap: true });
  const { data } = await hsm.alice('key-wrap', { payloadId, wrappingId, mechanism: { name } });
  const bytes = createDecipheriv(cipher, WRAPPING_KEY, Buffer.from(iv, 'hex')).update(data);
  expect(createPrivateKey({ key: bytes.subarray(0, 67), ...PKCS8 }).equals(privateKey)).toBe(true);
  expect(bytes.subarray(67).toString('hex')).toBe(padding);
});

test('a key that was wrapped with trailing zeros can be unwrapped', async () => {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const padded = Buffer.concat([privateKey.export(PKCS8), Buffer.alloc(6)]);
  const id = await hsm.importKey('ec-private', padded, {});
  expect(Buffer.from(hsm.getSpki(id))).toEqual(publicKey.export({ format: 'der', type: 'spki' }));
});
