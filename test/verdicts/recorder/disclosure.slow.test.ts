// What a record keeps of requests and policies.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { query } from '../../support/aws/query-client.js';
import { allow, runScript, seedRole, toPolicy } from '../../support/aws/role-project.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { curlKms } from '../../support/faults/curl-kms.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const MARK = 'marked-value';
const ROLE = 'arn:aws:iam::123456789012:role/vendor';
const Plaintext = Buffer.from(MARK);
const EncryptionContext = { tenant: `${MARK}-given`, 'a"b': `"${MARK}` };
const KEYS = `kms:EncryptionContext:tenant kms:EncryptionContext:a"b sts:ExternalId aws:UserAgent
  sts:SourceIdentity sts:RoleSessionName aws:RequestTag/a aws:PrincipalTag/a s3:prefix
  kms:ViaService aws:Referer s3:ExistingObjectTag/a s3:RequestObjectTag/a`.split(/\s+/);
const requiring = (operator: string) => ({
  Condition: { [operator]: Object.fromEntries(KEYS.map((key) => [key, MARK])) },
});
const ALMOST = allow('*', requiring('StringEquals'));
const DENY = allow('*', { Effect: 'Deny', ...requiring('StringNotEquals') });

/** Each of these values breaks an uncertain rule. */
const SUSPECT = allow('*', {
  Principal: '*',
  Condition: {
    StringEquals: {
      'sts:ExternalId': [`${MARK}-\${Stage}`, `arn:aws-cn:s3:::${MARK}`],
      'kms:ViaService': `${MARK}.amazonaws.com.cn`,
    },
  },
});

let daemon: DaemonFixture;
let config: { endpoint: string; region: string; credentials: object; forcePathStyle: true };
const reports = () => join(daemon.home.root, '../reports');
beforeAll(async () => {
  daemon = DaemonFixture.prepare();
  const Principal = { AWS: '123456789012' };
  const trust = toPolicy([
    { Effect: 'Allow', Principal, Action: 'sts:*', ...requiring('StringEquals') },
  ]);
  const own = (...statements: object[]) => ({ own: toPolicy(statements) });
  const roles = [
    { name: 'almost', policies: own(ALMOST, allow('sts:*')) },
    { name: 'denied', policies: own(allow('*'), DENY) },
    { name: 'allowed', policies: own(allow('*')) },
    {
      name: 'narrow',
      policies: own(
        allow('kms:Decrypt', {
          Condition: { StringNotEquals: { 'aws:UserAgent': `${MARK}-other` } },
        }),
      ),
    },
    { name: 'vendor', trust },
  ];
  const seed = daemon.writeSeed({
    accounts: { '123456789012': { roles } },
    keys: [{ aliases: ['app'] }],
  });
  const { endpoints } = await daemon.up({ hsms: 1, port: 0, seed, reports: reports() });
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  config = { endpoint: endpoints.aws, region: 'us-east-1', credentials, forcePathStyle: true };
});
afterAll(() => daemon[Symbol.asyncDispose]());

const readFiles = (): string =>
  readdirSync(reports())
    .map((name) => readFileSync(join(reports(), name), 'utf8'))
    .join();

async function sendMarkedRequests(role: string): Promise<void> {
  const credentials = await callOperator(daemon.home, 'RoleKey', { principal: `role/${role}` });
  const as = { ...config, credentials, customUserAgent: MARK };
  const [kms, s3, Bucket, KeyId] = [new KMS(as), new S3(as), 'bucket', 'alias/app'];
  const Policy = JSON.stringify(toPolicy([{ ...ALMOST, Principal: { AWS: ROLE } }]));
  const Constraints = { EncryptionContextEquals: EncryptionContext };
  const context = Buffer.from(JSON.stringify(EncryptionContext)).toString('base64');
  const session = {
    RoleArn: ROLE,
    RoleSessionName: MARK,
    ExternalId: `${MARK}-given`,
    SourceIdentity: MARK,
  };
  await Promise.allSettled([
    kms.encrypt({ KeyId, Plaintext, EncryptionContext }),
    kms.generateDataKey({ KeyId, KeySpec: 'AES_256', EncryptionContext, GrantTokens: [MARK] }),
    kms.createKey({ Description: MARK, Policy, BypassPolicyLockoutSafetyCheck: true }),
    kms.createKey({ Policy: JSON.stringify(toPolicy([allow('*', { Principal: '*' }), SUSPECT])) }),
    kms.createKey().then(({ KeyMetadata: { Arn } }) =>
      kms.createGrant({
        KeyId: Arn,
        Name: MARK,
        GranteePrincipal: `${ROLE}2`,
        Operations: ['Decrypt'],
        Constraints,
      }),
    ),
    s3.listObjectsV2({ Bucket, Prefix: MARK }),
    s3.putObject({
      Bucket,
      Key: 'a',
      Body: MARK,
      Metadata: { a: MARK },
      Tagging: `a=${MARK}`,
      ServerSideEncryption: 'aws:kms',
      SSEKMSKeyId: KeyId,
      SSEKMSEncryptionContext: context,
    }),
    query(config.endpoint, 'sts', 'AssumeRole', session, credentials),
  ]);
}

test('a record names conditions, and has none of the values of requests and policies', async () => {
  await new S3(config).createBucket({ Bucket: 'bucket' });
  for (const role of ['almost', 'denied', 'allowed', 'narrow']) await sendMarkedRequests(role);
  const { record } = await callOperator(daemon.home, 'OwnRecordRead');
  const reasons = record.denials.map(({ reason }) => reason).join();
  for (const name of ['sts:ExternalId', 'kms:EncryptionContext:tenant', 'explicitly denies'])
    expect(reasons).toContain(name);
  expect(JSON.stringify(record.denials)).toContain('"aws:UserAgent":"VALUE"');
  expect(record.requests.notes.map(({ rule }) => rule)).toEqual(
    expect.arrayContaining(['unknown-variable', 'condition-partition', 'via-service-suffix']),
  );
  const everything =
    JSON.stringify(await callOperator(daemon.home, 'OwnRecordSummary')) + readFiles();
  expect(everything.match(new RegExp(`.{0,80}${MARK}`))?.[0]).toBeUndefined();
});

test("GitHub's summary of permissions has no value of an unmet condition", async () => {
  const summary = join(temporaryDirectory(), 'summary.md');
  const encrypt = curlKms(
    'Encrypt',
    JSON.stringify({ KeyId: 'alias/app', Plaintext: 'AA==', EncryptionContext }),
  );
  const Condition = { StringEquals: { 'kms:EncryptionContext:tenant': MARK } };
  const seed = seedRole(allow('kms:Encrypt', { Condition }));
  const { stdout } = await runScript('permissions --as role/app', seed, encrypt, {
    GITHUB_STEP_SUMMARY: summary,
  });
  expect(stdout).toContain('kms:EncryptionContext:tenant');
  expect(readFileSync(summary, 'utf8')).not.toContain(MARK);
});

test('new names in an encryption context do not fill the record', async () => {
  const kms = new KMS(config);
  const KeyId = 'alias/app';
  await callOperator(daemon.home, 'OwnRecordReset');
  const read = async () => (await callOperator(daemon.home, 'OwnRecordRead')).permissions;
  for (const name of ['a', 'b', 'c'])
    await kms.encrypt({ KeyId, Plaintext, EncryptionContext: { always: 'v', [name]: 'v' } });
  expect((await read()).uses).toMatchObject([{ contextKeys: ['always'] }]);
});
