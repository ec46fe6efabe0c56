import { execSync } from 'node:child_process';
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { PairSpec, VaultKeySpec } from '../../../src/core/vault.js';
import { materialSchema } from '../../../src/operator/seeds/key-material.js';
import { parseSeed } from '../../../src/operator/seeds/seed-file.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const ec = (namedCurve: string): KeyObject => generateKeyPairSync('ec', { namedCurve }).privateKey;
const KEYS: readonly (readonly [PairSpec, KeyObject])[] = [
  ['RSA_2048', rsaPair().privateKey],
  ['ECC_NIST_P256', ec('P-256')],
  ['ECC_NIST_P384', ec('P-384')],
  ['ECC_NIST_P521', ec('P-521')],
  ['ECC_SECG_P256K1', ec('secp256k1')],
  ['ECC_NIST_EDWARDS25519', generateKeyPairSync('ed25519').privateKey],
];
const pem = (key: KeyObject): string => key.export({ format: 'pem', type: 'pkcs8' });
const der = (key: KeyObject): Buffer => key.export({ format: 'der', type: 'pkcs8' });

const refusal = (spec: VaultKeySpec, value: unknown): string => {
  try {
    materialSchema(spec)(value);
  } catch (error) {
    return (error as Error).message;
  }
  throw new Error('the material was accepted');
};

describe('a private key in a seed', () => {
  test.each(KEYS)('of spec %s is PKCS #8, in PEM or base64', (spec, key) => {
    const lines = der(key).toString('base64').replaceAll(/.{64}/g, '$&\n');
    for (const given of [pem(key), `\n${pem(key)}\n`, der(key).toString('base64'), lines]) {
      expect(materialSchema(spec)(given)).toEqual(der(key));
    }
  });

  test("may be in OpenSSL's older formats", () => {
    const [[, rsa], [, p256]] = KEYS as [(typeof KEYS)[0], (typeof KEYS)[0]];
    const [pkcs1, sec1] = [
      rsa.export({ format: 'pem', type: 'pkcs1' }),
      p256.export({ format: 'pem', type: 'sec1' }),
    ];
    expect(materialSchema('RSA_2048')(pkcs1)).toEqual(der(rsa));
    expect(materialSchema('ECC_NIST_P256')(sec1)).toEqual(der(p256));
  });

  test.each(KEYS)('of spec %s is refused for any other spec', (spec, key) => {
    for (const [other] of KEYS.filter(([one]) => one !== spec)) {
      expect(refusal(other, pem(key))).toContain(`private key of spec ${other}: it is an `);
    }
  });

  test('of the wrong size or curve is described', () => {
    expect(refusal('RSA_4096', pem(rsaPair().privateKey))).toMatch(/is an RSA key of 2048 bits$/);
    expect(refusal('ECC_NIST_P256', pem(ec('P-384')))).toMatch(/is an EC key on the curve P-384$/);
  });

  test('cannot be a public key, an encrypted key or any other data', () => {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const seal = { cipher: 'aes-256-cbc', passphrase: 'x', format: 'pem', type: 'pkcs8' } as const;
    const sealed = privateKey.export(seal);
    const open = publicKey.export({ format: 'pem', type: 'spki' });
    for (const given of [sealed, open, '', 'AAAA', 7, undefined, pem(privateKey).slice(0, 90)]) {
      expect(refusal('ECC_NIST_P256', given)).toMatch(/^must be an unencrypted private key/);
    }
  });
});

describe('a secret key in a seed', () => {
  test.each(['base64', 'hex'] as const)('has up to 128 bytes for HMAC, in %s', (encoding) => {
    const bytes = Buffer.alloc(129, 'a secret');
    const longest = bytes.subarray(1);
    expect(materialSchema('HMAC_256')(longest.toString(encoding))).toEqual(longest);
    expect(refusal('HMAC_256', bytes.toString(encoding))).toContain('but has 129');
    expect(refusal('HMAC_256', bytes.toString(encoding, 0, 30))).toContain('but has 30');
  });

  test.each([
    ['AES_256', 32],
    ['HMAC_224', 28],
    ['HMAC_256', 32],
    ['HMAC_384', 48],
    ['HMAC_512', 64],
  ] as const)('of spec %s has %i bytes', (spec, length) => {
    const bytes = Buffer.alloc(length, 'a secret');
    expect(materialSchema(spec)(bytes.toString('base64'))).toEqual(bytes);
    expect(materialSchema(spec)(bytes.toString('hex'))).toEqual(bytes);
    const lengths = spec === 'AES_256' ? length : `${length} to 128`;
    const message = `must be ${lengths} bytes in base64 or hex`;
    expect(refusal(spec, bytes.subarray(1).toString('base64'))).toBe(
      `${message}, but has ${length - 1}`,
    );
    for (const encoding of ['base64', 'hex'] as const) {
      const lines = bytes.toString(encoding).replaceAll(/.{20}/g, '$&\n');
      expect(materialSchema(spec)(lines)).toEqual(bytes);
    }
    expect(refusal(spec, 7)).toBe(`${message}, in quotes`);
  });
});

const KEY_ID = '11111111-2222-4333-8444-555555555555';

describe.each([
  [
    'Keyspan',
    (keySpec: string, material: string) => ({
      keys: [{ keySpec, keyUsage: 'GENERATE_VERIFY_MAC', material }],
    }),
  ],
  [
    'local-kms',
    (KeySpec: string, material: string) => ({
      Keys: {
        Symmetric: { Hmac: [{ Metadata: { KeyId: KEY_ID, KeySpec }, BackingKeys: [material] }] },
      },
    }),
  ],
] as const)('an HMAC secret in a seed of %s', (_kind, toSeed) => {
  const HEX = '8f3a10c4e9d2075b6ca1f08e34d95b27c0e6a41f9b3d58027ec5f1a9604bd3e8';

  async function load(spec: string, material: string) {
    const seed = await parseSeed(JSON.stringify(toSeed(spec, material)));
    return { key: seed.keys[0]?.materials[0], objection: seed.keys[0]?.objection };
  }

  test.each([
    ['a letter O', 'HMAC_256', HEX.replace('0', 'O'), 'column 6 is not a hex digit'],
    ['a label', 'HMAC_256', `prod ${HEX}`, 'a label or a comment'],
    ['too few digits', 'HMAC_384', HEX, 'hex that is too short for HMAC_384'],
    ['two secrets in hex', 'HMAC_256', `${HEX}\n${HEX}`, 'seems to hold 2 secrets'],
    ['a word in hex before it', 'HMAC_256', `cafe ${HEX}`, 'a label or a comment'],
    ['a path before it', 'HMAC_256', `prod/jwt ${btoa(HEX.slice(32))}`, 'irregular spaces'],
  ])('with %s is objected to, and the remedy keeps the key', async (_, spec, material, cause) => {
    const { key, objection = '' } = await load(spec, material);
    expect(objection).toContain(cause);
    expect(objection).not.toContain(HEX.slice(8, 16));
    const command = /in hex: (.*)/.exec(objection)?.[1]?.replace('MATERIAL', material);
    expect(command ?? objection).toMatch(/^echo |remove its spaces and line breaks/);
    const rewritten = command ? execSync(command).toString() : material.replaceAll(/\s/g, '');
    expect(await load(spec, rewritten)).toEqual({ key });
  });

  test('gives the key that it gave in 0.11.0, whatever is typed into it', async () => {
    const edits = fc.array(fc.tuple(fc.nat(63), fc.constantFrom(...'Olx/ \n0'.split(''))));
    const labels = fc.constantFrom('', 'prod\n', 'cafe ', '0x00');
    const property = fc.property(edits, labels, async (changes, label) => {
      const typed = HEX.split('');
      for (const [at, character] of changes) typed[at] = character;
      const digits = (label + typed.join('')).replaceAll(/\s/g, '');
      const isHex = /^(?:[\da-f]{2})+$/.test(digits);
      const released = Buffer.from(digits, isHex ? 'hex' : 'base64');
      fc.pre((isHex || digits.length % 4 === 0) && released.length >= 32);
      expect((await load('HMAC_256', label + typed.join(''))).key).toEqual(released);
    });
    await fc.assert(property, { seed: fuzzSeed() });
  });

  test.each(['hex', 'base64'] as const)(
    'gets no objection if it is random %s',
    async (encoding) => {
      const secrets = fc.noBias(fc.uint8Array({ minLength: 28, maxLength: 128, size: 'max' }));
      const property = fc.property(secrets, async (bytes) => {
        const key = Buffer.from(bytes);
        expect(await load('HMAC_224', key.toString(encoding))).toEqual({ key });
      });
      await fc.assert(property, { seed: fuzzSeed() });
    },
  );
});
