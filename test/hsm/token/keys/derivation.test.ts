import { ECDH, createECDH, createHash, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { octetString } from '../../../../src/core/cryptography/der.js';
import { extractPublicKeyBits } from '../../../../src/core/cryptography/spki.js';
import type { EcCurve } from '../../../../src/core/cryptography/curves.js';
import { deriveEcdh, type EcdhParameters } from '../../../../src/hsm/token/keys/derivation.js';
import { importKey } from '../../../../src/hsm/token/keys/key-transport.js';
import type { Handle } from '../../../../src/hsm/token/token.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';
import { refused } from '../../../support/refusal.js';

let fixture: TokenFixture;
beforeAll(() => {
  fixture = TokenFixture.ready();
});
afterAll(() => fixture[Symbol.dispose]());

const CKD_NULL = 1;
const KDFS = [
  [2, 'sha1'],
  [5, 'sha224'],
  [6, 'sha256'],
  [7, 'sha384'],
  [8, 'sha512'],
] as const;

/** The ANSI X9.63 KDF, as specified in SEC 1, 3.6.1. */
function kdf(by: string, secret: Buffer, bytes: number, info = Buffer.alloc(0)): Buffer {
  let made = Buffer.alloc(0);
  for (let counter = 1; made.length < bytes; counter += 1) {
    const count = Buffer.from([0, 0, counter >> 8, counter & 255]);
    const block = createHash(by)
      .update(Buffer.concat([secret, count, info]))
      .digest();
    made = Buffer.concat([made, block]);
  }
  return made.subarray(0, bytes);
}

interface Base {
  readonly handle: Handle;
  readonly curve: EcCurve;
  /** the shared secret that node:crypto computes */
  secret(point: Buffer): Buffer;
}
function newBase(curve: EcCurve, name: string): Base {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: name });
  const peer = createECDH(name);
  peer.setPrivateKey(extractScalar(privateKey));
  const pkcs8 = privateKey.export({ format: 'der', type: 'pkcs8' });
  const handle = importKey(fixture.token, { class: 'private-key', type: 'ec', curve }, pkcs8);
  return { handle, curve, secret: (point) => peer.computeSecret(point) };
}
/**
 * Extracts the scalar from an ECPrivateKey (RFC 5915), where it follows the header and the version.
 */
function extractScalar(key: KeyObject): Buffer {
  const der = key.export({ format: 'der', type: 'sec1' });
  const at = (der[1] ?? 0) < 0x80 ? 5 : 6;
  return der.subarray(at + 2, at + 2 + (der[at + 1] ?? 0));
}
const agreed = (
  base: Base,
  publicData: Uint8Array,
  more: Partial<Omit<EcdhParameters, 'publicData' | 'curve'>> = {},
): Buffer =>
  deriveEcdh(fixture.token, base.handle, { curve: base.curve, kdf: CKD_NULL, publicData, ...more });

describe.each<[EcCurve, string, number]>([
  ['secp224r1', 'secp224r1', 28],
  ['secp256r1', 'prime256v1', 32],
  ['secp384r1', 'secp384r1', 48],
  ['secp256k1', 'secp256k1', 32],
  ['secp521r1', 'secp521r1', 66],
])('ECDH on %s', (curve, name, bytes) => {
  let base: Base;
  const other = createECDH(name);
  const point = other.generateKeys();
  beforeAll(() => {
    base = newBase(curve, name);
  });

  test('matches node:crypto, for all encodings of the point', () => {
    const expected = base.secret(point);
    expect(expected).toHaveLength(bytes);
    const compressed = other.getPublicKey(null, 'compressed');
    const hybrid = other.getPublicKey(null, 'hybrid');
    for (const encoded of [
      point,
      octetString(point),
      compressed,
      octetString(compressed),
      hybrid,
    ]) {
      expect(agreed(base, encoded)).toEqual(expected);
    }
  });

  test('is truncated at the leading end to the requested length', () => {
    const expected = base.secret(point);
    for (const length of [1, 16, 24, bytes - 1, bytes]) {
      expect(agreed(base, point, { length })).toEqual(expected.subarray(bytes - length));
    }
    expect(() => agreed(base, point, { length: bytes + 1 })).toThrow(
      refused('HsmMechanismParamInvalid'),
    );
  });

  test.each(KDFS)('is derived with a KDF (%i: %s)', (number, by) => {
    const expected = base.secret(point);
    const sharedData = Buffer.from('shared');
    for (const length of [1, 16, 32, 64, 65, 800]) {
      const more = { kdf: number, length };
      expect(agreed(base, point, more)).toEqual(kdf(by, expected, length));
      const informed = agreed(base, point, { ...more, sharedData });
      expect(informed).toEqual(kdf(by, expected, length, sharedData));
    }
    expect(agreed(base, point, { kdf: number })).toEqual(kdf(by, expected, bytes));
    // CKD_CLOUDHSM_X963_
    expect(agreed(base, point, { kdf: 0x8000_0000 + number })).toEqual(kdf(by, expected, bytes));
  });

  test.each([
    [0xe, 'sha1'],
    [0x10, 'sha256'],
    [0x12, 'sha512'],
  ])('is derived with a KDF of NIST SP 800-56C (%i: %s)', (number, by) => {
    const info = Buffer.from('other info');
    const expected = createHash(by)
      .update(Buffer.concat([Buffer.of(0, 0, 0, 1), base.secret(point), info]))
      .digest();
    const more = { kdf: number, length: 20, sharedData: info };
    expect(agreed(base, point, more)).toEqual(expected.subarray(0, 20));
  });

  test('refuses a point that is not on the curve', () => {
    const off = Buffer.from(point);
    off[off.length - 1] = (off.at(-1) ?? 0) ^ 1;
    const elsewhere = createECDH(name === 'prime256v1' ? 'secp256k1' : 'prime256v1').generateKeys();
    const wrong = [
      off,
      elsewhere,
      octetString(off),
      point.subarray(1),
      point.subarray(0, -1),
      Buffer.concat([point, Buffer.of(0)]),
      Buffer.concat([Buffer.of(4, bytes), point]),
      Buffer.of(0),
      Buffer.of(4),
      Buffer.of(4, 0x81),
      Buffer.of(4, 1, 0),
      Buffer.alloc(point.length),
      Buffer.alloc(1_024, 4),
    ];
    for (const each of wrong) {
      expect(() => agreed(base, each)).toThrow(refused('HsmMechanismParamInvalid'));
    }
    for (const number of [0, 3, 4, 9, 0xffff_ffff]) {
      expect(() => agreed(base, point, { kdf: number })).toThrow(
        refused('HsmMechanismParamInvalid'),
      );
    }
    // the failure leaves no pending error that Node would mistake for its own
    expect(generateKeyPairSync('ec', { namedCurve: name }).publicKey.type).toBe('public');
    expect(agreed(base, point)).toEqual(base.secret(point));
  });
});

test('a secret that begins with zeros keeps them', () => {
  const base = newBase('secp256r1', 'prime256v1');
  let found = 0;
  for (let i = 0; i < 20_000 && found < 2; i += 1) {
    const point = createECDH('prime256v1').generateKeys();
    const expected = base.secret(point);
    if (expected[0] !== 0) continue;
    found += 1;
    expect(agreed(base, point)).toEqual(expected);
    expect(agreed(base, point, { length: 31 })).toEqual(expected.subarray(1));
  }
  expect(found).toBe(2);
});

test('accepts the point of a SubjectPublicKeyInfo', () => {
  const base = newBase('secp384r1', 'secp384r1');
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-384' });
  const point = extractPublicKeyBits(publicKey.export({ format: 'der', type: 'spki' }));
  expect(ECDH.convertKey(point, 'secp384r1')).toEqual(point);
  expect(agreed(base, point)).toEqual(base.secret(point));
});
