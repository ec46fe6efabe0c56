// Tests the judge: each planted fault fails its own clause, and each allowed variant passes.
import { expect, test } from 'vitest';
import { CLAUSE_ADVICE } from '../../../src/verdicts/xks-check/advice/causes.js';
import { INVALID_REQUESTS } from '../../../src/verdicts/xks-check/advice/invalid-requests.js';
import { VALID_REQUESTS } from '../../../src/verdicts/xks-check/advice/valid-requests.js';
import { CLAUSES } from '../../../src/verdicts/xks-check/examination.js';
import { sample } from '../../support/sample.js';
import { ExternalKeyScene } from '../../support/xks/external-key-scene.js';
import { judge, listFirstFailed, planFor } from '../../support/xks/judged-proxy.js';
import { XksProxy } from '../../support/xks/xks-proxy.js';

/** The switches of the test proxy, by the clause under which they must be reported. */
const FAULTS: Readonly<Record<string, readonly string[]>> = {
  health: ['lacks health', 'has its fleet size as text', 'authorizes health checks'],
  'key-metadata': [
    'lacks metadata',
    'has the key spec RSA_0',
    'lists 12 usages',
    'needs kmsKeyArn for GetKeyMetadata',
  ],
  encrypt: [
    'lacks encrypt',
    'appends the tag',
    'has a tag of 12 bytes',
    'has IVs of 8 bytes',
    'has 21 bytes of metadata',
  ],
  decrypt: ['lacks decrypt', 'strips trailing zeros'],
  'integrity-value': ['has no integrity value', 'leaves the metadata out of the integrity value'],
  'later-decrypt': ['decrypts only once'],
  'optional-fields': ['needs additional data'],
  'small-data': ['needs a whole block'],
  'all-bytes': ['strips a line feed'],
  'large-data': ['limits data to 4,096 bytes'],
  'large-additional-data': ['limits additional data'],
  'long-arns': ['limits ARNs in Decrypt'],
  'largest-request': ['limits requests to 20 kB'],
  'kms-operations': ['does not know ReEncrypt'],
  'unknown-operation': ['refuses unknown operations'],
  'request-id': ['validates the request id'],
  'service-principals': ['needs an ARN as the principal'],
  'optional-metadata': ['refuses a VPC'],
  'future-fields': ['refuses new fields'],
  'overlapping-requests': ['shares a buffer between requests'],
  encryption: [
    'does not encrypt',
    'repeats its key stream',
    'has one key stream for all IVs',
    'encrypts only 4,096 bytes',
  ],
  'unique-iv': ['has a fixed IV', 'derives the IV from the data'],
  'altered-tag': ['ignores the tag', 'compares half of the tag', 'calls a bad tag internal'],
  'altered-ciphertext': ['leaves the ciphertext out of the tag'],
  'altered-iv': ['ignores the last byte of the IV'],
  'always-authenticated': ['does not verify large data'],
  'part-lengths': ['accepts a short tag'],
  'altered-additional-data': [
    'ignores additional data',
    'cuts additional data',
    'treats additional data as text',
  ],
  'altered-metadata': ['ignores the metadata'],
  'metadata-boundary': ['joins metadata without lengths'],
  unsigned: [
    'accepts a request without a signature',
    ...['health', 'metadata', 'encrypt', 'decrypt'].map((one) => `does not authenticate ${one}`),
  ],
  'wrong-secret': ['accepts any signature'],
  'unknown-access-key': ['ignores the access key id', 'signs with "undefined" for an unknown id'],
  'whole-signature': ['compares the start of a signature'],
  'other-body': ['does not sign the body', 'trusts the hash header'],
  'reused-signature': ['remembers signatures'],
  'other-path': ['does not sign the path'],
  'other-service': ['takes the service from the signature'],
  'old-signature': ['accepts old signatures'],
  'future-signature': ['accepts future signatures'],
  'signed-headers': ['expects only two signed headers'],
  'two-credentials': ['tries all secrets'],
  authorization: ['authorizes everyone to decrypt'],
  'unknown-key': ['matches ids by their start'],
  'other-key': ['has one key for all ids'],
  'disabled-key': ['decrypts with a disabled key'],
  'unusable-key': ['ignores the usage'],
  get: ['has no GET for decrypt'],
  'unknown-path': ['answers any path'],
  'missing-plaintext': ['encrypts a missing plaintext'],
  'invalid-plaintext': ['crashes on a bad plaintext'],
  'invalid-ciphertext': ['crashes on a bad ciphertext'],
  'missing-metadata': ['does not need requestMetadata'],
  algorithm: ['ignores the algorithm in Decrypt'],
  'integrity-algorithm': ['ignores the integrity algorithm'],
  'malformed-authentication': [
    'verifies only its own scheme',
    'verifies only a request with a date',
    'verifies only a header that it can parse',
  ],
  'malformed-body': ['describes a key without reading the body'],
  'error-format': [
    'gives all errors the status 400',
    'has long messages',
    'has messages that are not ASCII',
  ],
  'no-plaintext-in-errors': ['quotes the plaintext'],
  'content-type': ['answers as text/plain', 'sends errors as text/plain'],
};

/** These spoil whatever is tried first. */
const BROAD_FAULTS = ['treats data as text', 'answers in Base64url', 'has errors without a name'];

const VARIANTS = [
  'has IVs of 16 bytes',
  'has no metadata',
  'always adds integrity',
  'counts its IVs in memory',
  'adds fields to its answers',
  'names a charset',
  'closes each connection',
  'has errors without a message',
  'authenticates first',
  'allows 15 minutes of skew',
  'denies unknown operations',
  'allows only Alice',
  'calls algorithms unsupported',
  'does not describe a disabled key',
  'has a degraded key manager',
  'has no version',
  'throttles now and then',
  'is late once',
];

async function check(name: string): Promise<string[]> {
  await using proxy = await XksProxy.start();
  proxy.switches.add(name);
  const failed = listFirstFailed(await judge(planFor(proxy)));
  expect([...proxy.consulted]).toEqual([name]);
  return failed;
}

test('each clause has a planted fault', () => {
  // examination.slow.test.ts has those that need other TLS settings or two runs
  const elsewhere = /^(?:connection|earlier-|no-mutual-tls|client-)/;
  const ids = CLAUSES.map(({ id }) => id).filter((id) => !elsewhere.test(id));
  expect(Object.keys(FAULTS)).toEqual(ids);
});

test('each clause has advice, unless the kind of answer alone explains its failures', () => {
  const advised = Object.keys({ ...CLAUSE_ADVICE, ...INVALID_REQUESTS, ...VALID_REQUESTS });
  const others = CLAUSES.map(({ id }) => id).filter((id) => !advised.includes(id));
  expect(others).toEqual(['connection', 'encrypt', 'decrypt', 'integrity-value', 'error-format']);
});

const faults = Object.entries(FAULTS).flatMap(([id, names]) => names.map((name) => [name, id]));

test.each(sample(faults, 20))(
  'a proxy that %s is reported under the clause %s',
  async (name, id) => {
    expect(await check(name)).toEqual([id]);
  },
);

test.each(BROAD_FAULTS)('a proxy that %s is reported once', async (name) => {
  expect(await check(name)).toHaveLength(1);
});

test.each(sample(VARIANTS, 5))('a proxy that %s passes, and works behind KMS', async (name) => {
  expect(await check(name)).toEqual([]);
  await using scene = await ExternalKeyScene.open();
  // the scene's caller has another name
  if (name !== 'allows only Alice') scene.proxy.switches.add(name);
  const { KeyMetadata } = await scene.at.call('CreateKey', scene.keyParams('external-1'));
  const Plaintext = Buffer.alloc(4_096, 0xff);
  const { CiphertextBlob } = await scene.at.call('Encrypt', {
    KeyId: KeyMetadata.KeyId,
    Plaintext,
  });
  const decrypted = await scene.at.call('Decrypt', { CiphertextBlob });
  expect(Buffer.from(decrypted.Plaintext).toString('hex')).toBe('ff'.repeat(4_096));
});
