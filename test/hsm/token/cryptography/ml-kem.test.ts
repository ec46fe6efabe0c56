import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { MlKemSet } from '../../../../src/core/cryptography/post-quantum.js';
import {
  decapsulate,
  encapsulate,
  mlKemExpandedKey,
  mlKemPublicKey,
} from '../../../../src/hsm/token/cryptography/ml-kem.js';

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
const expand = (set: MlKemSet) => ({ set, expanded: mlKemExpandedKey(set, seed) });
const random = seed.subarray(0, 32);

test.each(known)('%s encapsulates as OpenSSL does', (set, vector) => {
  const made = encapsulate(set, mlKemPublicKey(set, seed), random);
  expect(createHash('sha256').update(made.ciphertext).digest('hex')).toBe(vector.ciphertext);
  expect(Buffer.from(made.secret).toString('hex')).toBe(vector.secret);
  const opened = decapsulate(expand(set), made.ciphertext);
  expect(Buffer.from(opened).toString('hex')).toBe(vector.secret);
});

test('a changed ciphertext yields a different but deterministic secret', () => {
  const set = 'ML_KEM_512';
  const { ciphertext, secret } = encapsulate(set, mlKemPublicKey(set, seed), random);
  const changed = Buffer.from(ciphertext);
  changed[0] = (changed[0] ?? 0) ^ 1;
  const other = decapsulate(expand(set), changed);
  expect(other).toHaveLength(32);
  expect(other).not.toEqual(secret);
  expect(decapsulate(expand(set), changed)).toEqual(other);
});

test('a ciphertext of another length is refused', () => {
  const key = expand('ML_KEM_768');
  for (const length of [0, 768, 1_087, 1_089]) {
    expect(() => decapsulate(key, Buffer.alloc(length))).toThrow(/is not 1088 bytes long/);
  }
});
