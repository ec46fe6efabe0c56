import { VerifyCommand } from '@aws-sdk/client-kms';
import {
  createHmac,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  publicEncrypt,
  randomBytes,
  type KeyObject,
} from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { KeyspanClient, KmsRequest } from '../../../src/client/client.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { kmsClient } from '../../support/kms/kms-client.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

/** Two homes that share one seed, which has keys of every kind except symmetric encryption keys. */
const rsa = (modulusLength: number): KeyObject => rsaPair(modulusLength).privateKey;
const ec = (namedCurve: string): KeyObject => generateKeyPairSync('ec', { namedCurve }).privateKey;

type Algorithm = KmsRequest<'Sign'>['SigningAlgorithm'];
const SIGNERS = [
  ['RSA_2048', 'RSASSA_PSS_SHA_256', rsa(2_048)],
  ['RSA_3072', 'RSASSA_PKCS1_V1_5_SHA_512', rsa(3_072)],
  ['ECC_NIST_P256', 'ECDSA_SHA_256', ec('P-256')],
  ['ECC_NIST_P384', 'ECDSA_SHA_384', ec('P-384')],
  ['ECC_NIST_P521', 'ECDSA_SHA_512', ec('P-521')],
  ['ECC_SECG_P256K1', 'ECDSA_SHA_256', ec('secp256k1')],
  ['ECC_NIST_EDWARDS25519', 'ED25519_SHA_512', generateKeyPairSync('ed25519').privateKey],
] as const satisfies readonly (readonly [string, Algorithm, KeyObject])[];
const MACS = [
  ['HMAC_224', 'HMAC_SHA_224', randomBytes(28)],
  ['HMAC_256', 'HMAC_SHA_256', randomBytes(32)],
  ['HMAC_384', 'HMAC_SHA_384', randomBytes(48)],
  ['HMAC_512', 'HMAC_SHA_512', randomBytes(64)],
] as const;
const DECRYPTER = rsa(2_048);
const AGREER = ec('P-256');

let number = 0;
/** Builds a key for the seed, with an alias formed from its spec and usage. */
function seeded(keySpec: string, keyUsage: string, key: KeyObject | Buffer): object {
  number += 1;
  const id = `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;
  const material = Buffer.isBuffer(key)
    ? key.toString('base64')
    : key.export({ format: 'pem', type: 'pkcs8' });
  return { id, keySpec, keyUsage, material, aliases: [`alias/${keySpec}/${keyUsage}`] };
}
const KEYS = [
  ...SIGNERS.map(([spec, , key]) => seeded(spec, 'SIGN_VERIFY', key)),
  ...MACS.map(([spec, , key]) => seeded(spec, 'GENERATE_VERIFY_MAC', key)),
  seeded('RSA_2048', 'ENCRYPT_DECRYPT', DECRYPTER),
  seeded('ECC_NIST_P256', 'KEY_AGREEMENT', AGREER),
  {
    id: `mrk-${'0'.repeat(32)}`,
    keySpec: 'ECC_NIST_P256',
    keyUsage: 'SIGN_VERIFY',
    material: ec('P-256').export({ format: 'pem', type: 'pkcs8' }),
    aliases: ['alias/everywhere'],
    replicas: ['eu-west-1', 'eu-west-3'],
  },
];

const fixtures: DaemonFixture[] = [];
let one: KeyspanClient['kms'];
let other: KeyspanClient['kms'];
beforeAll(async () => {
  const open = async (): Promise<KeyspanClient['kms']> => {
    const daemon = DaemonFixture.prepare();
    fixtures.push(daemon);
    const seed = daemon.writeSeed({ keys: KEYS });
    await daemon.up({ hsms: 1, port: 0, seed });
    return (await daemon.client()).kms;
  };
  [one, other] = await Promise.all([open(), open()]);
});
afterAll(async () => {
  await Promise.all(fixtures.map((fixture) => fixture[Symbol.asyncDispose]()));
});

const Message = Buffer.from('checked in');

describe('a seeded key', () => {
  test.each(SIGNERS)('%s verifies what another home signed', async (spec, algorithm, key) => {
    const request = { KeyId: `alias/${spec}/SIGN_VERIFY`, Message, SigningAlgorithm: algorithm };
    const { Signature } = await one.sign(request);
    expect((await other.verify({ ...request, Signature })).SignatureValid).toBe(true);
    const { PublicKey, KeySpec } = await other.getPublicKey({ KeyId: request.KeyId });
    const spki = createPublicKey(key).export({ format: 'der', type: 'spki' });
    expect([KeySpec, Buffer.from(PublicKey)]).toEqual([spec, spki]);
  });

  test.each(MACS)('%s computes the MAC of its material', async (spec, algorithm, key) => {
    const KeyId = `alias/${spec}/GENERATE_VERIFY_MAC`;
    const { Mac } = await one.generateMac({ KeyId, Message, MacAlgorithm: algorithm });
    const hash = `sha${algorithm.slice(-3)}`;
    expect(Buffer.from(Mac)).toEqual(createHmac(hash, key).update(Message).digest());
  });

  test('for RSA decrypts what was encrypted under its public key', async () => {
    const key = { key: createPublicKey(DECRYPTER), oaepHash: 'sha256' };
    const { Plaintext } = await one.decrypt({
      KeyId: 'alias/RSA_2048/ENCRYPT_DECRYPT',
      CiphertextBlob: publicEncrypt(key, Message),
      EncryptionAlgorithm: 'RSAES_OAEP_SHA_256',
    });
    expect(Buffer.from(Plaintext)).toEqual(Message);
  });

  test('derives the shared secret that its material determines', async () => {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const { SharedSecret } = await one.deriveSharedSecret({
      KeyId: 'alias/ECC_NIST_P256/KEY_AGREEMENT',
      KeyAgreementAlgorithm: 'ECDH',
      PublicKey: publicKey.export({ format: 'der', type: 'spki' }),
    });
    const expected = diffieHellman({ privateKey, publicKey: createPublicKey(AGREER) });
    expect(Buffer.from(SharedSecret)).toEqual(expected);
  });
});

test('a multi-Region key verifies in one region what it signed in another', async () => {
  const [here, there] = fixtures as [DaemonFixture, DaemonFixture];
  const request = {
    KeyId: 'alias/everywhere',
    Message,
    SigningAlgorithm: 'ECDSA_SHA_256',
  } as const;
  const { Signature } = await one.sign(request);
  expect((await here.status()).region).not.toBe('eu-west-3');
  const elsewhere = await kmsClient(there, { region: 'eu-west-3' });
  const verified = await elsewhere.send(new VerifyCommand({ ...request, Signature }));
  expect(verified.KeyId).toMatch(/^arn:aws:kms:eu-west-3:/);
  expect(verified.SignatureValid).toBe(true);
  elsewhere.destroy();
});

test('a repeated seed finds its keys, and refuses other material under their ids', async () => {
  const [daemon] = fixtures as [DaemonFixture];
  const path = join(daemon.home.root, 'seed.json');
  expect(await callOperator(daemon.home, 'Seed', { path })).toEqual({
    made: 0,
    present: KEYS.length,
  });
  const pem = ec('P-256').export({ format: 'pem', type: 'pkcs8' });
  const changed = { ...KEYS[2], material: pem };
  writeFileSync(path, JSON.stringify({ keys: [changed] }));
  await expect(callOperator(daemon.home, 'Seed', { path })).rejects.toMatchObject({
    code: 'KeyspanConfig',
    message: expect.stringContaining('exists with other key material') as string,
  });
});

test('no file in a home contains the key material of its seed', () => {
  const [{ home }] = fixtures as [DaemonFixture];
  const secrets = [
    ...MACS.map(([, , key]): Buffer => key),
    ...[...SIGNERS.map(([, , key]) => key), DECRYPTER, AGREER].map((key) => {
      const { d = '' } = key.export({ format: 'jwk' });
      return Buffer.from(d, 'base64url');
    }),
  ];
  const files = readdirSync(home.root, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name !== 'seed.json')
    .map((entry) => join(entry.parentPath, entry.name));
  expect(files.some((path) => path.endsWith('.jsonl'))).toBe(true);
  const leaks = files.filter((path) => {
    const content = readFileSync(path);
    return secrets.some((secret) =>
      [secret, secret.toString('hex'), secret.toString('base64')].some((encoded) =>
        content.includes(encoded),
      ),
    );
  });
  expect(leaks).toEqual([]);
});
