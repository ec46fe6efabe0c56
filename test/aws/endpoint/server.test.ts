import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { AuditLog } from '../../../src/audit/audit-log.js';
import { Events } from '../../../src/audit/events.js';
import { SEAL_START } from '../../../src/core/audit-seal.js';
import { systemClock } from '../../../src/core/clock.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import { AWS_JSON } from '../../../src/aws/endpoint/json-codec.js';
import { rpcCodec } from '../../../src/aws/endpoint/rpc-codec.js';
import { AwsServer, type AwsServerOptions } from '../../../src/aws/endpoint/server.js';
import type { AwsOperations } from '../../../src/aws/endpoint/service.js';
import type { AccessKey } from '../../../src/auth/callers/credentials.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { awsRequest, wire } from '../../support/aws/aws-request.js';
import { signedHeaders } from '../../support/aws/sigv4-signer.js';
import { silentLog } from '../../support/silent-log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ROOT: AccessKey = {
  id: 'test',
  secret: Buffer.from('test'),
  principal: parsePrincipal('arn:aws:iam::123456789012:root'),
};

interface Scene {
  readonly url: string;
  readonly server: AwsServer;
  /** requests that reached the service */
  readonly asked: unknown[];
  /** how many times the service's operations were loaded */
  readonly loads: { readonly count: number };
  readonly publicDirectory: string;
  /** closes the audit log and reads its lines */
  readonly lines: () => Promise<Record<string, unknown>[]>;
}

/** Starts an AWS server with one service, which echoes its request or runs `perform`. */
async function scene(
  perform?: AwsOperations['perform'],
  more: Pick<AwsServerOptions, 'trustServiceHeader' | 's3'> = {},
): Promise<Scene> {
  const directory = temporaryDirectory();
  const log = await AuditLog.open(join(directory, 'audit'));
  onTestFinished(() => log[Symbol.asyncDispose]());
  const publicDirectory = join(directory, 'public');
  mkdirSync(publicDirectory);
  const asked: unknown[] = [];
  const loads = { count: 0 };
  const echo: AwsOperations['perform'] = async (action, params, caller) => {
    asked.push({ action, params, region: caller.region, principal: caller.principal.arn });
    return { Action: action };
  };
  const server = new AwsServer({
    services: [
      {
        target: 'Service',
        signingName: 'cloudhsm',
        load: async () => {
          loads.count += 1;
          return { perform: perform ?? echo };
        },
      },
    ],
    keys: { find: (id) => (id === ROOT.id ? ROOT : undefined) },
    ...more,
    publicDirectory,
    identity: () => Promise.reject(new Error('only HTTP here')),
    isReady: () => true,
    clock: systemClock(),
    events: new Events(log, systemClock()),
    log: silentLog(),
  });
  onTestFinished(() => server[Symbol.asyncDispose]());
  const lines = async (): Promise<Record<string, unknown>[]> => {
    await log[Symbol.asyncDispose]();
    const text = readFileSync(join(directory, 'audit', 'audit.jsonl'), 'utf8');
    return text
      .trimEnd()
      .split('\n')
      .filter((line) => !line.startsWith(SEAL_START))
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  };
  return { url: await server.listen(0), server, asked, loads, publicDirectory, lines };
}

describe('a signed request', () => {
  test('reaches its service with the caller and the region', async () => {
    const { url, asked } = await scene();
    expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
    const request = { target: 'Service.DoThis', body: { Äpfel: [1] }, region: 'eu-west-3' };
    const { status, headers, json } = await awsRequest(url, request);
    expect([status, json]).toEqual([200, { Action: 'DoThis' }]);
    expect(headers['content-type']).toBe('application/x-amz-json-1.1');
    expect(headers['x-amzn-requestid']).toMatch(/^[0-9a-f-]{36}$/);
    expect(asked).toEqual([
      {
        action: 'DoThis',
        params: { Äpfel: [1] },
        region: 'eu-west-3',
        principal: 'arn:aws:iam::123456789012:root',
      },
    ]);
  });

  const WAY = ['s3.eu-west-3.amazonaws.com', 'arn:aws:s3:::letters', 'vpc-1'];
  const NOTHING = [undefined, undefined, undefined, false];

  test.each([
    // a service always uses TLS
    [true, [...WAY, true]],
    [false, NOTHING],
    [undefined, NOTHING],
  ])('carries its origin only if the header is trusted: %s', async (trust, expected) => {
    const origins: unknown[] = [];
    const perform: AwsOperations['perform'] = async (_action, _params, { origin }) => {
      origins.push([origin.viaService, origin.sourceArn, origin.vpcEndpoint?.vpc, origin.isSecure]);
      return {};
    };
    const { url } = await scene(perform, { trustServiceHeader: trust });
    const [service = '', arn = '', vpc = ''] = WAY;
    const extra = {
      'x-keyspan-via-service': service,
      'x-keyspan-source-arn': arn,
      'x-keyspan-source-vpc': vpc,
    };
    await awsRequest(url, { target: 'Service.A', extra });
    await awsRequest(url, { target: 'Service.A' });
    expect(origins).toEqual([expected, NOTHING]);
  });

  test('may be empty, and may not exceed the size limit', async () => {
    const { url, asked } = await scene();
    expect((await awsRequest(url, { target: 'Service.A', body: '' })).status).toBe(200);
    expect(asked).toMatchObject([{ params: {} }]);
    const text = (length: number): string => `"${'x'.repeat(length - 2)}"`;
    const longest = text(LIMITS.request_size_max_bytes);
    expect((await awsRequest(url, { target: 'Service.A', body: longest })).status).toBe(200);
    const tooLong = await awsRequest(url, { target: 'Service.A', body: `${longest} ` });
    expect([tooLong.status, tooLong.json]).toEqual([
      413,
      {
        __type: 'RequestEntityTooLargeException',
        message: 'A request must not be larger than 262144 bytes.',
      },
    ]);
  });

  test.each([
    ['not JSON', '{'],
    ['not UTF-8', Buffer.from([0x22, 0xff, 0x22])],
  ])('is rejected when the body is %s', async (problem, body) => {
    const { url, asked } = await scene();
    const { status, json } = await awsRequest(url, { target: 'Service.A', body });
    expect([status, json]).toEqual([
      400,
      { __type: 'SerializationException', message: `The body is ${problem}.` },
    ]);
    expect(asked).toEqual([]);
  });

  test.each(['x', 'Other.A', 'Service', 'Service.', '.A', 'Service.A.B', 'service.A'])(
    'to the target %j is unknown',
    async (target) => {
      const { url, asked } = await scene();
      const { status, json } = await awsRequest(url, { target });
      expect([status, json]).toMatchObject([400, { __type: 'UnknownOperationException' }]);
      expect(asked).toEqual([]);
    },
  );

  test('loads the operations on first use, not at start or for a refused request', async () => {
    const { url, loads } = await scene();
    await awsRequest(url, { target: 'Service.A', signed: false });
    await awsRequest(url, { target: 'Other.A' });
    expect(loads.count).toBe(0);
    await awsRequest(url, { target: 'Service.A' });
    expect(loads.count).toBe(1);
  });

  test('must have headers within the size limit', async () => {
    const { url, asked } = await scene();
    const extra = { 'x-long': 'x'.repeat(LIMITS.aws_header_max_bytes) };
    expect((await awsRequest(url, { target: 'Service.A', extra })).status).toBe(431);
    expect(asked).toEqual([]);
  });

  test('may be chunked, pipelined, sent after 100 Continue, or use HTTP 1.0', async () => {
    const { url, asked } = await scene();
    const { host, port } = new URL(url);
    const body = '{"a":"b"}';
    const headers = { host, 'x-amz-target': 'Service.A', 'content-type': 'application/json' };
    const signed = await signedHeaders({ method: 'POST', path: '/', headers, body });
    const head = Object.entries(signed).map(([name, value]) => `${name}: ${value}\r\n`);
    const sent = (version: string, more: string, content = body): string =>
      `POST / HTTP/${version}\r\n${head.join('')}${more}\r\n\r\n${content}`;
    const length = `Content-Length: ${body.length}`;
    const socket = connect(Number(port), '127.0.0.1');
    const chunks = `4\r\n${body.slice(0, 4)}\r\n5\r\n${body.slice(4)}\r\n0\r\n\r\n`;
    socket.write(sent('1.1', 'Transfer-Encoding: chunked', chunks));
    socket.write(sent('1.1', `Expect: 100-continue\r\n${length}`));
    socket.write(sent('1.0', length));
    const answers = (await text(socket)).split('HTTP/1.1 ').slice(1);
    expect(answers.map((answer) => answer.slice(0, 3))).toEqual(['200', '100', '200', '200']);
    expect(asked).toEqual(Array(3).fill(expect.objectContaining({ params: { a: 'b' } })));
  });

  test('is forgotten when the client disconnects', async () => {
    const { url, server, asked } = await scene();
    const socket = connect(Number(new URL(url).port), '127.0.0.1');
    socket.end('POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n{');
    await text(socket);
    expect(server.inflight).toBe(0);
    expect(asked).toEqual([]);
  });
});

describe('a refusal', () => {
  test.each([
    ['no signature', { signed: false }, 'MissingAuthenticationTokenException'],
    [
      'no signature and an unknown target',
      { signed: false, target: 'X.Y' },
      'UnknownOperationException',
    ],
    ['an unknown access key', { accessKeyId: 'AKIAOTHER' }, 'UnrecognizedClientException'],
    ['the wrong secret', { secretAccessKey: 'x' }, 'InvalidSignatureException'],
    ['the wrong service', { service: 'kms' }, 'InvalidSignatureException'],
    ['an old date', { date: new Date(Date.now() - 301_000) }, 'InvalidSignatureException'],
    ['an unknown target', { target: 'X.Y' }, 'UnknownOperationException'],
    ['a body that is not JSON', { body: '{' }, 'SerializationException'],
    [
      'a bad header',
      { extra: { authorization: 'Bearer x' }, signed: false },
      'IncompleteSignatureException',
    ],
  ])('for %s', async (_, changes, code) => {
    const { url, asked, lines } = await scene();
    const { status, headers, json } = await awsRequest(url, { target: 'Service.A', ...changes });
    expect([status, json]).toMatchObject([400, { __type: code }]);
    expect(json).toHaveProperty('message');
    expect(headers['x-amzn-requestid']).toBeDefined();
    expect(asked).toEqual([]);
    const [refusal, ...more] = await lines();
    expect(more).toEqual([]);
    if (refusal?.['event'] === undefined) {
      expect(refusal).toMatchObject({
        userIdentity: { type: 'Unknown' },
        eventName: 'A',
        errorCode: code,
        sourceIPAddress: '127.0.0.1',
        additionalEventData: { door: 'aws' },
        requestID: headers['x-amzn-requestid'],
      });
    } else {
      expect(refusal).toMatchObject({ event: 'client.refused', door: 'aws', code });
      expect(refusal).toMatchObject({ peer: '127.0.0.1' });
    }
  });

  test.each([
    ['GET', '/'],
    ['PUT', '/'],
    ['POST', '/x'],
    ['POST', '/?a=b'],
    ['GET', '/metrics'],
  ])('for %s %s', async (method, path) => {
    const { url } = await scene();
    const { status, json } = await wire(url + path, { method });
    expect([status, json]).toMatchObject([400, { __type: 'UnknownOperationException' }]);
  });

  test('by the service keeps its code; internal errors are hidden', async () => {
    const failures = [
      new KeyspanError('CloudHsmInvalidRequestException', 'no'),
      new KeyspanError('VaultUnavailable', 'secret of the inside'),
      new Error('secret of the inside'),
    ];
    const { url } = await scene(async () => {
      throw failures.shift() ?? new Error('no more');
    });
    const ask = (): ReturnType<typeof awsRequest> => awsRequest(url, { target: 'Service.A' });
    expect(await ask()).toMatchObject({
      status: 400,
      json: { __type: 'CloudHsmInvalidRequestException', Message: 'no' },
    });
    for (let count = 0; count < 2; count += 1) {
      expect(await ask()).toMatchObject({
        status: 500,
        json: { __type: 'InternalFailure', message: 'The request could not be processed.' },
      });
    }
  });

  test('when too many requests are in progress', async () => {
    let open = (): void => undefined;
    const gate = new Promise<void>((resolve) => {
      open = resolve;
    });
    const { url, server } = await scene(async () => {
      await gate;
      return {};
    });
    const ask = (): ReturnType<typeof awsRequest> => awsRequest(url, { target: 'Service.A' });
    const waiting = Array.from({ length: LIMITS.aws_inflight_max }, ask);
    await expect.poll(() => server.inflight, { timeout: 30_000 }).toBe(LIMITS.aws_inflight_max);
    expect(await ask()).toMatchObject({
      status: 400,
      json: { __type: 'ThrottlingException', message: 'Rate exceeded' },
    });
    open();
    for (const { status } of await Promise.all(waiting)) expect(status).toBe(200);
    expect(server.inflight).toBe(0);
  });
});

describe('a request from a web page', () => {
  const asked = 'authorization,x-amz-date,x-amz-target';

  test.each([
    'http://localhost:5173',
    'https://app.localhost',
    'http://127.0.0.1',
    'http://[::1]:80',
  ])('is accepted from this machine: %s', async (origin) => {
    const { url } = await scene();
    const headers = { origin, 'access-control-request-headers': asked };
    const preflight = await wire(`${url}/`, { method: 'OPTIONS', headers });
    expect([preflight.status, preflight.text]).toEqual([204, '']);
    expect(preflight.headers).toMatchObject({
      'access-control-allow-origin': origin,
      'access-control-allow-headers': asked,
      'access-control-allow-methods': 'GET, HEAD, POST, PUT, DELETE',
      'access-control-max-age': '172800',
    });
    const extra = { origin };
    const { status, headers: given } = await awsRequest(url, { target: 'Service.A', extra });
    expect([status, given['access-control-allow-origin']]).toEqual([200, origin]);
    expect(given['access-control-expose-headers']).toBe('x-amzn-RequestId, *');
    const refused = await awsRequest(url, { target: 'X.Y', extra });
    expect(refused.headers['access-control-allow-origin']).toBe(origin);
  });

  test.each<Record<string, string>>([
    { origin: 'https://example.com' },
    { origin: 'http://localhost.example.com' },
    { origin: 'null' },
    { 'sec-fetch-site': 'cross-site' },
  ])('is refused from another machine, signed or not: %j', async (extra) => {
    const { url, asked: served } = await scene();
    for (const signed of [true, false]) {
      const { status, headers, json } = await awsRequest(url, {
        target: 'Service.A',
        extra,
        signed,
      });
      expect([status, json]).toEqual([
        400,
        {
          __type: 'AccessDeniedException',
          Message: 'Only web pages served from this machine may call Keyspan.',
        },
      ]);
      expect(headers).not.toHaveProperty('access-control-allow-origin');
    }
    const options = { method: 'GET', headers: extra };
    const image = await wire(`${url}/?Action=ListUsers&Version=2010-05-08`, options);
    expect([image.status, image.text]).toEqual([403, expect.stringContaining('AccessDenied')]);
    const preflight = await wire(`${url}/`, { method: 'OPTIONS', headers: extra });
    expect(preflight.headers).not.toHaveProperty('access-control-allow-origin');
    expect(served).toEqual([]);
  });
});

describe('GET /public/', () => {
  test('serves regular files by name', async () => {
    const { url, publicDirectory } = await scene();
    writeFileSync(join(publicDirectory, 'customerCA.crt'), 'PEM\n');
    const path = `${url}/public/customerCA.crt`;
    const { status, headers, text } = await wire(path);
    expect([status, text]).toEqual([200, 'PEM\n']);
    expect(headers).toMatchObject({
      'content-type': 'application/x-pem-file',
      'content-length': '4',
    });
    expect(await wire(path, { method: 'HEAD' })).toMatchObject({ status: 200, text: '' });
  });

  test('serves nothing else', async () => {
    const { url, publicDirectory } = await scene();
    writeFileSync(join(publicDirectory, '..', 'secret.key'), 'secret');
    writeFileSync(join(publicDirectory, '.hidden'), 'secret');
    writeFileSync(join(publicDirectory, 'large'), Buffer.alloc(LIMITS.public_file_max_bytes + 1));
    symlinkSync(join(publicDirectory, '..', 'secret.key'), join(publicDirectory, 'link.crt'));
    mkdirSync(join(publicDirectory, 'folder'));
    writeFileSync(join(publicDirectory, 'folder', 'inner.crt'), 'secret');
    const names = ['', '../secret.key', '..%2fsecret.key', '.hidden', 'link.crt', 'folder'];
    for (const name of [...names, 'folder/inner.crt', 'absent.crt', 'large', '%00', 'a?b']) {
      const { status, text } = await wire(`${url}/public/${name}`);
      expect([status, text], name).toEqual([404, 'File not found.\n']);
    }
    expect(await wire(`${url}/public/x`, { method: 'POST' })).toMatchObject({ status: 400 });
  });
});

test('an unavailable port is named in the error', async () => {
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => new Promise<void>((resolve) => other.close(() => resolve())));
  const { port } = other.address() as { port: number };
  const { server } = await scene();
  await server[Symbol.asyncDispose]();
  await expect(server.listen(port)).rejects.toThrow(
    expect.objectContaining({
      code: 'KeyspanConfig',
      message: `Cannot listen on port ${port} of 127.0.0.1: the port is in use.`,
    }),
  );
});

describe('S3', () => {
  const scope = (name: string): string => `a/20300101/us-east-1/${name}/aws4_request`;
  const signed = (name: string) => ({ authorization: `X Credential=${scope(name)}` });
  const s3: AwsServerOptions['s3'] = async () => ({
    ...rpcCodec(AWS_JSON, []),
    verify: () => ({}),
    perform: async () => ({ status: 418, headers: [], body: '' }),
  });

  test.each([
    [418, 'GET /', signed('s3')],
    [418, 'GET /ping', signed('s3')],
    [418, 'GET /public/a', { authorization: 'AWS test:signature' }],
    [418, `GET /public/a?X-Amz-Credential=${encodeURIComponent(scope('s3'))}`, {}],
    [418, 'GET /public/a?AWSAccessKeyId=test', {}],
    [418, 'PUT /letters/a', {}],
    [200, 'GET /ping', {}],
    [404, 'GET /public/a', {}],
    [400, 'GET /functions', signed('lambda')],
  ])('gets only its own requests: %i for %s', async (status, line, headers) => {
    const { url } = await scene(undefined, { s3 });
    const [method, path] = line.split(' ');
    expect(await wire(url + path, { method, headers })).toMatchObject({ status });
  });

  test.each([
    ['POST /', 408],
    ['PUT /letters/a', 418],
  ])('does not lift the time limit for an unread body: %s', async (line, status) => {
    const { url } = await scene(undefined, { s3 });
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const ticks = setInterval(() => vi.advanceTimersByTime(LIMITS.handshake_timeout_ms), 10);
    onTestFinished(() => clearInterval(ticks));
    const socket = connect(Number(new URL(url).port), '127.0.0.1');
    socket.write(`${line} HTTP/1.1\r\nhost: a\r\ncontent-length: 2\r\n\r\n{`);
    expect(await text(socket)).toContain(`HTTP/1.1 ${status}`);
  });
});
