// Clients in other languages may order their fields differently, or send Latin-1.
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readQuery } from '../../src/aws/codecs/query.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { inShell } from '../support/daemon/shell.js';

let daemon: DaemonFixture;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
});
afterAll(() => daemon[Symbol.asyncDispose]());

const toLatin1 = (value: object): Buffer => Buffer.from(JSON.stringify(value), 'latin1');

test("a retry may reorder fields at any depth, but not a list's items", async () => {
  const socket = await daemon.socket();
  const create = (params: object) => socket.call('CreateKey', params, { token: 'once' });
  const other = { TagKey: 'c', TagValue: 'd' };
  const { result } = await create({
    Description: 'd',
    Tags: [{ TagKey: 'a', TagValue: 'b' }, other],
  });
  const Tags = [{ TagValue: 'b', TagKey: 'a' }, other];
  expect(await create({ Tags, Description: 'd' })).toMatchObject({ result });
  const { error } = await create({ Tags: Tags.toReversed(), Description: 'd' });
  expect(error?.message).toContain('another request');
});

test('the WebSocket refuses Latin-1 in binary and in text messages', async () => {
  const socket = await daemon.socket();
  const request = toLatin1({ id: 1, action: 'CreateKey', params: { Description: 'Müller' } });
  socket.raw(request);
  expect((await socket.until(() => true)).error?.code).toBe('SerializationException');
  socket.webSocket.send(request, { binary: false });
  expect(await socket.closed()).toBe(1007);
});

test('so do S3 and the Query protocol', async () => {
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const s3 = new S3({
    endpoint: (await daemon.status()).endpoints.aws,
    region: 'us-east-1',
    credentials,
  });
  await s3.createBucket({ Bucket: 'files' });
  const put = (more: object) =>
    s3.putObject({
      Bucket: 'files',
      Key: 'a',
      Body: 'a',
      ServerSideEncryption: 'aws:kms',
      ...more,
    });
  const SSEKMSEncryptionContext = toLatin1({ owner: 'Müller' }).toString('base64');
  await expect(put({ SSEKMSEncryptionContext })).rejects.toThrow('UTF-8');
  await expect(put({ Tagging: 'owner=M%FCller' })).rejects.toThrow('UTF-8');
  await put({ Tagging: 'owner=M%C3%BCller' });
  expect(() => readQuery('Value=M%FCller', Buffer.of())).toThrow('UTF-8');
});

test.each([
  String.raw`encrypt - --key app --context $'owner=M\xfcller'`,
  String.raw`call CreateKey $'{"Description": "M\xfcller"}'`,
])('so does keyspan %s', async (line) => {
  expect((await inShell(`keyspan ${line} --home ${daemon.home.root}`)).stderr).toContain('UTF-8');
});

test('an argument may contain the replacement character itself', async () => {
  const line = `call CreateKey '{"Description": "M\uFFFDller"}' --home ${daemon.home.root}`;
  expect((await inShell(`keyspan ${line}`)).stdout).toContain('M\uFFFDller');
});
