import { hash, privateEncrypt, verify } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  HASHES,
  HASH_NAMES,
  digestInfo,
  hashNamed,
  hashOfKdf,
  hashOfMgf,
} from '../../../src/core/cryptography/hashes.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const { privateKey, publicKey } = rsaPair();

test.each(HASH_NAMES)('OpenSSL verifies a DigestInfo of %s', (name) => {
  const data = Buffer.from('data');
  const digest = hash(name, data, 'buffer');
  expect(digest).toHaveLength(HASHES[name].bytes);
  // privateEncrypt applies the same padding as a signature
  const signature = privateEncrypt(privateKey, digestInfo(name, digest));
  expect(verify(name, data, publicKey, signature)).toBe(true);
});

test('finds a hash by each of its PKCS #11 constants', () => {
  for (const name of HASH_NAMES) {
    const { digest, mgf, kdf } = HASHES[name];
    expect([hashNamed(digest), hashOfMgf(mgf), hashOfKdf(kdf)]).toEqual([name, name, name]);
  }
  expect([hashNamed(0), hashNamed(undefined), hashOfMgf(0), hashOfKdf(1)]).toEqual(
    Array.from({ length: 4 }),
  );
});
