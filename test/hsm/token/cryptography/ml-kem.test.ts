import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { MlKemSet } from '../../../../src/core/cryptography/post-quantum.js';
import { decapsulate, encapsulate } from '../../../../src/hsm/token/cryptography/ml-kem.js';
import {
  expandSecret,
  importSecret,
  spkiFromSecret,
} from '../../../../src/hsm/token/keys/post-quantum-secret.js';
import { derivePublicKey, PEERS } from '../../../support/hsm/post-quantum-peer.js';

interface Vector {
  readonly ciphertext: string;
  readonly secret: string;
}
/** Encapsulations created by OpenSSL 4 with known random bytes. */
const { mlKem } = JSON.parse(readFileSync('test/vectors/post-quantum.json', 'utf8')) as {
  mlKem: Record<string, Vector>;
};
const known = Object.entries(mlKem) as [MlKemSet, Vector][];
const seed = Buffer.from(Array.from({ length: 64 }, (_, at) => at));
const load = (set: MlKemSet, secret = seed) => ({ set, privateKey: importSecret(set, secret) });
const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

test.each(known)("%s opens a known ciphertext, with a key's seed or without", (set, vector) => {
  const { cipherText } = PEERS[set].encapsulate(derivePublicKey(set, seed), seed.subarray(0, 32));
  expect(createHash('sha256').update(cipherText).digest('hex')).toBe(vector.ciphertext);
  for (const secret of [seed, expandSecret(set, seed)]) {
    expect(toHex(decapsulate(load(set, secret), cipherText))).toBe(vector.secret);
  }
});

test.each(known)('%s agrees with another implementation, also on a changed ciphertext', (set) => {
  const open = (data: Uint8Array) => toHex(PEERS[set].decapsulate(data, expandSecret(set, seed)));
  const { ciphertext, secret } = encapsulate(spkiFromSecret(set, seed));
  expect(open(ciphertext)).toBe(toHex(secret));
  expect(encapsulate(spkiFromSecret(set, seed)).secret).not.toEqual(secret);
  ciphertext[0] ^= 1;
  expect(toHex(decapsulate(load(set), ciphertext))).toBe(open(ciphertext));
  expect(open(ciphertext)).not.toBe(toHex(secret));
});

test('a ciphertext of another length is refused', () => {
  const key = load('ML_KEM_768');
  for (const length of [0, 768, 1_087, 1_089]) {
    expect(() => decapsulate(key, Buffer.alloc(length))).toThrow(/is not 1088 bytes long/);
  }
});
