import { ed25519ph } from '@noble/curves/ed25519.js';
import { createHash, createPublicKey, randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { KeyspanClient } from '../../../src/client/client.js';
import { ecdsaFromDer } from '../../../src/core/cryptography/der.js';
import { extractPublicKeyBits } from '../../../src/core/cryptography/spki.js';
import { keyspan, type Outcome } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { OpenSsl } from '../../support/programs/openssl.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

let daemon: DaemonFixture;
let kms: KeyspanClient['kms'];
let openssl: OpenSsl;
let long: string;
let short: string;

const KEYS = {
  rsa: 'RSA_2048',
  p256: 'ECC_NIST_P256',
  p384: 'ECC_NIST_P384',
  k1: 'ECC_SECG_P256K1',
  ed25519: 'ECC_NIST_EDWARDS25519',
} as const;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1 });
  ({ kms } = await daemon.client());
  openssl = new OpenSsl();
  long = openssl.file(randomBytes(3_000_001));
  short = openssl.file('a letter');
  for (const [name, KeySpec] of Object.entries(KEYS)) {
    const { KeyId } = await kms.createKey({ KeySpec, KeyUsage: 'SIGN_VERIFY' });
    await kms.createAlias({ name: `alias/${name}`, targetKeyId: KeyId });
  }
});
afterAll(async () => {
  openssl[Symbol.dispose]();
  await daemon[Symbol.asyncDispose]();
});

const run = (args: readonly string[], input?: Uint8Array): Promise<Outcome> =>
  quickKeyspan(args, { home: daemon.home.root, ...(input ? { input } : {}) });
const runProcess = (args: readonly string[]): Promise<Outcome> =>
  keyspan(args, { home: daemon.home.root });
const fresh = (name: string): string => join(openssl.folder, name);
const parseError = ({ stderr }: Outcome): { code: string; message: string } =>
  (JSON.parse(stderr) as { error: { code: string; message: string } }).error;

/** Returns the public key behind an alias as DER, and the path of a PEM file that contains it. */
async function publicKey(key: string): Promise<{ der: Buffer; pem: string }> {
  const { PublicKey } = await kms.getPublicKey({ KeyId: `alias/${key}` });
  const der = Buffer.from(PublicKey);
  const pem = createPublicKey({ key: der, format: 'der', type: 'spki' });
  return { der, pem: openssl.file(pem.export({ format: 'pem', type: 'spki' })) };
}

const PSS = ['-sigopt', 'rsa_padding_mode:pss', '-sigopt', 'rsa_pss_saltlen:digest'];

test('verify takes a signature in base64, and ECDSA as r and s', async () => {
  const [path, by] = [fresh('formats.sig'), ['--key', 'alias/p256']];
  await run(['sign', short, '--output', path, ...by]);
  const der = readFileSync(path);
  for (const signature of [openssl.run('base64', '-in', path), ecdsaFromDer(der, 32) ?? '']) {
    const verified = await run(['verify', short, '--signature', openssl.file(signature), ...by]);
    expect(verified, verified.stderr).toMatchObject({ code: 0 });
  }
});

describe('openssl dgst accepts the signature', () => {
  test.each([
    ['rsa', [], ['-sha256', ...PSS]],
    ['rsa', ['--algorithm', 'RSASSA_PSS_SHA_512'], ['-sha512', ...PSS]],
    ['rsa', ['--algorithm', 'RSASSA_PKCS1_V1_5_SHA_384'], ['-sha384']],
    ['p256', [], ['-sha256']],
    ['p384', [], ['-sha384']],
    ['k1', [], ['-sha256']],
  ])('of %s with %j', async (key, options, digest) => {
    const signature = fresh(`${key}.sig`);
    const by = ['--key', `alias/${key}`, ...options];
    expect(await run(['sign', long, '-o', signature, ...by])).toMatchObject({ code: 0 });
    const { pem } = await publicKey(key);
    const args = ['dgst', ...digest, '-verify', pem, '-signature', signature];
    expect(openssl.succeeds(...args, long)).toBe(true);
    expect(openssl.succeeds(...args, short)).toBe(false);
    const verified = await run(['verify', long, '--signature', signature, ...by]);
    expect(verified).toMatchObject({ code: 0 });
    expect(verified.stdout.toString()).toMatch(/^valid: [A-Z0-9_]+ by arn:aws:kms:\S+\n$/);
  });
});

describe('an Ed25519 key signs', () => {
  const by = ['--key', 'alias/ed25519'];

  test('a short file directly, without prehashing', async () => {
    const { stdout: signature } = await runProcess(['sign', short, ...by]);
    const { pem } = await publicKey('ed25519');
    const args = ['pkeyutl', '-verify', '-pubin', '-inkey', pem, '-rawin', '-in', short];
    expect(openssl.succeeds(...args, '-sigfile', openssl.file(signature))).toBe(true);
  });

  test.each([0, 4_096, 4_097, 100_000])('a file of %i bytes', async (length) => {
    const bytes = randomBytes(length);
    const { stdout: signature } = await run(['sign', '-', ...by], bytes);
    const file = openssl.file(signature);
    const verified = await run(['verify', '-', '--signature', file, '--json', ...by], bytes);
    const isMessage = length === 4_096;
    const algorithm = isMessage ? 'ED25519_SHA_512' : 'ED25519_PH_SHA_512';
    const answer = JSON.parse(verified.stdout.toString()) as object;
    expect(answer).toMatchObject({ SignatureValid: true, SigningAlgorithm: algorithm });
    const digest = createHash('sha512').update(bytes).digest();
    const point = extractPublicKeyBits((await publicKey('ed25519')).der);
    expect(ed25519ph.verify(signature, digest, point)).toBe(!isMessage);
  });

  test('only short files if the algorithm is ED25519_SHA_512', async () => {
    const signed = await run(['sign', long, ...by, '--algorithm', 'ED25519_SHA_512']);
    expect(signed).toMatchObject({ code: 252, stdout: Buffer.alloc(0) });
    expect(parseError(signed).message).toBe('ED25519_SHA_512 signs only files of 1 to 4096 bytes');
  });
});

describe('verify refuses', () => {
  test('the signature of another file, and names both files', async () => {
    const signature = fresh('other.sig');
    await run(['sign', short, '-o', signature, '--key', 'alias/p256']);
    const by = ['--signature', signature, '--key', 'alias/p256'];
    const refused = await runProcess(['verify', long, ...by]);
    expect(refused).toMatchObject({ code: 254, stdout: Buffer.alloc(0) });
    expect(parseError(refused)).toMatchObject({
      code: 'KMSInvalidSignatureException',
      message: `${signature} is not the ECDSA_SHA_256 signature of ${long}`,
    });
  });

  test('a file that is not a signature', async () => {
    const by = ['--key', 'alias/rsa', '--signature'];
    expect((await run(['verify', short, ...by, short])).code).toBe(254);
    expect((await run(['verify', short, ...by, long])).code).toBe(252);
    expect((await run(['verify', short, ...by, fresh('absent')])).code).toBe(252);
  });
});

describe('sign', () => {
  test('refuses a key that cannot sign, and writes nothing', async () => {
    const { Arn } = await kms.createKey();
    const output = fresh('nothing.sig');
    const refused = await run(['sign', long, '-o', output, '--key', Arn]);
    expect(refused.code).toBe(254);
    expect(parseError(refused)).toMatchObject({
      code: 'InvalidKeyUsageException',
      message: `${Arn} key usage is ENCRYPT_DECRYPT which is not valid for Sign.`,
    });
    expect(existsSync(output)).toBe(false);
  });

  test('refuses an algorithm that the key does not support, and an unknown one', async () => {
    const by = ['--key', 'alias/p256', '--algorithm'];
    const refused = await run(['sign', short, ...by, 'ECDSA_SHA_512']);
    expect([refused.code, parseError(refused).code]).toEqual([254, 'InvalidKeyUsageException']);
    expect((await run(['sign', short, ...by, 'RSA'])).code).toBe(252);
  });

  test("reports the signature's path and its key as JSON", async () => {
    const output = fresh('told.sig');
    const outcome = await run(['sign', short, '-o', output, '--key', 'alias/rsa', '--json']);
    expect(JSON.parse(outcome.stdout.toString())).toEqual({
      output,
      KeyId: (await kms.describeKey('alias/rsa')).Arn,
      SigningAlgorithm: 'RSASSA_PSS_SHA_256',
    });
    expect(readFileSync(output)).toHaveLength(256);
    const bare = await run(['sign', short, '-o', '-', '--key', 'alias/rsa', '--json']);
    expect(bare.stdout).toHaveLength(256);
  });
});
