import { createPublicKey } from 'node:crypto';
import { expect, test } from 'vitest';
import { readPublicPem } from '../../../src/cluster/users/user-factors.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const { publicKey, privateKey } = rsaPair();
const refused = expect.objectContaining({ code: 'HsmFactorRefused' }) as unknown;

test('a public key can be in either PEM format', () => {
  const der = publicKey.export({ format: 'der', type: 'spki' });
  for (const type of ['spki', 'pkcs1'] as const) {
    const pem = publicKey.export({ format: 'pem', type });
    expect(Buffer.from(readPublicPem(`\n${pem}`)).equals(der)).toBe(true);
  }
});

test('a private key is refused without being parsed', () => {
  const pem = privateKey.export({ format: 'pem', type: 'pkcs8' });
  expect(createPublicKey(pem).type).toBe('public');
  for (const wrong of [pem, '', 'x', '-----BEGIN PUBLIC KEY-----\nx\n-----END PUBLIC KEY-----']) {
    expect(() => readPublicPem(wrong)).toThrow(refused);
  }
});
