import { createCipheriv, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CKA } from '../../../../src/core/pkcs11.js';
import { gcmDecrypt, gcmEncrypt } from '../../../../src/hsm/token/cryptography/cipher.js';
import { importKnownKey } from '../../../../src/hsm/token/keys/known-answer-key.js';
import { findObjects, readAttributes } from '../../../../src/hsm/token/objects.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';

describe('a known-answer key', () => {
  let fixture: TokenFixture;
  beforeAll(() => {
    fixture = TokenFixture.ready();
  });
  afterAll(() => fixture[Symbol.dispose]());

  test.each([16, 24, 32])('of %i bytes encrypts like AES', (length) => {
    const { token } = fixture;
    const value = randomBytes(length);
    const [iv, aad, text] = [randomBytes(12), randomBytes(20), randomBytes(33)];
    const key = importKnownKey(token, value);
    const cipher = createCipheriv(`aes-${length * 8}-gcm` as 'aes-256-gcm', value, iv).setAAD(aad);
    const expected = Buffer.concat([cipher.update(text), cipher.final(), cipher.getAuthTag()]);
    const sealed = gcmEncrypt(token, key, iv, aad, text);
    expect(sealed.equals(expected)).toBe(true);
    expect(gcmDecrypt(token, key, iv, aad, sealed).equals(text)).toBe(true);
    token.destroy(key);
  });

  test('is a private session object that can be destroyed', () => {
    const { token } = fixture;
    const key = importKnownKey(token, randomBytes(32));
    const read = readAttributes(token, key, [CKA.TOKEN, CKA.PRIVATE]);
    expect(read.map((value) => value[0])).toEqual([0, 1]);
    token.destroy(key);
    expect(findObjects(token, [])).toEqual([]);
    importKnownKey(token, randomBytes(32));
    fixture.restart();
    expect(findObjects(fixture.token, [])).toEqual([]);
  });

  test('of another length is refused', () => {
    expect(() => importKnownKey(fixture.token, randomBytes(15))).toThrow('16, 24 or 32 bytes');
  });
});
