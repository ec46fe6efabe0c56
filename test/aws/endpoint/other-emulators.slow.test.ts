import { CreateKeyCommand, ListKeysCommand } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { wire } from '../../support/aws/aws-request.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { kmsClient } from '../../support/kms/kms-client.js';

let daemon: DaemonFixture;
let url: string;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0, auth: 'any', region: 'eu-west-2' });
  url = (await daemon.status()).endpoints.aws ?? '';
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

test.each(['local', 'test'])(
  "a made-up region is the installation's for the key %s",
  async (id) => {
    const config = { region: 'local', credentials: { accessKeyId: id, secretAccessKey: id } };
    const { KeyMetadata } = await (await kmsClient(daemon, config)).send(new CreateKeyCommand());
    expect(KeyMetadata?.Arn).toMatch(/^arn:aws:kms:eu-west-2:/);
    const s3 = new S3({ ...config, endpoint: url, forcePathStyle: true });
    await s3.createBucket({ Bucket: id });
    expect(await s3.getBucketLocation({ Bucket: id })).toMatchObject({
      LocationConstraint: 'eu-west-2',
    });
  },
);

test('the built-in key takes any secret, but no other known key does', async () => {
  const listKeys = async (accessKeyId: string) => {
    const credentials = { accessKeyId, secretAccessKey: 'wrong' };
    const kms = await kmsClient(daemon, { region: 'local', credentials });
    return await kms.send(new ListKeysCommand());
  };
  expect(await listKeys('test')).toHaveProperty('Keys');
  const { accessKeyId } = await callOperator(daemon.home, 'RoleKey', {});
  await expect(listKeys(accessKeyId)).rejects.toThrow('does not match');
});

test.each(['/kms', '/aws/a b/'])('the endpoint may have the path %s', async (path) => {
  const kms = await kmsClient(daemon, { endpoint: url + path });
  expect(await kms.send(new ListKeysCommand())).toHaveProperty('Keys');
});

test.each([
  ['/_localstack/health', '"kms": "running"'],
  ['/_localstack/health?reload', '"kms": "available"'],
  ['/health', '"s3": "running"'],
  ['/_localstack/init', '"READY": true'],
  ['/_localstack/init/ready', '"completed": true'],
  ['/_floci/health', '"kms": "running"'],
  ['/_ministack/health', '"services": {"cloudhsmv2": "available"'],
  ['/moto-api/', ''],
  ['/', ''],
])('a start script can poll %s', async (path, wanted) => {
  const { status, text } = await wire(url + path);
  expect([status, text]).toEqual([200, expect.stringContaining(wanted)]);
  expect(await wire(url + path, { method: 'HEAD' })).toMatchObject({ status: 200 });
});

test("moto's reset does not pretend to work", async () => {
  const { status, text } = await wire(`${url}/moto-api/reset`, { method: 'POST' });
  expect([status, text]).toEqual([501, expect.stringContaining('does not emulate')]);
});

test('an object named health is still reached at the host of its bucket', async () => {
  const { text } = await wire(`${url}/health`, { headers: { host: 'none.s3.localhost' } });
  expect(text).toContain('NoSuchBucket');
});
