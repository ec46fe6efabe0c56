// A request that takes over its connection and announces a body reaches its listener in a wrapper,
// which has no certificate and repeats the socket's errors.
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import type { StatusDocument } from '../../src/protocol/keyspan/operator.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

const UPGRADE = [
  'GET /v1/us-east-1 HTTP/1.1',
  'Host: 127.0.0.1',
  'Connection: Upgrade',
  'Upgrade: websocket',
  'Sec-WebSocket-Version: 13',
  `Sec-WebSocket-Key: ${btoa('0123456789abcdef')}`,
  'Sec-WebSocket-Protocol: keyspan.v1.json',
  // `--auth any` accepts this, except in the tunnel
  'Authorization: AWS4-HMAC-SHA256 Credential=anyone/20260101/us-east-1/kms/aws4_request',
];
const BODIES = ['Content-Length: 1', 'Transfer-Encoding: chunked'];

let daemon: DaemonFixture;
let status: StatusDocument;
let consoleUrl: string;

beforeAll(async () => {
  const ports = { port: 0, xksPort: 0, metrics: 0, pkcs11Port: 0 };
  daemon = await DaemonFixture.start({ hsms: 1, auth: 'any', ...ports });
  status = await daemon.status();
  consoleUrl = (await callOperator(daemon.home, 'ConsoleOpen', { port: 0 })).url;
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

interface Client {
  readonly tcp: Socket;
  /** the same, or the TLS connection inside it */
  readonly socket: Socket;
}

function dial(url = ''): Client {
  const { hostname, port } = new URL(url);
  const tcp = connect({ host: hostname, port: Number(port), allowHalfOpen: true });
  onTestFinished(() => void tcp.destroy());
  return { tcp, socket: tcp.on('error', () => undefined) };
}

function secure({ tcp }: Client, identity: ConnectionOptions = {}): Client {
  const options = { socket: tcp, rejectUnauthorized: false, allowHalfOpen: true, ...identity };
  return { tcp, socket: connectTls(options).on('error', () => undefined) };
}

/** @returns the status of the response, or 0 if there is none */
function send({ socket }: Client, lines: readonly string[]): Promise<number> {
  socket.write([...lines, '', ''].join('\r\n'));
  return new Promise((resolve) => {
    socket.once('data', (chunk) => resolve(Number(/^HTTP\/1.1 (\d+)/.exec(chunk)?.[1] ?? 0)));
    for (const event of ['end', 'close']) socket.once(event, () => resolve(0));
  });
}

const formatConnect = () => [`CONNECT ${status.cluster.id}:2225 HTTP/1.1`, 'Host: 127.0.0.1'];

async function enterTunnel(): Promise<Client> {
  const client = dial(status.endpoints.aws);
  expect(await send(client, formatConnect())).toBe(200);
  return client;
}

function getIdentity(): ConnectionOptions {
  const { certificate, privateKey } = daemon.pems();
  return { cert: certificate, key: privateKey };
}

async function resetAndExpectDaemon({ tcp }: Client): Promise<void> {
  if (!tcp.destroyed) await once(tcp.resetAndDestroy(), 'close');
  // by its second answer, the daemon has seen the reset
  await daemon.status();
  await daemon.status();
}

const openEni = () => dial(status.endpoints.websocket[0]);

describe.each([
  ['an ENI', async () => secure(openEni()), 101, 400],
  ['an ENI with a certificate', async () => secure(openEni(), getIdentity()), 101, 400],
  ['the tunnel', async () => secure(await enterTunnel()), 401, 401],
  [
    'the tunnel with a certificate',
    async () => secure(await enterTunnel(), getIdentity()),
    101,
    400,
  ],
])('an upgrade at %s', (_listener, open, withoutBody, withBody) => {
  test.each([
    ['X-No-Body: 1', withoutBody],
    ['Content-Length: 0', withoutBody],
    ...BODIES.map((header) => [header, withBody]),
  ])('with %s gets %i, and may be reset', async (header, expected) => {
    const client = await open();
    expect(await send(client, [...UPGRADE, header])).toBe(expected);
    await resetAndExpectDaemon(client);
  });

  test('cannot hide its body behind many headers', async () => {
    const padding = Array<string>(2_000).fill('a: b');
    expect(await send(await open(), [...UPGRADE, ...padding, BODIES[0]])).toBe(withBody);
  });
});

describe.each([
  ['the AWS endpoint', () => dial(status.endpoints.aws)],
  ['the AWS endpoint over HTTPS', () => secure(dial(status.endpoints.aws))],
  ['an ENI', () => secure(openEni())],
  ['the XKS proxy', () => secure(dial(status.endpoints.xks))],
  ['the console', () => dial(consoleUrl)],
  ['the metrics', () => dial(status.endpoints.metrics)],
  ['the PKCS #11 port', () => dial(`tcp://${status.endpoints.pkcs11Address}`)],
])('%s', (_listener, open) => {
  test.each(BODIES)('survives the reset of a CONNECT with %s', async (header) => {
    const client = open();
    await send(client, [...formatConnect(), header]);
    await resetAndExpectDaemon(client);
  });

  test.each(BODIES)('does not switch protocols for an upgrade with %s', async (header) => {
    const client = open();
    // a listener that ignores the upgrade may wait for the body
    const answered = send(client, [...UPGRADE, header]);
    client.socket.write('0\r\n\r\n');
    expect(await answered).not.toBe(101);
    await resetAndExpectDaemon(client);
  });
});
