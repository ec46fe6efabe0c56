import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  signEd25519Variant as sign,
  verifyEd25519Variant as verify,
} from '../../../../src/hsm/token/cryptography/ed25519-variants.js';
import { ed25519FromSeed } from '../../../../src/hsm/token/keys/key-import.js';

/** RFC 8032, section 7.3 */
const SEED = Buffer.from('833fe62409237b9d62ec77587520911e9a759cec1d19755b7da901b96dca3d42', 'hex');
const PUBLIC = Buffer.from(
  'ec172b93ad5e563bf4932c70e1245034c35467ef2efd4d64ebf819683467e2bf',
  'hex',
);
const SIGNATURE = Buffer.from(
  '98a70222f0b8121aa9d30f813d683f809e462b469c7ff87639499bb94e6dae41' +
    '31f85042463c2a355a2003d062adf5aaa10b8c61e636062aaad11c2a26083406',
  'hex',
);
const ABC = Buffer.from('abc');
const DIGEST = createHash('sha512').update(ABC).digest();
const PH = { signs: 'hash' } as const;
const OF_DIGEST = { signs: 'digest' } as const;
const given = { data: ABC, signature: SIGNATURE };

test('Ed25519ph matches RFC 8032, section 7.3, also for a digest', () => {
  expect(ed25519FromSeed(SEED).spki.subarray(-32).equals(PUBLIC)).toBe(true);
  expect(sign(SEED, ABC, PH).equals(SIGNATURE)).toBe(true);
  expect(sign(SEED, DIGEST, OF_DIGEST).equals(SIGNATURE)).toBe(true);
  expect(verify(PUBLIC, given, PH)).toBe(true);
  expect(verify(PUBLIC, { ...given, data: DIGEST }, OF_DIGEST)).toBe(true);
});

test('any change makes the signature invalid', () => {
  for (const at of [0, 31, 32, 63]) {
    const signature = Buffer.from(SIGNATURE);
    signature[at] = (signature[at] ?? 0) ^ 1;
    expect(verify(PUBLIC, { ...given, signature }, PH)).toBe(false);
  }
  expect(verify(PUBLIC, { ...given, data: Buffer.from('abd') }, PH)).toBe(false);
  const short = SIGNATURE.subarray(0, 63);
  expect(verify(PUBLIC, { ...given, signature: short }, PH)).toBe(false);
  const other = ed25519FromSeed(Buffer.alloc(32, 1)).spki.subarray(-32);
  expect(verify(other, given, PH)).toBe(false);
});

test('a digest must be 64 bytes long', () => {
  expect(() => sign(SEED, ABC, OF_DIGEST)).toThrow(/not a digest of 64 bytes/);
});

test.each([
  [
    'foo',
    '55a4cc2f70a54e04288c5f4cd1e45a7bb520b36292911876cada7323198dd87a' +
      '8b36950b95130022907a7fb7c4e9b2d5f6cca685a587b4b21f4b888e4e7edb0d',
  ],
  [
    'bar',
    'fc60d5872fc46b3aa69f8b5b4351d5808f92bcc044606db097abab6dbcb1aee3' +
      '216c48e8b3b66431b5b186d1d28f8ee15a5ca2df6668346291c2043d4eb3e90d',
  ],
])('Ed25519ctx with the context %s matches RFC 8032, section 7.2', (text, expected) => {
  const seed = Buffer.from(
    '0305334e381af78f141cb666f6199f57bc3495335a256a95bd2a55bf546663f6',
    'hex',
  );
  const data = Buffer.from('f726936d19c800494e3fdaff20b276a8', 'hex');
  const variant = { signs: 'data', context: Buffer.from(text) } as const;
  const signature = sign(seed, data, variant);
  expect(signature.toString('hex')).toBe(expected);
  const point = ed25519FromSeed(seed).spki.subarray(-32);
  expect(verify(point, { data, signature }, variant)).toBe(true);
  for (const signs of ['data', 'hash'] as const) {
    const other = { signs, context: Buffer.from('baz') };
    expect(verify(point, { data, signature }, other)).toBe(false);
  }
});
