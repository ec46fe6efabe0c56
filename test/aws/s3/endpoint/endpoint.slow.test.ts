import { GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { connect, type LookupFunction, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { pause } from '../../../../src/core/deadline.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { wire } from '../../../support/aws/aws-request.js';
import { query } from '../../../support/aws/query-client.js';
import {
  customerKey,
  md5,
  outcome,
  S3Scene,
  textOf,
  withKms,
} from '../../../support/aws/s3-scene.js';

let scene: S3Scene;
let s3: S3Scene['s3'];
const Bucket = 'letters';
beforeAll(async () => {
  scene = await S3Scene.open(
    { s3RequireTls: true },
    { buckets: [{ name: Bucket, allowSseC: true }] },
  );
  ({ s3 } = scene);
  await s3.putObject({ Bucket, Key: 'a', Body: 'dear bob' });
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const UNSIGNED = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };

/** Sends the head of a signed request. */
async function begin(line: string, headers: Record<string, string>): Promise<Socket> {
  const signed = Object.entries(await scene.sign(line, { headers: { ...UNSIGNED, ...headers } }));
  const socket = connect(Number(new URL(scene.url).port), '127.0.0.1');
  socket.write([`${line} HTTP/1.1`, ...signed.map((pair) => pair.join(': ')), '\r\n'].join('\r\n'));
  return socket;
}
const firstAnswer = async (socket: Socket): Promise<string> => String(await once(socket, 'data'));

describe('a bucket is addressed', () => {
  test.each(['localhost', 's3.localhost'])('by its virtual host under %s', async (host) => {
    const hosts: string[] = [];
    const lookup: LookupFunction = (name, _options, done) => {
      hosts.push(name);
      done(null, [{ address: '127.0.0.1', family: 4 }]);
    };
    const requestHandler = { httpAgent: new Agent({ lookup }) };
    const client = scene.as('test', {
      endpoint: scene.url.replace('127.0.0.1', host),
      requestHandler,
    });
    await client.putObject({ Bucket, Key: 'public/ping', Body: host });
    expect(await textOf(s3.getObject({ Bucket, Key: 'public/ping' }))).toBe(host);
    expect((await client.listObjectsV2({ Bucket, Prefix: 'public' })).KeyCount).toBe(1);
    expect((await client.listBuckets()).Buckets?.[0]?.Name).toBe(Bucket);
    expect(new Set(hosts)).toEqual(new Set([`${Bucket}.${host}`, host]));
  });

  test("even if it has the name of one of Keyspan's routes", async () => {
    for (const name of ['public', 'ping']) {
      const object = { Bucket: name, Key: 'customerCA.crt' };
      await s3.createBucket(object);
      await s3.putObject({ ...object, Body: 'mine' });
      const url = await getSignedUrl(s3, new GetObjectCommand(object));
      expect((await wire(url)).text).toBe('mine');
    }
    expect((await scene.raw('GET /ping')).text).toContain('<Key>customerCA.crt</Key>');
    expect(await wire(`${scene.url}/ping`)).toMatchObject({ status: 200, text: '' });
    expect((await wire(`${scene.url}/public/customerCA.crt`)).text).toContain('BEGIN CERTIFICATE');
  });
});

describe('a signature', () => {
  test.each([
    [{ secretAccessKey: 'wrong' }, 'SignatureDoesNotMatch'],
    [{ accessKeyId: 'unknown' }, 'InvalidAccessKeyId'],
    [{ sessionToken: 'wrong' }, 'InvalidToken'],
    [{ date: new Date(Date.now() - 3_600_000) }, 'RequestTimeTooSkewed'],
    [{ region: 'auto' }, 'AuthorizationHeaderMalformed'],
    [{ applyChecksum: false }, 'InvalidRequest'],
  ])('with %j is refused with %s', async (options, code) => {
    expect(await scene.raw('GET /letters/a', options)).toMatchObject({ code });
  });

  test('covers the path, the headers and the body', async () => {
    const headers = await scene.sign('PUT /letters/b', { body: 'one' });
    const send = async (path: string, more: object, body: string): Promise<string> =>
      (await wire(scene.url + path, { method: 'PUT', headers: { ...headers, ...more }, body }))
        .text;
    expect(await send('/letters/./b', {}, 'one')).toContain('SignatureDoesNotMatch');
    expect(await send('/letters/b', { 'x-amz-acl': 'private' }, 'one')).toContain('not signed');
    expect(await send('/letters/b', {}, 'two')).toContain('XAmzContentSHA256Mismatch');
    expect(await outcome(s3.headObject({ Bucket, Key: 'b' }))).toMatch(/^404/);
  });

  test('may come with a session token, also in a URL', async () => {
    const session = await query(scene.url, 'sts', 'GetSessionToken');
    const [accessKeyId = '', secretAccessKey = '', sessionToken] = [
      'AccessKeyId',
      'SecretAccessKey',
      'SessionToken',
    ].flatMap((name) => session.all(name));
    const client = scene.as('test', {
      credentials: { accessKeyId, secretAccessKey, sessionToken },
    });
    expect(await textOf(client.getObject({ Bucket, Key: 'a' }))).toBe('dear bob');
    const url = await getSignedUrl(client, new GetObjectCommand({ Bucket, Key: 'a' }));
    expect(url).toContain('X-Amz-Security-Token=');
    expect((await wire(url)).text).toBe('dear bob');
  });

  test('in a URL allows one request until it expires', async () => {
    const object = { Bucket, Key: 'signed é+(1)' };
    const put = await getSignedUrl(s3, new PutObjectCommand({ ...object, Metadata: { a: 'b c' } }));
    expect((await fetch(put, { method: 'PUT', body: '<script>' })).status).toBe(200);
    const command = new GetObjectCommand({ ...object, ResponseContentType: 'text/html' });
    const url = await getSignedUrl(s3, command);
    const { headers, text: body } = await wire(url.replace('%28', '('));
    expect(body).toBe('<script>');
    expect(headers).toMatchObject({ 'x-amz-meta-a': 'b c', 'content-security-policy': 'sandbox' });
    expect((await wire(url.replace('html', 'plain'))).text).toContain('SignatureDoesNotMatch');
    expect((await wire(url, { method: 'DELETE' })).text).toContain('SignatureDoesNotMatch');
    expect((await wire(url, { headers: { origin: 'https://example.com' } })).status).toBe(403);
    const old = { expiresIn: 60, signingDate: new Date(Date.now() - 61_000) };
    expect((await wire(await getSignedUrl(s3, command, old))).text).toContain(
      'Request has expired',
    );
  });
});

test('with s3RequireTls, SSE-KMS and SSE-C need HTTPS', async () => {
  const httpsAgent = new TlsAgent({ ca: readFileSync(scene.daemon.home.customerCa) });
  const endpoint = scene.url.replace('http:', 'https:');
  const secure = scene.as('test', { endpoint, requestHandler: { httpsAgent } });
  const key = customerKey();
  for (const [encryption, forReading] of [
    [withKms(), {}],
    [key, key],
  ]) {
    const [object, insecure] = [{ Bucket, Key: 'tls' }, /must be made over a secure connection/];
    expect(await outcome(s3.putObject({ ...object, Body: 'a', ...encryption }))).toMatch(insecure);
    await secure.putObject({ ...object, Body: 'a', ...encryption });
    expect(await textOf(secure.getObject({ ...object, ...forReading }))).toBe('a');
    expect(await outcome(s3.getObject({ ...object, ...forReading }))).toMatch(insecure);
  }
});

test.each(['GET /letters/a', 'HEAD /letters/a', 'GET /letters'])(
  '%s may state the checksum of its empty body, as the SDK for Java does',
  async (line) => {
    const send = (crc: string) => scene.raw(line, { headers: { 'x-amz-checksum-crc32': crc } });
    expect(await send('AAAAAA==')).toMatchObject({ status: 200 });
    expect(await send('NSRBwg==')).toMatchObject({ status: 501 });
  },
);

describe('a bad upload changes nothing', () => {
  const expectUnchanged = async (upload: () => Promise<unknown>): Promise<void> => {
    const before = scene.files();
    await upload();
    await expect.poll(() => scene.files().filter((file) => !before.includes(file))).toEqual([]);
    expect(await textOf(s3.getObject({ Bucket, Key: 'a' }))).toBe('dear bob');
  };
  const chunked = (length: number) => ({
    'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'x-amz-decoded-content-length': String(length),
    'x-amz-trailer': 'x-amz-checksum-crc32',
  });
  const TRAILER = '0\r\nx-amz-checksum-crc32:NSRBwg==\r\n\r\n';

  test.each<[string, Record<string, string>, string]>([
    ['BadDigest', { 'content-md5': md5('other', 'base64') }, 'abc'],
    ['InvalidDigest', { 'content-md5': 'abc' }, 'abc'],
    ['BadDigest', { 'x-amz-checksum-crc64nvme': 'AAAAAAAAAAA=' }, 'abc'],
    ['InvalidRequest', { 'x-amz-checksum-crc32': 'abc' }, 'abc'],
    ['InvalidRequest', { 'x-amz-checksum-crc32': 'NSRBwg==', 'x-amz-checksum-sha1': 'a' }, 'abc'],
    ['MissingContentLength', { 'transfer-encoding': 'chunked' }, 'abc'],
    ['BadDigest', chunked(3), `3\r\nabd\r\n${TRAILER}`],
    ['IncompleteBody', chunked(2), `3\r\nabc\r\n${TRAILER}`],
    ['IncompleteBody', chunked(4), `3\r\nabc\r\n${TRAILER}`],
    ['IncompleteBody', chunked(3), '3\r\nabc\r\n'],
    ['IncompleteBody', chunked(3), 'f'.repeat(100_000)],
    ['MalformedTrailerError', chunked(3), '3\r\nabc\r\n0\r\n\r\n'],
    ['MalformedTrailerError', chunked(3), `3\r\nabc\r\n${TRAILER}other:a\r\n`],
    ['EntityTooLarge', chunked(LIMITS.s3_body_max_bytes + 1), ''],
  ])('%s for %j', (code, headers, body) =>
    expectUnchanged(async () => {
      expect(await scene.raw('PUT /letters/a', { headers, body })).toMatchObject({ code });
    }),
  );

  test('if its client disconnects halfway', () =>
    expectUnchanged(async () => {
      const count = scene.files().length;
      const socket = await begin('PUT /letters/a', { 'content-length': '2000000' });
      socket.write(Buffer.alloc(1_000_000));
      await expect.poll(() => scene.files().length).toBeGreaterThan(count);
      socket.destroy();
    }));

  test('and is refused before its body is sent, if the client waits', async () => {
    const headers = { 'content-length': '3', expect: '100-continue' };
    expect(await text(await begin('PUT /absent/a', headers))).toMatch(/^HTTP\/1.1 404/);
    const socket = await begin('PUT /letters/continued', headers);
    expect(await firstAnswer(socket)).toMatch(/^HTTP\/1.1 100/);
    socket.write('abc');
    expect(await firstAnswer(socket)).toMatch(/^HTTP\/1.1 200/);
    socket.destroy();
  });
});

/** Takes all of S3's places with uploads that stop after `sent`. */
async function stallUploads(sent: string): Promise<Socket[]> {
  const headers = { 'content-length': '3', expect: '100-continue' };
  const stall = async (): Promise<Socket> => {
    const socket = await begin('PUT /letters/stalled', headers);
    await firstAnswer(socket);
    socket.on('error', () => undefined).write(sent);
    return socket.resume();
  };
  return await Promise.all(Array.from({ length: LIMITS.s3_inflight_max }, stall));
}

test('stalled uploads are limited, and do not throttle KMS', async () => {
  const sockets = await stallUploads('a');
  expect(await outcome(s3.getObject({ Bucket, Key: 'a' }))).toMatch(/^503 SlowDown/);
  expect(await outcome(scene.kms.listKeys())).toBe('ok');
  for (const socket of sockets) socket.destroy();
  await expect.poll(() => outcome(s3.getObject({ Bucket, Key: 'a' }))).toBe('ok');
});

test('an upload that sends nothing gives its place to another request', async () => {
  const sockets = await stallUploads('');
  await pause(LIMITS.arrival_grace_ms);
  expect(await outcome(s3.getObject({ Bucket, Key: 'a' }))).toBe('ok');
  for (const socket of sockets) socket.destroy();
});

test.each([
  ['<!DOCTYPE a [<!ENTITY e "x">]><Tagging><TagSet>&e;</TagSet></Tagging>', 'type declaration'],
  ['<Tagging><TagSet>&e;</TagSet></Tagging>', 'undefined entity'],
  ['<a>'.repeat(100_000), 'nested too deeply'],
  [`<Tagging>${'<a/>'.repeat(100_000)}</Tagging>`, 'too many elements'],
  ['<Tagging><TagSet></Tagging>', 'MalformedXML'],
  ['<Tagging><TagSet/><Extra/></Tagging>', 'Tagging cannot contain Extra'],
  ['<Tagging><TagSet/><TagSet/></Tagging>', 'TagSet must appear only once'],
  ['<Tagging a="b"><TagSet/></Tagging>', 'the attribute a'],
  ['', 'MalformedXML'],
  [' '.repeat(LIMITS.s3_xml_max_bytes + 1), 'MaxMessageLengthExceeded'],
])('bad XML is refused (%#)', async (body, expected) => {
  const headers = { connection: 'keep-alive' };
  const { status, text: answer } = await scene.raw('PUT /letters?tagging', { body, headers });
  expect([status, answer]).toEqual([400, expect.stringContaining(expected)]);
});

test.each<[string, Record<string, string>]>([
  ['PUT /letters/b', { 'x-amz-checksum-algorithm': 'SHA256' }],
  [
    'PUT /letters/b',
    { 'x-amz-copy-source': 'letters/a', 'x-amz-object-annotation-directive': 'COPY' },
  ],
  ['DELETE /letters/b', { 'x-amz-bypass-governance-retention': 'False' }],
])('%s with %j asks for what Keyspan does anyway', async (line, headers) => {
  const { code } = await scene.raw(line, { headers: { 'content-length': '0', ...headers } });
  expect(code).toBeUndefined();
});

test.each([
  ['/', '<Name>letters</Name>'],
  ['/letters', '<Key>a</Key>'],
  ['/letters/a', 'dear bob'],
])("GET %s may name the API's version, as libcloud does", async (path, expected) => {
  expect((await scene.raw(`GET ${path}?Version=2006-03-01`)).text).toContain(expected);
});

test('a signature for something that is not a region is told which one to use', async () => {
  const { text: answer } = await scene.raw('GET /', { region: 'US' });
  expect(answer).toContain('<Region>us-east-1</Region>');
});

describe('what Keyspan lacks is refused by name', () => {
  test.each<[string, Record<string, string>, string]>([
    ['PUT /letters?website', {}, 'PUT on the subresource &quot;website&quot;'],
    ['GET /letters?replication', {}, 'replication'],
    ['GET /letters/a?colour=red', {}, 'the query parameter &quot;colour&quot; in GetObject'],
    ['GET /letters/a?Version=3', {}, 'the query parameter &quot;Version&quot; in GetObject'],
    ['PUT /letters/a', { 'x-amz-object-lock-mode': 'a' }, 'x-amz-object-lock-mode in PutObject'],
    ['PUT /letters/a', { 'x-amz-grant-read': 'id=a' }, 'x-amz-grant-read'],
    ['PUT /letters/a', { 'x-amz-acl': 'public-read' }, 'the ACL public-read'],
    ['PUT /letters/a', { 'x-amz-storage-class': 'GLACIER' }, 'the storage class GLACIER'],
    ['PUT /letters/a', { 'if-unmodified-since': 'a' }, 'if-unmodified-since'],
    ['PUT /locked', { 'x-amz-bucket-object-lock-enabled': 'true' }, 'object-lock-enabled: true'],
    ['DELETE /letters/a', { 'x-amz-bypass-governance-retention': 'true' }, 'retention: true'],
    ['GET /letters/a', { 'x-amz-server-side-encryption': 'AES256' }, 'is not supported for this'],
    ['POST /letters', { 'content-type': 'multipart/form-data' }, 'POST Object'],
  ])('%s with %j', async (line, headers, expected) => {
    expect((await scene.raw(line, { headers })).text).toContain(expected);
  });
});
