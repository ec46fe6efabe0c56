import { createCipheriv, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CKM } from '../../../../src/core/pkcs11.js';
import {
  des3Decrypt,
  des3Encrypt,
  type Des3Cipher,
} from '../../../../src/hsm/token/cryptography/des3-cipher.js';
import { importDes3 } from '../../../../src/hsm/token/keys/key-import.js';
import type { Handle } from '../../../../src/hsm/token/token.js';
import { refused } from '../../../support/refusal.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';

const KEY = randomBytes(24);
const iv = randomBytes(8);
let fixture: TokenFixture;
let key: Handle;
beforeAll(() => {
  fixture = TokenFixture.ready();
  key = importDes3(fixture.token, KEY);
});
afterAll(() => {
  fixture[Symbol.dispose]();
});

const seal = (cipher: Des3Cipher, data: Uint8Array): Buffer =>
  des3Encrypt(fixture.token, key, cipher, data);
const open = (cipher: Des3Cipher, data: Uint8Array): Buffer =>
  des3Decrypt(fixture.token, key, cipher, data);

test.each<[string, Des3Cipher, string, boolean]>([
  ['ECB', { type: CKM.DES3_ECB }, 'des-ede3', false],
  ['CBC', { type: CKM.DES3_CBC, iv }, 'des-ede3-cbc', false],
  ['CBC-PAD', { type: CKM.DES3_CBC_PAD, iv }, 'des-ede3-cbc', true],
])('%s matches OpenSSL', (_, cipher, name, isPadded) => {
  for (const length of [0, 8, 800]) {
    const data = randomBytes(length);
    const peer = createCipheriv(name, KEY, cipher.iv ?? null).setAutoPadding(isPadded);
    const sealed = seal(cipher, data);
    expect(sealed).toEqual(Buffer.concat([peer.update(data), peer.final()]));
    expect(open(cipher, sealed)).toEqual(data);
  }
  expect(() => open(cipher, randomBytes(9))).toThrow(refused('HsmDataInvalid'));
});

test('wrong padding, IVs and mechanisms are refused, and the token keeps working', () => {
  const cipher = { type: CKM.DES3_CBC_PAD, iv };
  const whole = seal({ type: CKM.DES3_CBC, iv }, Buffer.alloc(16));
  for (const wrong of [whole, Buffer.alloc(0)]) {
    expect(() => open(cipher, wrong)).toThrow(refused('HsmDataInvalid'));
  }
  expect(() => seal({ type: CKM.DES3_ECB }, randomBytes(7))).toThrow(refused('HsmDataInvalid'));
  for (const work of [seal, open]) {
    const long = { type: CKM.DES3_CBC, iv: randomBytes(16) };
    expect(() => work(long, whole)).toThrow(refused('HsmMechanismParamInvalid'));
    expect(() => work({ type: CKM.AES_CBC, iv }, whole)).toThrow(refused('HsmMechanismInvalid'));
  }
  expect(open(cipher, seal(cipher, whole))).toEqual(whole);
});
