import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { findPreHash } from '../../../src/core/cryptography/pre-hashes.js';
import { CKM } from '../../../src/core/pkcs11.js';
import {
  PARAMETER_SETS,
  getCkp,
  keysOfPkcs8,
  findSet,
  muHash,
  seedBytes,
  seedOfPkcs8,
  seedPkcs8,
  setOfSpki,
  signatureBytes,
  typeOfSet,
  type MlDsaSet,
  type ParameterSet,
} from '../../../src/core/cryptography/post-quantum.js';
import { mlDsaExpandedKey, signMlDsa } from '../../../src/hsm/token/cryptography/ml-dsa.js';
import {
  pkcs8FromSecret,
  spkiFromSecret,
} from '../../../src/hsm/token/keys/post-quantum-secret.js';
import { derivePublicKey } from '../../support/hsm/post-quantum-peer.js';

interface MlDsaVector {
  readonly pkcs8: string;
  readonly spki: string;
  readonly withContext: string;
  readonly hashed: string;
  readonly expanded: string;
}

/** Keys and signatures produced by OpenSSL 4. */
const { message, mlDsa, mlKem } = JSON.parse(
  readFileSync('test/vectors/post-quantum.json', 'utf8'),
) as {
  message: string;
  mlDsa: Record<MlDsaSet, MlDsaVector>;
  mlKem: Record<string, { pkcs8: string; spki: string }>;
};
const known = Object.entries({ ...mlDsa, ...mlKem }) as [
  ParameterSet,
  { pkcs8: string; spki: string },
][];

test('there is a vector for each parameter set', () => {
  expect(known.map(([set]) => set)).toEqual(PARAMETER_SETS);
});

test.each(known)('%s is encoded as OpenSSL encodes it', (set, { pkcs8, spki }) => {
  const seed = Buffer.from(Array.from({ length: seedBytes(set) }, (_, at) => at));
  expect(seedPkcs8(set, seed).toString('hex')).toBe(pkcs8);
  const encoded = spkiFromSecret(set, seed);
  expect(createHash('sha256').update(encoded).digest('hex')).toBe(spki);
  expect(setOfSpki(encoded)).toBe(set);
  expect(seedOfPkcs8(Buffer.from(pkcs8, 'hex'))).toEqual({ set, seed });
  expect(set.toLowerCase().replaceAll('_', '-').startsWith(typeOfSet(set))).toBe(true);
});

test('other keys and truncated keys have no parameter set', () => {
  const seed = Buffer.alloc(32);
  const [spki, pkcs8] = [spkiFromSecret('ML_DSA_44', seed), seedPkcs8('ML_DSA_44', seed)];
  for (const bytes of [spki.subarray(1), spki.subarray(0, -1), pkcs8, Buffer.alloc(0)]) {
    expect(setOfSpki(bytes)).toBeUndefined();
  }
  for (const bytes of [pkcs8.subarray(0, -1), Buffer.concat([pkcs8, seed]), spki]) {
    expect(seedOfPkcs8(bytes)).toBeUndefined();
  }
});

const ML_DSA_SETS = Object.keys(mlDsa) as MlDsaSet[];
const seed = Buffer.from(Array.from({ length: 32 }, (_, at) => at));
const sha256 = (data: Uint8Array): string => createHash('sha256').update(data).digest('hex');

test.each(ML_DSA_SETS)(
  '%s computes the same μ as OpenSSL, with a context and with a hash',
  (set) => {
    const publicKey = derivePublicKey(set, seed);
    const expanded = mlDsaExpandedKey(set, seed);
    const context = Buffer.from('orders');
    const pure = muHash(publicKey, { context }).update(message).digest();
    const digest = createHash('sha384').update(message).digest();
    const hashed = muHash(publicKey, { context, hash: findPreHash(CKM.SHA384) })
      .update(digest)
      .digest();
    const signed = [pure, hashed].map((data) =>
      signMlDsa({ set, expanded }, { data, digested: true }, Buffer.alloc(32)),
    );
    expect(signed.map(sha256)).toEqual([mlDsa[set].withContext, mlDsa[set].hashed]);
    expect(signed.map(({ length }) => length)).toEqual([signatureBytes(set), signatureBytes(set)]);
  },
);

test.each(ML_DSA_SETS)('%s is written with its expanded key as OpenSSL writes it', (set) => {
  const pkcs8 = pkcs8FromSecret(set, seed);
  expect(sha256(pkcs8)).toBe(mlDsa[set].expanded);
  const expanded = mlDsaExpandedKey(set, seed);
  expect(keysOfPkcs8(pkcs8)).toEqual({ set, seed, expanded });
  for (const other of [pkcs8.subarray(1), pkcs8.subarray(0, -1), seed, Buffer.alloc(0)]) {
    expect(keysOfPkcs8(other)).toBeUndefined();
  }
});

test('only the CKP_ numbers of ML-DSA map to a parameter set', () => {
  expect(ML_DSA_SETS.map((set) => findSet('ml-dsa', getCkp(set)))).toEqual(ML_DSA_SETS);
  expect([0, 4].map((ckp) => findSet('ml-dsa', ckp))).toEqual([undefined, undefined]);
});
