import { createHmac, hkdfSync, randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { HASHES, HASH_NAMES, type HashName } from '../../../../src/core/cryptography/hashes.js';
import { counterKdf, hkdf, type Prf } from '../../../../src/hsm/token/cryptography/kdf.js';

const hex = (text: string): Buffer => Buffer.from(text, 'hex');
const NOTHING = Buffer.alloc(0);
const hmac =
  (hash: HashName, key: string): Prf =>
  (data) =>
    createHmac(hash, hex(key)).update(data).digest();
const refused = expect.objectContaining({ code: 'HsmMechanismParamInvalid' }) as unknown;

describe('the KDF in counter mode', () => {
  test.each([
    [
      'SHA-256, one block',
      hmac('sha256', 'dd1d91b7d90b2bd3138533ce92b272fbf8a369316aefe242e659cc0ae238afe0'),
      32,
      '01322b96b30acd197979444e468e1c5c6859bf1b1cf951b7e725303e237e46b8' +
        '64a145fab25e517b08f8683d0315bb2911d80a0e8aba17f3b413faac',
      '10621342bfb0fd40046c0e29f2cfdbf0',
    ],
    [
      'SHA-256, two blocks',
      hmac('sha256', 'c4bedbddb66493e7c7259a3bbbc25f8c7e0ca7fe284d92d431d9cd99a0d214ac'),
      32,
      '1c69c54766791e315c2cc5c47ecd3ffab87d0d273dd920e70955814c220eacac' +
        'e6a5946542da3dfe24ff626b4897898cafb7db83bdff3c14fa46fd4b',
      '1da47638d6c9c4d04d74d4640bbd42ab814d9e8cc22f4326695239f96b0693f12d0dd1152cf44430',
    ],
    [
      'SHA-1, a short counter',
      hmac('sha1', '8723b723aa398f94af2b61c06cd99de01ef6497b'),
      8,
      '8aece231d69ab033c9efe824c398da94777b260887c609a34c0206e4abcce0f5' +
        '709356a7dbb92b8b0d387ccb4945d3b8a5490972205e72531f961b3d',
      '7596a2c6e19c8f5f52e1e7c6380fa5e5',
    ],
  ])("matches NIST's vectors (CAVS 14.4): HMAC with %s", (_, prf, bits, fixed, made) => {
    const input = { before: NOTHING, after: hex(fixed), bits, littleEndian: false };
    expect(counterKdf(prf, input, made.length / 2).toString('hex')).toBe(made);
  });

  test('supports a counter at any position, in either byte order', () => {
    const seen: string[] = [];
    const prf: Prf = (data) => {
      seen.push(Buffer.from(data).toString('hex'));
      return Buffer.alloc(16, seen.length);
    };
    const input = { before: hex('aa'), after: hex('bb'), bits: 24, littleEndian: true };
    expect(counterKdf(prf, input, 17).toString('hex')).toBe(`${'01'.repeat(16)}02`);
    expect(seen).toEqual(['aa010000bb', 'aa020000bb']);
    const short = { ...input, bits: 8 };
    expect(() => counterKdf(() => Buffer.alloc(1), short, 256)).toThrow(refused);
  });
});

describe('HKDF', () => {
  /** RFC 5869, A.1 */
  const key = Buffer.alloc(22, 0x0b);
  const salt = hex('000102030405060708090a0b0c');
  const info = hex('f0f1f2f3f4f5f6f7f8f9');
  const extracted = '077709362c2e32df0ddc3f0dc47bba6390b6c73bb50f9c3122ec844ad7c2b3e5';
  const made =
    '3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865';

  test('matches RFC 5869, also in two steps', () => {
    const given = { hash: 'sha256', salt, info } as const;
    expect(hkdf(key, { ...given, steps: 'both' }, 42).toString('hex')).toBe(made);
    const first = hkdf(key, { ...given, steps: 'extract' });
    expect(first.toString('hex')).toBe(extracted);
    expect(hkdf(first, { ...given, steps: 'expand' }, 42).toString('hex')).toBe(made);
  });

  test.each(HASH_NAMES)('matches node:crypto with %s, up to its longest output', (hash) => {
    const secret = randomBytes(33);
    const most = 255 * HASHES[hash].bytes;
    for (const length of [1, 64, 800, most]) {
      const expected = Buffer.from(hkdfSync(hash, secret, NOTHING, info, length));
      expect(hkdf(secret, { hash, steps: 'both', info }, length).equals(expected)).toBe(true);
    }
    expect(() => hkdf(secret, { hash, steps: 'both' }, most + 1)).toThrow(refused);
    expect(() => hkdf(secret, { hash, steps: 'extract' }, 19)).toThrow(refused);
  });
});
