import { createHash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { HASH_NAMES, HASHES, type HashName } from '../../../../src/core/cryptography/hashes.js';
import { ed25519FromSeed, importSeed } from '../../../../src/hsm/token/keys/key-import.js';
import {
  generateEc,
  generateRsa,
  type KeyPair,
} from '../../../../src/hsm/token/keys/key-generation.js';
import { OpenSsl, ecdsaDer } from '../../../support/programs/openssl.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';
import { sign, verify } from '../../../../src/hsm/token/cryptography/signature.js';
import {
  checkKey,
  isTokenMechanism,
  namedInput,
} from '../../../../src/hsm/operations/cryptography/sign-mechanism.js';
import type { KeyObject } from '../../../../src/hsm/authority/records.js';
import { readPublic } from '../../../../src/hsm/operations/objects/object-content.js';
import { objectRecord } from '../../../support/hsm/object-record.js';
import type { HsmFields } from '../../../../src/protocol/hsm/frames.js';
import { SIGN_MECHANISMS } from '../../../../src/protocol/hsm/mechanisms.js';

const DATA = Buffer.from('what is signed');
const CURVES = ['secp224r1', 'secp256r1', 'secp384r1', 'secp256k1', 'secp521r1'] as const;
const openssl = new OpenSsl();
let fixture: TokenFixture;
let rsa: KeyPair;
let data = '';
beforeAll(() => {
  fixture = TokenFixture.ready();
  rsa = generateRsa(fixture.token, { bits: 2048, exponent: 65_537 });
  data = openssl.file(DATA);
});
afterAll(() => {
  fixture[Symbol.dispose]();
  openssl[Symbol.dispose]();
});

type Any = HsmFields<'sign'>['mechanism'];
type Named = Parameters<typeof namedInput>[1];
interface Given {
  readonly data: Uint8Array;
  readonly digested: boolean;
}

/** Builds the key object as it appears in a key record. */
const toKeyObject = (spki: Uint8Array): KeyObject =>
  objectRecord('private-key', {}, { ...readPublic(spki), public: spki }).object as KeyObject;
const signNamed = ({ handle, spki }: KeyPair, mechanism: Named, given: Given): Buffer =>
  sign(fixture.token, handle, namedInput(toKeyObject(spki), mechanism, given));
const verifyNamed = (
  spki: Uint8Array,
  mechanism: Named,
  given: Given & { readonly signature: Uint8Array },
): boolean =>
  verify(fixture.token, spki, namedInput(toKeyObject(spki), mechanism, given), given.signature);

const made = (pair: KeyPair, mechanism: Named, data: Uint8Array = DATA): Buffer =>
  signNamed(pair, mechanism, { data, digested: data !== DATA });

function computeDigest(hash: HashName): Buffer {
  return createHash(hash).update(DATA).digest();
}

/** Whether OpenSSL accepts the signature. */
function isValidForOpenSsl(spki: Uint8Array, signature: Uint8Array, ...how: string[]): boolean {
  const [key, file] = [openssl.file(spki), openssl.file(signature)];
  return openssl.succeeds(
    'dgst',
    ...how,
    '-keyform',
    'DER',
    '-verify',
    key,
    '-signature',
    file,
    data,
  );
}

/**
 * Whether the token accepts the signature. Also checks that it refuses a modified signature and
 * modified data.
 */
function isVerified(spki: Uint8Array, mechanism: Named, signature: Uint8Array): boolean {
  const changed = Buffer.from(signature);
  changed[5] = (changed[5] ?? 0) ^ 1;
  const given = { data: DATA, digested: false };
  expect(verifyNamed(spki, mechanism, { ...given, signature: changed })).toBe(false);
  const other = { ...given, signature, data: Buffer.from('something else') };
  expect(verifyNamed(spki, mechanism, other)).toBe(false);
  return verifyNamed(spki, mechanism, { ...given, signature });
}

describe.each(HASH_NAMES)('RSA with %s', (hash) => {
  test('signs a message or a DigestInfo with PKCS #1 v1.5', () => {
    const mechanism = { name: 'rsa-pkcs', hash } as const;
    const signature = made(rsa, mechanism);
    expect(isValidForOpenSsl(rsa.spki, signature, `-${hash}`)).toBe(true);
    expect(isVerified(rsa.spki, mechanism, signature)).toBe(true);
    const info = Buffer.concat([HASHES[hash].prefix, computeDigest(hash)]);
    expect(made(rsa, mechanism, info).equals(signature)).toBe(true);
    expect(() => made(rsa, mechanism, computeDigest(hash))).toThrow(/not a DigestInfo/);
  });

  test('signs a message or a digest with PSS', () => {
    const saltLength = HASHES[hash].bytes;
    const mechanism = { name: 'rsa-pkcs-pss', hash, mgf: hash, saltLength } as const;
    const pss = ['-sigopt', 'rsa_padding_mode:pss', '-sigopt', `rsa_pss_saltlen:${saltLength}`];
    const mgf = ['-sigopt', `rsa_mgf1_md:${hash}`];
    for (const signature of [made(rsa, mechanism), made(rsa, mechanism, computeDigest(hash))]) {
      expect(isValidForOpenSsl(rsa.spki, signature, `-${hash}`, ...pss, ...mgf)).toBe(true);
      expect(isVerified(rsa.spki, mechanism, signature)).toBe(true);
    }
  });
});

describe.each(CURVES)('ECDSA on %s', (curve) => {
  test.each(HASH_NAMES)('signs a message or a digest with %s', (hash) => {
    const pair = generateEc(fixture.token, curve);
    const mechanism = { name: 'ecdsa', hash } as const;
    for (const signature of [made(pair, mechanism), made(pair, mechanism, computeDigest(hash))]) {
      expect(isValidForOpenSsl(pair.spki, ecdsaDer(signature), `-${hash}`)).toBe(true);
      expect(isVerified(pair.spki, mechanism, signature)).toBe(true);
    }
    expect(() => made(pair, mechanism, Buffer.from('short'))).toThrow(/not a digest/);
  });
});

test('Ed25519 signs with a seed (RFC 8032)', () => {
  // RFC 8032, 7.1, TEST 3
  const seed = Buffer.from(
    'c5aa8df43f9f837bedb7442f31dcb7b166d38535076f094b85ce3a2e0b4458f7',
    'hex',
  );
  const { spki } = ed25519FromSeed(seed);
  const publicKey = 'fc51cd8e6218a1a38da47ed00230f0580816ed13ba3303ac5deb911548908025';
  expect(spki.subarray(-32).toString('hex')).toBe(publicKey);
  const pair = { handle: importSeed(fixture.token, seed), spki };
  const message = Buffer.from('af82', 'hex');
  const mechanism = { name: 'ed25519' } as const;
  const signature = signNamed(pair, mechanism, { data: message, digested: false });
  expect(signature.toString('hex')).toBe(
    '6291d657deec24024827e69c3abe01a30ce548a284743a445e3680d7db5ac3ac' +
      '18ff9b538d16f290ae67f760984dc6594a7c15e9716ed28dc027beceea1ec40a',
  );
  const own = made(pair, mechanism);
  expect(isVerified(spki, mechanism, own)).toBe(true);
});

test('the token computes all signatures except Ed25519ph and ML-DSA', () => {
  const others = SIGN_MECHANISMS.filter((name) => !isTokenMechanism({ name }));
  expect(others).toEqual(['ed25519ph', 'ml-dsa']);
});

test('a key that does not support a mechanism is refused', () => {
  const check = (name: Any['name'], spki?: Uint8Array) => (): void =>
    checkKey({ name }, spki && toKeyObject(spki));
  const { spki } = generateEc(fixture.token, 'secp256r1');
  expect(check('rsa-pkcs', rsa.spki)).not.toThrow();
  expect(check('ecdsa', spki)).not.toThrow();
  expect(check('rsa-pkcs-pss', spki)).toThrow(/not support the mechanism rsa-pkcs-pss/);
  for (const name of ['ecdsa', 'ed25519', 'ed25519ph', 'ml-dsa'] as const) {
    expect(check(name, rsa.spki)).toThrow(`not support the mechanism ${name}`);
  }
  expect(check('ecdsa')).toThrow(/not support the mechanism ecdsa/);
});
