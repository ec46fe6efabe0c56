import type { ServerResponse } from 'node:http';
import { createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { deadlineIn } from '../../../src/core/deadline.js';
import { AllowedAddresses } from '../../../src/protocol/xks/allowed-addresses.js';
import type { XksFault } from '../../../src/protocol/xks/failure.js';
import { ProxyClient, type ProxySettings } from '../../../src/protocol/xks/proxy-client.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { ANSWER_MS } from '../../support/xks/external-key-stores.js';
import { sendJson, XksProxy, type Fault } from '../../support/xks/xks-proxy.js';

const requestMetadata = {
  kmsRequestId: 'a-request',
  kmsOperation: 'Encrypt',
  awsPrincipalArn: 'arn:aws:iam::123456789012:user/Alice',
  kmsKeyArn: 'arn:aws:kms:eu-central-1:123456789012:key/1',
};
const plaintext = Buffer.from('Hello World!');
const encryptionAlgorithm = 'AES_GCM';
const encrypt = { requestMetadata, plaintext, encryptionAlgorithm } as const;

let proxy: XksProxy;
let client: ProxyClient;
const settings = (changes: Partial<ProxySettings> = {}): ProxySettings => ({
  addresses: new AllowedAddresses(),
  ca: proxy.ca,
  answerMs: ANSWER_MS,
  ...changes,
});

beforeAll(async () => {
  proxy = await XksProxy.start();
  client = new ProxyClient(proxy.access, settings());
});
afterEach(() => {
  proxy.fault = undefined;
});
afterAll(async () => {
  client[Symbol.dispose]();
  await proxy[Symbol.asyncDispose]();
});

const catchFault = async (asked: Promise<unknown>): Promise<XksFault | undefined> =>
  asked.then(
    () => undefined,
    (error: { fault: XksFault }) => error.fault,
  );

test("a proxy that verifies AWS signatures accepts the client's", async () => {
  const health = await client.ask('GetHealthStatus', undefined, { requestMetadata });
  expect(health.ekmFleetDetails).toEqual([
    { id: 'ekm-0', model: 'crypto 1', healthStatus: 'ACTIVE' },
  ]);
  const metadata = await client.ask('GetKeyMetadata', 'external-1', { requestMetadata });
  expect(metadata).toMatchObject({ keySpec: 'AES_256', keyStatus: 'ENABLED' });
  const encrypted = await client.ask('Encrypt', 'external-1', encrypt);
  const again = { requestMetadata, encryptionAlgorithm, ...encrypted } as const;
  const decrypted = await client.ask('Decrypt', 'external-1', again);
  expect(decrypted.plaintext).toEqual(plaintext);
});

test('an error has the name that the proxy gave it', async () => {
  expect(await catchFault(client.ask('Encrypt', 'none', encrypt))).toBe('KeyNotFoundException');
  const access = { ...proxy.access, secretAccessKey: Buffer.from('another') };
  using stranger = new ProxyClient(access, settings());
  expect(await catchFault(stranger.health({ requestMetadata }))).toBe(
    'AuthenticationFailedException',
  );
});

const reply =
  (status: number, body: string, headers = {}): Fault =>
  (response) =>
    response.writeHead(status, headers).end(body);

const FAULTS: [string, Fault, XksFault][] = [
  ['answers nothing', () => undefined, 'TimedOut'],
  ['stops within its answer', (response) => response.write('{"plaintext"'), 'TimedOut'],
  ['ends the connection', (response) => response.destroy(), 'Unreachable'],
  ['answers garbage', reply(200, '\0\u0001<html>'), 'Malformed'],
  ['answers something else', reply(200, '{"plaintext":"AA=="}'), 'Malformed'],
  ['answers 10 MB', reply(200, 'x'.repeat(10 << 20)), 'Malformed'],
  ['answers an error without a name', reply(500, 'Internal Server Error'), 'Malformed'],
  ['answers an error of no known name', reply(400, '{"errorName":"Nope"}'), 'Malformed'],
  ['answers no HTTP', (response) => response.socket?.end('SSH-2.0-OpenSSH\r\n\r\n'), 'Malformed'],
  [
    'asks for patience',
    (response) => sendJson(response, 429, { errorName: 'ThrottlingException' }),
    'ThrottlingException',
  ],
];

describe('a proxy that', () => {
  test.each(FAULTS)('%s fails this request, and not the next', async (_, fault, expected) => {
    proxy.fault = fault;
    const deadline = deadlineIn(expected === 'TimedOut' ? 500 : ANSWER_MS);
    const asked = client.ask('Encrypt', 'external-1', encrypt, { deadline });
    expect(await catchFault(asked)).toBe(expected);
    proxy.fault = undefined;
    expect(await client.ask('Encrypt', 'external-1', encrypt)).toBeDefined();
  });

  test('is late gets the request once more, and one that refuses it does not', async () => {
    using hasty = new ProxyClient(proxy.access, settings({ answerMs: 500 }));
    const countRequests = async (fault: Fault, expected?: XksFault): Promise<number> => {
      const before = proxy.seen.length;
      proxy.fault = fault;
      expect(await catchFault(hasty.ask('Encrypt', 'external-1', encrypt))).toBe(expected);
      return proxy.seen.length - before;
    };
    expect(await countRequests(() => (proxy.fault = undefined))).toBe(2);
    expect(await countRequests(() => undefined, 'TimedOut')).toBe(2);
    const internal = reply(500, '{"errorName":"InternalException"}');
    expect(await countRequests(internal, 'InternalException')).toBe(1);
  });

  test('is late directly after a success has a transient failure', async () => {
    const askLate = (): Promise<unknown> => {
      proxy.fault = () => undefined;
      return client.ask('Encrypt', 'external-1', encrypt, { deadline: deadlineIn(50) });
    };
    await client.ask('Encrypt', 'external-1', encrypt);
    await expect(askLate()).rejects.toMatchObject({ isTransient: true });
    // a health check does not count as a success
    proxy.fault = undefined;
    await client.health({ requestMetadata });
    await expect(askLate()).rejects.toMatchObject({ isTransient: false });
  });

  test('answers none of many requests leaves no connection behind', async () => {
    using hasty = new ProxyClient(proxy.access, settings({ answerMs: 300 }));
    client[Symbol.dispose]();
    client = new ProxyClient(proxy.access, settings());
    proxy.fault = () => undefined;
    const asked = Array.from({ length: 80 }, () => catchFault(hasty.health({ requestMetadata })));
    const faults = new Set(await Promise.all(asked));
    expect([...faults].every((fault) => fault === 'TimedOut' || fault === 'Unreachable')).toBe(
      true,
    );
    const isEmpty = async (): Promise<true | undefined> =>
      (await proxy.connections()) === 0 ? true : undefined;
    expect(await eventually(isEmpty, 'all connections are closed')).toBe(true);
  });

  test('redirects is not followed', async () => {
    const before = proxy.seen.length;
    const location = `${proxy.endpoint}${proxy.uriPath}/health`;
    proxy.fault = reply(307, '', { location });
    expect(await catchFault(client.health({ requestMetadata }))).toBe('Malformed');
    expect(proxy.seen).toHaveLength(before + 1);
  });

  test('closed an idle connection gets the request on a new one', async () => {
    await client.health({ requestMetadata });
    proxy.dropConnections();
    expect(await catchFault(client.health({ requestMetadata }))).toBeUndefined();
  });
});

test.each<[string, Fault]>([
  ['closed', (response) => response.destroy()],
  ['silent', () => undefined],
])('if all idle connections are %s, only one of them is tried', async (_, forget) => {
  using pooled = new ProxyClient(proxy.access, settings({ answerMs: 2_000 }));
  const forgotten = new Set<Socket>();
  // each request is held until all have arrived, so that each has a connection of its own
  const held: ServerResponse[] = [];
  const refuse = reply(500, '{"errorName":"InternalException"}');
  proxy.fault = (response) => {
    if (held.push(response) >= 4) for (const waiting of held.splice(0)) refuse(waiting);
    forgotten.add(response.req.socket);
  };
  const ask = () => catchFault(pooled.health({ requestMetadata }));
  await Promise.all(Array.from({ length: 4 }, ask));

  let tried = 0;
  proxy.fault = (response) => {
    if (!forgotten.has(response.req.socket)) return refuse(response);
    tried += 1;
    return forget(response);
  };
  expect([await ask(), await ask()]).toEqual(['InternalException', 'InternalException']);
  expect(tried).toBe(1);
});

describe('a connection', () => {
  const reach = async (changes: Partial<ProxySettings>, endpoint = proxy.endpoint) => {
    using other = new ProxyClient({ ...proxy.access, endpoint }, settings(changes));
    return await catchFault(other.health({ requestMetadata }));
  };

  test('is made only to allowed addresses, even when a host name resolves to another one', async () => {
    const addresses = new AllowedAddresses(['10.0.0.0/8']);
    const before = proxy.seen.length;
    expect(await reach({ addresses })).toBe('AddressRefused');
    expect(await reach({ addresses }, `https://127.0.0.1:${proxy.port}`)).toBe('AddressRefused');
    expect(await reach({ addresses }, `https://127.1:${proxy.port}`)).toBe('AddressRefused');
    expect(proxy.seen).toHaveLength(before);
    expect(await reach({}, `https://127.0.0.1:${proxy.port}`)).toBeUndefined();
  });

  test('needs a certificate from a known CA', async () => {
    expect(await reach({ ca: undefined })).toBe('TlsRefused');
  });

  test('to a closed port, or to a server without TLS, is reported as such', async () => {
    const server = createServer((socket) => socket.end('hello').resume());
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const endpoint = `https://localhost:${(server.address() as AddressInfo).port}`;
    expect(await reach({}, endpoint)).toBe('TlsRefused');
    await new Promise((resolve) => server.close(resolve));
    expect(await reach({}, endpoint)).toBe('Unreachable');
  });

  test('presents a client certificate to a proxy that requests one', async () => {
    await using strict = await XksProxy.start({ requireClient: true });
    const ask = async (changes: Partial<ProxySettings>): Promise<XksFault | undefined> => {
      using other = new ProxyClient(strict.access, settings(changes));
      return await catchFault(other.health({ requestMetadata }));
    };
    expect(await ask({})).toBe('TlsRefused');
    const { certificate: cert, privateKey: key } = strict.client;
    expect(await ask({ identity: { cert, key } })).toBeUndefined();
  });
});

test('a failure has no secret or signature that the proxy echoes, because it is logged', async () => {
  const secret = proxy.access.secretAccessKey.toString();
  proxy.fault = (response) => {
    const errorMessage = `${secret} ${response.req.headers.authorization}`;
    sendJson(response, 500, { errorName: 'InternalException', errorMessage });
  };
  const failure = await client.ask('Encrypt', 'external-1', encrypt).catch((error) => error);
  for (const text of [failure.message, failure.stack]) {
    expect(text).toContain('InternalException: [secret hidden]');
    expect(text).not.toMatch(/[\da-f]{64}/);
  }
});
