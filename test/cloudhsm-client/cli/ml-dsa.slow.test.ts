// @module-tag archive
// @module-tag archive-sample
import { createHash, randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { DescribedKey } from '../../../src/protocol/hsm/session-results.js';
import { cloudhsmLines, type Printed } from '../../support/cluster/cloudhsm-lines.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { isMlDsaSignature } from '../../support/cryptography/ml-dsa-verifier.js';
import { referenceIn } from '../../support/cluster/reference-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** The lengths in bytes of the public key, the private key and a signature. */
const ALGORITHMS = [
  ['ML-DSA-44', 1_312, 2_560, 2_420],
  ['ML-DSA-65', 1_952, 4_032, 3_309],
  ['ML-DSA-87', 2_592, 4_896, 4_627],
] as const;
const RAW = '--hash-function shake256 --data-type raw';
const EXTERNAL = '--hash-function shake256 --data-type external-mu';
const VERIFIED = { error_code: 0, data: { message: 'Signature verified successfully' } };
const FAILED = { error_code: 1, data: 'Signature verification failed' };

let daemon: DaemonFixture;
let user = { username: '', password: '' };
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2 });
  const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
  if (cryptoUser) user = cryptoUser;
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

/** Runs the lines in one session, and returns the output of each. */
async function runSession(...lines: readonly string[]): Promise<Printed[]> {
  const { username, password } = user;
  const login = `login --username ${username} --role crypto-user --password ${password}`;
  const [, ...answers] = await cloudhsmLines([login, ...lines], { home: daemon.home.root });
  return answers;
}

const pairLine = (algorithm: string, label: string): string =>
  `key generate-asymmetric-pair ml-dsa --mldsa-algorithm ${algorithm} ` +
  `--public-label ${label}-public --private-label ${label} ` +
  '--public-attributes verify=true --private-attributes sign=true';
const base64 = (data: Uint8Array): string => Buffer.from(data).toString('base64');
const keysIn = (answer: Printed | undefined): Record<'public_key' | 'private_key', DescribedKey> =>
  (answer?.data ?? {}) as ReturnType<typeof keysIn>;
const signatureIn = (answer: Printed | undefined): Buffer => {
  const { signature = '' } = (answer?.data ?? {}) as { signature?: string };
  return Buffer.from(signature, 'base64');
};

/** Computes μ by following the steps in the CloudHSM guide. */
function computeMu(publicKey: Uint8Array, message: Uint8Array): Buffer {
  const shake = (...data: Uint8Array[]): Buffer =>
    createHash('shake256', { outputLength: 64 }).update(Buffer.concat(data)).digest();
  return shake(shake(publicKey), Buffer.of(0, 0), message);
}

test.each(ALGORITHMS)(
  '%s: generates keys, exports the public key, signs and verifies',
  async (algorithm, ...lengths) => {
    const [publicBytes, privateBytes, signatureBytes] = lengths;
    const folder = temporaryDirectory();
    const [pem, long] = [join(folder, 'public.pem'), join(folder, 'long')];
    const message = randomBytes(200_000);
    writeFileSync(long, message);
    const byAlgorithm = `attr.key-type=ml-dsa attr.mldsa-algorithm=${algorithm}`;
    const [made, list, file, ...signed] = await runSession(
      pairLine(algorithm, algorithm),
      `key list --filter ${byAlgorithm} --verbose`,
      `key generate-file --encoding pem --path ${pem} --filter attr.label=${algorithm}-public`,
      `crypto sign ml-dsa --key-filter attr.label=${algorithm} ${RAW} --data YWJjMTIz`,
      `crypto sign ml-dsa --key-filter attr.label=${algorithm} ${RAW} --data-path ${long}`,
    );
    const keys = keysIn(made);
    const attributes = { 'key-type': 'ml-dsa', 'mldsa-algorithm': algorithm };
    expect(keys.public_key.attributes).toMatchObject({
      ...attributes,
      class: 'public-key',
      verify: true,
      'key-length-bytes': publicBytes,
    });
    expect(keys.private_key.attributes).toMatchObject({
      ...attributes,
      class: 'private-key',
      sign: true,
      'key-length-bytes': privateBytes,
    });
    expect(list?.data).toEqual({
      matched_keys: expect.arrayContaining(Object.values(keys)),
      total_key_count: 2,
      returned_key_count: 2,
    });

    expect(file?.data).toEqual({ message: 'Successfully generated key file' });
    const [title, ...lines] = readFileSync(pem, 'utf8').trim().split('\n');
    expect([title, lines.pop()]).toEqual([
      '-----BEGIN PUBLIC KEY-----',
      '-----END PUBLIC KEY-----',
    ]);
    const publicKey = Buffer.from(lines.join(''), 'base64').subarray(22);
    expect(publicKey).toHaveLength(publicBytes);

    const [mu, longMu] = [
      computeMu(publicKey, Buffer.from('abc123')),
      computeMu(publicKey, message),
    ];
    const [short, ofFile] = signed.map(signatureIn);
    const [external] = await runSession(
      `crypto sign ml-dsa --key-filter attr.label=${algorithm} ${EXTERNAL} --data ${base64(mu)}`,
    );
    for (const [represented, signature] of [
      [mu, short],
      [longMu, ofFile],
      [mu, signatureIn(external)],
    ] as const) {
      expect(signature).toHaveLength(signatureBytes);
      const given = { publicKey, mu: represented, signature: signature ?? Buffer.alloc(0) };
      expect(isMlDsaSignature(algorithm, given)).toBe(true);
    }
    const path = join(folder, 'signature');
    writeFileSync(path, ofFile ?? '');
    const verify = `crypto verify ml-dsa --key-filter attr.label=${algorithm}-public`;
    const answers = await runSession(
      `${verify} ${RAW} --data-path ${long} --signature-path ${path}`,
      `${verify} ${EXTERNAL} --data ${base64(longMu)} --signature-path ${path}`,
      `${verify} ${EXTERNAL} --data ${base64(mu)} --signature-path ${path}`,
      `${verify} ${RAW} --data YWJjMTIz --signature-path ${path}`,
      `${verify} ${RAW} --data YWJjMTIz --signature YWJj`,
    );
    expect(answers).toEqual([VERIFIED, VERIFIED, FAILED, FAILED, FAILED]);
  },
);

test('mismatched keys, mechanisms and options are refused', async () => {
  const sign = 'crypto sign ml-dsa --key-filter attr.label=refusing --data YWJj';
  const [made, ...answers] = await runSession(
    pairLine('ML-DSA-44', 'refusing'),
    'key generate-asymmetric-pair ec --curve prime256v1 --public-label p --private-label ec-key ' +
      '--private-attributes sign=true',
    pairLine('ML-DSA-45', 'none'),
    'key generate-asymmetric-pair ml-dsa --public-label p --private-label q',
    `${sign} --hash-function shake256`,
    `${sign} --data-type raw`,
    `${sign} --data-type digest --hash-function shake256`,
    `${sign} --data-type raw --hash-function sha256`,
    `${sign} ${EXTERNAL}`,
    `crypto sign ml-dsa --key-filter attr.label=ec-key --data YWJj ${RAW}`,
    'crypto sign ecdsa --key-filter attr.label=refusing --data YWJj --hash-function sha256',
  );
  expect(made?.error_code).toBe(0);
  expect(answers.slice(1)).toEqual(
    [
      "option '--mldsa-algorithm <algorithm>' argument 'ML-DSA-45' is invalid. " +
        'Allowed choices are ML-DSA-44, ML-DSA-65, ML-DSA-87.',
      "required option '--mldsa-algorithm <algorithm>' not specified",
      "required option '--data-type <type>' not specified",
      "required option '--hash-function <hash>' not specified",
      "option '--data-type <type>' argument 'digest' is invalid. " +
        'Allowed choices are raw, external-mu.',
      "option '--hash-function <hash>' argument 'sha256' is invalid. Allowed choices are shake256.",
      'the data is not a μ of 64 bytes',
      'the key does not support the mechanism ml-dsa',
      'the key does not support the mechanism ecdsa',
    ].map((data) => ({ error_code: 1, data })),
  );
});

test('a private key can be exported as a reference file', async () => {
  const path = join(temporaryDirectory(), 'reference.pem');
  const line = `key generate-file --path ${path} --filter attr.label=referred`;
  const [made, standard, own] = await runSession(
    pairLine('ML-DSA-65', 'referred'),
    `${line} --encoding reference-pem`,
    `${line} --encoding cloudhsm-reference-pem`,
  );
  const data = 'The encoding reference-pem cannot be used for ml-dsa keys';
  expect([standard, own?.error_code]).toEqual([{ error_code: 1, data }, 0]);
  expect(referenceIn(readFileSync(path, 'utf8'))).toBe(keysIn(made).private_key['key-reference']);
});

test('sessions of the client library support ML-DSA too', async () => {
  const session = await (await daemon.client()).session(user);
  const { publicKey, privateKey } = await session.generateKeyPair({
    spec: { type: 'ml-dsa', parameterSet: 'ML_DSA_87' },
    publicKey: { label: 'of-client', attributes: { verify: true } },
    privateKey: { label: 'of-client', attributes: { sign: true } },
  });
  const [open, secret] = [publicKey['key-reference'], privateKey['key-reference']];
  const pem = await session.publicKey(open);
  const encoded = Buffer.from(pem.replaceAll(/-----.*-----/g, ''), 'base64').subarray(22);
  const data = Buffer.from('orders');
  const mu = computeMu(encoded, data);
  const mechanism = { name: 'ml-dsa' } as const;
  const signature = await session.sign({ key: secret, mechanism, data });
  expect(isMlDsaSignature('ML-DSA-87', { publicKey: encoded, mu, signature })).toBe(true);
  const given = { key: open, mechanism, data: mu, digested: true, signature };
  expect(await session.verify(given)).toBe(true);
  const without = session.generateKeyPair({
    spec: { type: 'ml-dsa' },
    publicKey: { label: 'none' },
    privateKey: { label: 'none' },
  });
  await expect(without).rejects.toMatchObject({ code: 'HsmAttributeRefused' });
});
