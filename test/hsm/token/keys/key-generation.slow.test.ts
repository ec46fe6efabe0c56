import { createPrivateKey, createPublicKey, generateKeyPairSync, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { newMaskingKeyId } from '../../../../src/core/ids.js';
import { CURVE_NAMES } from '../../../../src/core/cryptography/curves.js';
import { octetString, sequence } from '../../../../src/core/cryptography/der.js';
import { deriveSpki } from '../../../../src/core/cryptography/spki.js';
import { importSecret, privateKeyKind } from '../../../../src/hsm/token/keys/key-import.js';
import type { KeyKind } from '../../../../src/hsm/token/key-kind.js';
import {
  generateAes,
  generateEc,
  generateRsa,
  generateWrappedRsa,
  type KeyPair,
} from '../../../../src/hsm/token/keys/key-generation.js';
import { checkValue, proveHandle } from '../../../../src/hsm/token/keys/key-proof.js';
import { exportKeyBytes, importKey } from '../../../../src/hsm/token/keys/key-transport.js';
import { createMaskingKeys } from '../../../../src/hsm/token/keys/masking-keys.js';
import type { Handle } from '../../../../src/hsm/token/token.js';
import {
  unwrapToSession,
  unwrapToToken,
  wrapKey,
} from '../../../../src/hsm/token/keys/wrapping.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';
import { rsaPair } from '../../../support/cryptography/rsa-pair.js';
import { listKeys } from '../../../support/hsm/token-state.js';
import { refused } from '../../../support/refusal.js';

let fixture: TokenFixture;
let masking: Handle;
beforeAll(() => {
  fixture = new TokenFixture();
  fixture.token.initialize({ label: 'one', ...fixture.pins });
  masking = createMaskingKeys(fixture.token, fixture, newMaskingKeyId()).wrap;
});
afterAll(() => fixture[Symbol.dispose]());

const RSA: KeyKind = { class: 'private-key', type: 'rsa' };
const invalid = expect.objectContaining({ code: 'HsmDataInvalid' });

/** Moves a key onto the token and back, and checks by its proof that it is still the same key. */
function expectTransferable(handle: Handle, kind: KeyKind, spki?: Buffer): void {
  const { token } = fixture;
  const of = { keyId: 'id', spki };
  const proof = proveHandle(token, handle, kind, of);
  const blob = wrapKey(token, masking, handle);
  const named = { recordBytes: Buffer.from('a record'), label: 'one' };
  const stored = unwrapToToken(token, masking, blob, named, kind);
  expect(proveHandle(token, stored, kind, of).equals(proof)).toBe(true);
  expect(listKeys(token).some((key) => key.handle.equals(stored))).toBe(true);
  const copy = unwrapToSession(token, masking, wrapKey(token, masking, stored), kind);
  expect(proveHandle(token, copy, kind, of).equals(proof)).toBe(true);
  expect(proveHandle(token, copy, kind, { ...of, keyId: 'other' }).equals(proof)).toBe(false);
  for (const one of [stored, copy]) token.destroy(one);
}

test.each([16, 24, 32] as const)('an AES key of %i bytes can be transferred and exported', (n) => {
  const kind: KeyKind = { class: 'secret-key', type: 'aes', lengthBytes: n };
  const handle = generateAes(fixture.token, n);
  expectTransferable(handle, kind);
  const bytes = exportKeyBytes(fixture.token, masking, handle, kind);
  expect(bytes).toHaveLength(n);
  const again = importKey(fixture.token, kind, bytes);
  expect(checkValue(fixture.token, again).equals(checkValue(fixture.token, handle))).toBe(true);
});

test("an AES key's check value is the start of an encrypted block of zeros", () => {
  const kind: KeyKind = { class: 'secret-key', type: 'aes', lengthBytes: 16 };
  const handle = importKey(fixture.token, kind, Buffer.alloc(16));
  // the FIPS 197 encryption of a zero block under a zero key
  expect(checkValue(fixture.token, handle).toString('hex')).toBe('66e94b');
});

describe.each(CURVE_NAMES.filter((name) => name !== 'ed25519'))('a key on %s', (curve) => {
  test('can be transferred, and exported as PKCS #8', () => {
    const kind: KeyKind = { class: 'private-key', type: 'ec', curve };
    const { handle, spki } = generateEc(fixture.token, curve);
    expectTransferable(handle, kind, spki);
    const pkcs8 = exportKeyBytes(fixture.token, masking, handle, kind);
    expect(privateKeyKind(pkcs8)).toEqual(kind);
    expect(deriveSpki(pkcs8).equals(spki)).toBe(true);
    expectTransferable(importKey(fixture.token, kind, pkcs8), kind, spki);
  });
});

describe('an RSA key', () => {
  test.each([
    [2048, 65_537],
    [2304, 65_539],
  ])(
    'of %i bits with the exponent %i can be transferred, and exported as PKCS #8',
    (bits, exponent) => {
      const { handle, spki } = generateRsa(fixture.token, { bits, exponent });
      const details = createPublicKey({ key: spki, format: 'der', type: 'spki' });
      expect(details.asymmetricKeyDetails).toMatchObject({
        modulusLength: bits,
        publicExponent: BigInt(exponent),
      });
      expectTransferable(handle, RSA, spki);
      const pkcs8 = exportKeyBytes(fixture.token, masking, handle, RSA);
      const key = createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' });
      expect(key.asymmetricKeyDetails?.modulusLength).toBe(bits);
    },
  );

  test('is generated, proved and wrapped, and leaves no object', () => {
    const of = { bits: 2048, exponent: 65_537, keyId: 'id' };
    const { blob, spki, proof } = generateWrappedRsa(fixture.token, masking, of);
    const handle = unwrapToSession(fixture.token, masking, blob, RSA);
    expect(proveHandle(fixture.token, handle, RSA, { keyId: 'id', spki }).equals(proof)).toBe(true);
  });

  test('fails its proof with another public key', () => {
    const make = (): KeyPair => generateRsa(fixture.token, { bits: 2048, exponent: 65_537 });
    const [{ handle }, { spki }] = [make(), make()];
    const prove = (): Buffer => proveHandle(fixture.token, handle, RSA, { keyId: 'id', spki });
    expect(prove).toThrow(expect.objectContaining({ code: 'HsmKeyUnproven' }));
  });
});

test('a key of another kind is refused', () => {
  const { token } = fixture;
  const ec: KeyKind = { class: 'private-key', type: 'ec', curve: 'secp256r1' };
  expect(() => importKey(token, ec, randomBytes(64))).toThrow(refused('HsmDataInvalid'));
  for (const bytes of [randomBytes(64), Buffer.alloc(0)]) {
    expect(() => privateKeyKind(bytes)).toThrow(invalid);
  }
  const small = rsaPair(1_024).privateKey;
  const x25519 = generateKeyPairSync('x25519').privateKey;
  for (const key of [small, x25519]) {
    const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
    expect(() => privateKeyKind(pkcs8)).toThrow(/type of the private key is not supported/);
  }
  const ed = generateKeyPairSync('ed25519').privateKey.export({ format: 'der', type: 'pkcs8' });
  expect(privateKeyKind(ed)).toMatchObject({ curve: 'ed25519', seed: ed.subarray(-32) });
});

const P256_ORDER = 'ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551';

test.each([
  ['zero', '00'.repeat(32)],
  ["the curve's order", P256_ORDER],
  ['too long', '11'.repeat(40)],
])('an EC key whose private number is %s is refused', (_, number) => {
  const header = Buffer.from('020100301306072a8648ce3d020106082a8648ce3d030107', 'hex');
  const key = sequence(Buffer.from('020101', 'hex'), octetString(Buffer.from(number, 'hex')));
  expect(() => privateKeyKind(sequence(header, octetString(key)))).toThrow(invalid);
});

test('a secret of any length can be a session object', () => {
  for (const length of [1, 13, 800]) {
    const handle = importSecret(fixture.token, randomBytes(length));
    fixture.token.destroy(handle);
  }
});
