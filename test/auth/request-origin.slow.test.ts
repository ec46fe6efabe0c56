// The settings --source-vpc and --source-vpce.
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

const sourceVpc = 'vpc-1a2b3c4d';
const sourceVpce = 'vpce-1234abcdf5678c90a';
const ROOT = 'arn:aws:iam::123456789012:root';
const Plaintext = Buffer.from('hello');

let daemon: DaemonFixture;
let kms: KMS;
let s3: S3;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0, sourceVpc, sourceVpce });
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const settings = {
    endpoint: (await daemon.status()).endpoints.aws,
    region: 'us-east-1',
    credentials,
  };
  kms = new KMS(settings);
  s3 = new S3(settings);
  await s3.createBucket({ Bucket: 'files' });
});
afterAll(() => daemon[Symbol.asyncDispose]());

/** Creates a key that nobody may use under a condition. */
async function createKey(Condition: object): Promise<string> {
  const Action = ['kms:Encrypt', 'kms:GenerateDataKey', 'kms:DisableKey'];
  const Statement = [
    { Effect: 'Allow', Principal: { AWS: ROOT }, Action: 'kms:*', Resource: '*' },
    { Effect: 'Deny', Principal: '*', Action, Resource: '*', Condition },
  ];
  const { KeyMetadata } = await kms.createKey({
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  return KeyMetadata?.KeyId ?? '';
}

const run = async (line: string) =>
  (await keyspan(line.split(' '), { home: daemon.home.root })).code;

test.each([
  ['aws:SourceVpce', sourceVpce],
  ['aws:SourceVpc', sourceVpc],
  ['aws:SourceVpcArn', `arn:aws:ec2:us-east-1:123456789012:vpc/${sourceVpc}`],
  ['aws:VpceAccount', '123456789012'],
  ['aws:VpcSourceIp', '127.*'],
])('clients have %s, but S3 does not pass it on', async (name, value) => {
  const KeyId = await createKey({ StringNotLike: { [name]: value } });
  await kms.encrypt({ KeyId, Plaintext });
  await (await daemon.client()).kms.encrypt({ KeyId, Plaintext });
  const object = { Bucket: 'files', Key: 'a', Body: 'a', ServerSideEncryption: 'aws:kms' };
  await expect(s3.putObject({ ...object, SSEKMSKeyId: KeyId })).rejects.toThrow(
    'kms:GenerateDataKey',
  );
  const other = await createKey({ StringNotLike: { [name]: 'another' } });
  await expect(kms.encrypt({ KeyId: other, Plaintext })).rejects.toThrow('explicit deny');
});

test('they have no aws:SourceIp, and CloudTrail names their endpoint', async () => {
  const KeyId = await createKey({ Null: { 'aws:SourceIp': 'false' } });
  const { requestId = '' } = (await kms.encrypt({ KeyId, Plaintext })).$metadata;
  const record = (await daemon.auditLog()).split('\n').find((line) => line.includes(requestId));
  expect(record).toContain(`"vpcEndpointId":"${sourceVpce}"`);
});

test("Keyspan's commands come through the endpoint too", async () => {
  const key = await createKey({ StringNotEquals: { 'aws:SourceVpce': sourceVpce } });
  const explain = `policy explain --principal ${ROOT} --key ${key}`;
  expect(await run(`${explain} --action kms:Encrypt`)).toBe(0);
  const upload = '--action s3:PutObject --resource arn:aws:s3:::files/a';
  expect(await run(`${explain} ${upload} --condition aws:SourceVpce=${sourceVpce}`)).toBe(1);
  expect(await run(`key disable ${key}`)).toBe(0);
});
