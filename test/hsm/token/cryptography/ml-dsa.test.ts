import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { MlDsaSet } from '../../../../src/core/cryptography/post-quantum.js';
import {
  mlDsaExpandedKey,
  signMlDsa,
  verifyMlDsa,
} from '../../../../src/hsm/token/cryptography/ml-dsa.js';
import { derivePublicKey } from '../../../support/hsm/post-quantum-peer.js';

/** Deterministic signatures created by OpenSSL 4. */
const { message, mlDsa } = JSON.parse(readFileSync('test/vectors/post-quantum.json', 'utf8')) as {
  message: string;
  mlDsa: Record<string, { signature: string }>;
};
const known = Object.entries(mlDsa) as [MlDsaSet, { signature: string }][];
const seed = Buffer.from(Array.from({ length: 32 }, (_, at) => at));
const raw = { data: Buffer.from(message), digested: false };
const ZEROS = Buffer.alloc(32);

const shake256 = (data: Uint8Array): Buffer =>
  createHash('shake256', { outputLength: 64 }).update(data).digest();

const getKey = (set: MlDsaSet) => ({ set, expanded: mlDsaExpandedKey(set, seed) });

test.each(known)(
  "%s matches OpenSSL's signature, given the message or its μ",
  (set, { signature }) => {
    const publicKey = derivePublicKey(set, seed);
    const made = signMlDsa(getKey(set), raw, ZEROS);
    expect(createHash('sha256').update(made).digest('hex')).toBe(signature);
    // FIPS 204, algorithms 2 and 7: μ = H(H(pk) || 0 || 0 || M)
    const mu = shake256(Buffer.concat([shake256(publicKey), Buffer.of(0, 0), raw.data]));
    const digest = { data: mu, digested: true };
    expect(signMlDsa(getKey(set), digest, ZEROS)).toEqual(made);
    expect(verifyMlDsa({ set, publicKey }, { ...digest, signature: made })).toBe(true);
    expect(verifyMlDsa({ set, publicKey }, { ...raw, signature: made })).toBe(true);
  },
);

test('random bytes change the signature, not its validity', () => {
  const set = 'ML_DSA_44';
  const signature = signMlDsa(getKey(set), raw, Buffer.alloc(32, 1));
  expect(signature).not.toEqual(signMlDsa(getKey(set), raw, ZEROS));
  expect(verifyMlDsa({ set, publicKey: derivePublicKey(set, seed) }, { ...raw, signature })).toBe(
    true,
  );
});

test('a changed signature, message or key fails verification without throwing', () => {
  const set = 'ML_DSA_65';
  const publicKey = derivePublicKey(set, seed);
  const good = signMlDsa(getKey(set), raw, ZEROS);
  const changed = [0, 48, good.length - 1].map((at) => {
    const copy = Buffer.from(good);
    copy[at] = (copy[at] ?? 0) ^ 1;
    return copy;
  });
  const others = [good.subarray(1), Buffer.alloc(good.length), Buffer.alloc(good.length, 0xff)];
  for (const signature of [...changed, ...others, Buffer.of(1)]) {
    expect(verifyMlDsa({ set, publicKey }, { ...raw, signature })).toBe(false);
  }
  const signature = good;
  const other = { data: Buffer.from('other'), digested: false };
  expect(verifyMlDsa({ set, publicKey }, { ...other, signature })).toBe(false);
  const foreign = derivePublicKey(set, ZEROS);
  expect(verifyMlDsa({ set, publicKey: foreign }, { ...raw, signature })).toBe(false);
});

test('a μ must have 64 bytes', () => {
  const digest = { data: Buffer.alloc(63), digested: true };
  expect(() => signMlDsa(getKey('ML_DSA_44'), digest, ZEROS)).toThrow(/not a μ of 64 bytes/);
});
