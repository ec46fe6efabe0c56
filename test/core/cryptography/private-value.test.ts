import { createECDH, generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { extractPublicKeyBits } from '../../../src/core/cryptography/spki.js';
import { CKA } from '../../../src/core/pkcs11.js';
import { splitSecretAttributes } from '../../../src/pkcs11/server/key-material.js';

test.each(['secp224r1', 'secp521r1'])('CKA_VALUE on %s matches the public key', (namedCurve) => {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve });
  const pkcs8 = privateKey.export({ format: 'der', type: 'pkcs8' });
  const ecdh = createECDH(namedCurve);
  ecdh.setPrivateKey(splitSecretAttributes('ec', pkcs8).get(CKA.VALUE) ?? Buffer.of());
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  expect(ecdh.getPublicKey()).toEqual(extractPublicKeyBits(spki));
});

test('the value of an Ed25519 key is its seed', () => {
  const { privateKey } = generateKeyPairSync('ed25519');
  const pkcs8 = privateKey.export({ format: 'der', type: 'pkcs8' });
  expect(splitSecretAttributes('ec', pkcs8).get(CKA.VALUE).toString('base64url')).toBe(
    privateKey.export({ format: 'jwk' }).d,
  );
});
