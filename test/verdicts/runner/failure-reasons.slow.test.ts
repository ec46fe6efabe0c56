// What a failed run, check or test prints about its AWS requests, and what it keeps to itself.
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { describeAwsFailures } from '../../../src/installation/aws-refusals.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { query } from '../../support/aws/query-client.js';
import { allow, encryptWith, runScript, toPolicy } from '../../support/aws/role-project.js';
import { curlKms } from '../../support/faults/curl-kms.js';

const SECRET = 'marked-value';
const KeyId = 'alias/app';
const Bucket = 'bucket';
const Plaintext = Buffer.from(SECRET);
const EncryptionContext = { tenant: SECRET };
const ENCRYPTION = { KeyId, Plaintext, EncryptionContext };

const forTenant = (value: unknown, operator = 'StringEquals') => ({
  Condition: { [operator]: { 'kms:EncryptionContext:tenant': value } },
});
const ROLES = {
  unmet: [allow('kms:Encrypt', forTenant(`other-${SECRET}`))],
  denied: [allow('*'), allow('kms:*', { Effect: 'Deny', ...forTenant(SECRET) })],
  reader: [allow('kms:Decrypt', forTenant(SECRET))],
};

let keyspan: Keyspan;
let kms: KMS;
let s3: S3;
beforeAll(async () => {
  const roles = Object.entries(ROLES).map(([name, statements]) => ({
    name,
    policies: { own: toPolicy(statements) },
  }));
  const seed = { accounts: { '123456789012': { roles } }, keys: [{ aliases: ['app'] }] };
  keyspan = await startKeyspan({ hsms: 1, seed });
  kms = new KMS(keyspan.aws);
  s3 = new S3({ ...keyspan.aws, forcePathStyle: true });
  await s3.createBucket({ Bucket });
});
afterAll(() => keyspan.stop());

async function connectAs(role: keyof typeof ROLES) {
  const principal = `role/${role}`;
  const credentials = await callOperator(findHome(keyspan.home), 'RoleKey', { principal });
  return { ...keyspan.aws, credentials, forcePathStyle: true };
}

const encryptAs = async (role: keyof typeof ROLES) =>
  await new KMS(await connectAs(role)).encrypt(ENCRYPTION);

async function decryptWithContext(context: Record<string, string>) {
  const { CiphertextBlob } = await kms.encrypt(ENCRYPTION);
  return await kms.decrypt({ CiphertextBlob, EncryptionContext: context });
}

const putWithContext = (client: S3, context: string) =>
  client.putObject({
    Bucket,
    Key: 'a',
    Body: SECRET,
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: KeyId,
    SSEKMSEncryptionContext: btoa(context),
  });

const createKeyWith = (more: object) =>
  kms.createKey({ Policy: JSON.stringify(toPolicy([allow('*', { Principal: '*', ...more })])) });

const ROLE = 'arn:aws:iam::123456789012:role/reader';

type Request = () => Promise<unknown>;

/** What a test and a run would print if they failed after this request. */
async function explain(request: Request) {
  await using scope = await keyspan.beginTest('test');
  await request().catch(() => undefined);
  return { kit: await scope.refusals(), run: await describeAwsFailures(findHome(keyspan.home)) };
}

test.each<[string, Request, string]>([
  [
    'a wrong context',
    () => decryptWithContext({ customer: SECRET }),
    'wrong encryption context (given: customer)',
  ],
  [
    'an unmet condition',
    () => encryptAs('unmet'),
    'kms:EncryptionContext:tenant: the request has a value that does not meet it',
  ],
  ['an explicit Deny', () => encryptAs('denied'), 'explicitly denies kms:Encrypt'],
  [
    'a denial whose fix has a condition',
    () => encryptAs('reader'),
    '"Condition":{"StringEquals":{"kms:EncryptionContext:tenant":"…"}',
  ],
  [
    'a denial behind S3',
    async () => putWithContext(new S3(await connectAs('denied')), `{"tenant":"${SECRET}"}`),
    'explicitly denies kms:GenerateDataKey',
  ],
  ['a context that S3 cannot parse', () => putWithContext(s3, SECRET), 'InvalidArgument'],
  ['a policy that locks out', () => createKeyWith(forTenant(SECRET)), 'will not allow you'],
  ['a malformed condition', () => createKeyWith(forTenant([{ a: SECRET }])), 'MalformedPolicy'],
  ['an unsuitable operator', () => createKeyWith(forTenant(SECRET, 'Null')), 'MalformedPolicy'],
  ['a policy that is no JSON', () => kms.createKey({ Policy: `{"a":${SECRET}}` }), 'column 6'],
  [
    'a long value in a grant',
    () =>
      kms.createKey().then(({ KeyMetadata }) =>
        kms.createGrant({
          KeyId: KeyMetadata.KeyId,
          GranteePrincipal: ROLE,
          Operations: ['Decrypt'],
          Constraints: { EncryptionContextEquals: { tenant: SECRET.repeat(40) } },
        }),
      ),
    'in a grant constraint',
  ],
  ['a wrong grant token', () => kms.retireGrant({ GrantToken: SECRET }), 'InvalidGrantToken'],
  [
    'a long password',
    () => kms.createCustomKeyStore({ CustomKeyStoreName: 'a', KeyStorePassword: SECRET.repeat(3) }),
    "at 'keyStorePassword'",
  ],
  [
    'an invalid external id',
    () => {
      const params = { RoleArn: ROLE, RoleSessionName: 'job', ExternalId: `${SECRET}\n` };
      return query(keyspan.aws.endpoint, 'sts', 'AssumeRole', params);
    },
    "at 'externalId'",
  ],
  [
    'a wrong secret',
    () => {
      const credentials = { accessKeyId: 'test', secretAccessKey: SECRET };
      return new KMS({ ...keyspan.aws, credentials }).encrypt(ENCRYPTION);
    },
    'its credentials were refused',
  ],
  ['a missing object', () => s3.getObject({ Bucket, Key: 'absent' }), 'NoSuchKey'],
])('%s is explained without values', async (_, request, reason) => {
  for (const text of Object.values(await explain(request))) {
    expect(text).toContain(reason);
    expect(text).not.toContain(SECRET.slice(0, 6));
  }
});

test.each<[string, Request]>([
  ['a dry run', () => kms.encrypt({ ...ENCRYPTION, DryRun: true })],
  ['asking whether a bucket exists', () => s3.headBucket({ Bucket: 'absent' })],
  ['asking whether an object exists', () => s3.headObject({ Bucket, Key: 'absent' })],
  ['reading a setting that a bucket lacks', () => s3.getBucketCors({ Bucket })],
  ['a health check', () => fetch(`${keyspan.aws.endpoint}/ready`)],
])('%s is left out', async (_, request) => {
  const before = await describeAwsFailures(findHome(keyspan.home));
  expect(await explain(request)).toEqual({ kit: '', run: before });
});

test('a key that was looked up and then created is left out of a run', async () => {
  const AliasName = 'alias/on-demand';
  await expect(kms.describeKey({ KeyId: AliasName })).rejects.toMatchObject({
    name: 'NotFoundException',
  });
  const { KeyMetadata } = await kms.createKey();
  await kms.createAlias({ AliasName, TargetKeyId: KeyMetadata.KeyId });
  expect((await describeAwsFailures(findHome(keyspan.home))) ?? '').not.toContain(AliasName);
});

test.each(['run', 'check'])('a failed %s gives each of the last reasons once', async (command) => {
  const decrypt = (text: string) => curlKms('Decrypt', `{"CiphertextBlob":"${btoa(text)}"}`);
  const random = (bytes: number) => curlKms('GenerateRandom', `{"NumberOfBytes":${bytes}}`);
  const { CiphertextBlob = [] } = await kms.encrypt(ENCRYPTION);
  const hex = Buffer.from(CiphertextBlob).toString('hex');
  const base64 = Buffer.from(CiphertextBlob).toString('base64');
  const requests = [
    encryptWith('alias/none'),
    ...[2001, 2002, 2003, 2004].map(random),
    ...[hex, hex, base64].map(decrypt),
  ];
  const { stderr } = await runScript(command, {}, requests.join(' || '));
  expect(stderr.match(/this is \w+ text/g)).toEqual(['this is hex text', 'this is base64 text']);
  expect(stderr.match(/'200\d'/g)).toEqual(["'2002'", "'2003'", "'2004'"]);
  expect(stderr).toContain('There is no alias/none');
});
