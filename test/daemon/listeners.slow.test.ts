// @module-tag long
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { pause } from '../../src/core/deadline.js';
import { LIMITS } from '../../src/core/limits.js';
import { P11_SUBPROTOCOL, P11_STREAM_HEADER } from '../../src/protocol/keyspan/client-frames.js';
import { ResumableStream } from '../../src/core/streams/resumable-stream.js';
import { P11Client } from '../support/pkcs11/p11-client.js';
import { P11Fixture } from '../support/pkcs11/p11-fixture.js';
import { packageFile } from '../../src/core/package-file.js';
import type { FixtureOptions } from '../support/daemon/daemon-fixture.js';

/** The limits that every listener of the daemon has. */
type Listener = 'aws' | 'xks' | 'metrics' | 'eni' | 'operator' | 'pkcs11';

let fixture: P11Fixture;
let addresses: Record<Listener, { host: string; port: number } | { path: string }>;
let eni: URL;

async function start(options: FixtureOptions = {}): Promise<void> {
  fixture = await P11Fixture.start({ hsms: 1, port: 0, xksPort: 0, metrics: 0, ...options });
  const { endpoints } = await fixture.daemon.status();
  const parse = (url = ''): { host: string; port: number } => ({
    host: new URL(url).hostname,
    port: Number(new URL(url).port),
  });
  eni = new URL(endpoints.websocket[0] ?? '');
  addresses = {
    aws: parse(endpoints.aws),
    xks: parse(endpoints.xks),
    metrics: parse(endpoints.metrics),
    eni: parse(eni.href),
    operator: { path: fixture.daemon.home.operatorSocket },
    pkcs11: { path: fixture.socket },
  };
}

const ignoreErrors = <T extends Duplex>(stream: T): T => stream.on('error', () => undefined);
const openRaw = (name: Listener): Socket => ignoreErrors(connect(addresses[name]));
const closed = (stream: Duplex | WebSocket): Promise<unknown> =>
  new Promise((resolve) => void stream.once('close', resolve));

/** A unix socket refuses a connection while its backlog is full, where TCP would try again. */
async function connectPatiently(name: Listener): Promise<Socket> {
  for (; ; await pause(10)) {
    const socket = openRaw(name).resume();
    try {
      await once(socket, 'connect');
      return socket;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
    }
  }
}

/** Connects, with TLS where the listener needs it. */
function open(name: Listener): Socket {
  if (name !== 'xks' && name !== 'eni') return openRaw(name);
  const { ca } = fixture.daemon.pems();
  return ignoreErrors(connectTls({ ...addresses[name], ca, checkServerIdentity: () => undefined }));
}

async function openApplication(): Promise<{ webSocket: WebSocket; socket: Duplex }> {
  const { ca, certificate: cert, privateKey: key } = fixture.daemon.pems();
  const url = new URL(eni.pathname.replace('v1', 'p11'), eni);
  const headers = { [P11_STREAM_HEADER]: randomBytes(32).toString('base64url') };
  const webSocket = new WebSocket(url, P11_SUBPROTOCOL, { ca, cert, key, headers });
  webSocket.on('error', () => undefined);
  const [[upgrade]] = await Promise.all([once(webSocket, 'upgrade'), once(webSocket, 'open')]);
  return { webSocket, socket: (upgrade as { socket: Duplex }).socket };
}

describe('under a flood', () => {
  beforeAll(() => start());
  afterAll(() => fixture?.[Symbol.asyncDispose]());

  test.each([
    ['aws', LIMITS.aws_connections_max, ''],
    ['aws', LIMITS.aws_connections_max, '\x16\x03'],
    ['xks', LIMITS.xks_connections_max, ''],
    ['metrics', LIMITS.metrics_connections_max, ''],
    ['eni', LIMITS.connections_max, ''],
    ['operator', LIMITS.operator_connections_max, ''],
    ['pkcs11', LIMITS.p11_connections_max, ''],
  ] as const)('%s frees its %i slots when clients close after %j', async (name, max, sent) => {
    for (let i = 0; i < max + 8; i += 1) {
      const socket = await connectPatiently(name);
      socket.write(sent, () => socket.destroy());
      await closed(socket);
    }
    const socket = open(name);
    socket.write(name === 'pkcs11' ? Buffer.of(0) : 'GET /ping HTTP/1.1\r\nhost: a\r\n\r\n');
    const first = await Promise.race([once(socket, 'data'), closed(socket)]);
    expect(first).toEqual([expect.any(Buffer)]);
    socket.destroy();
  });

  test.each([
    ['aws', 'POST /'],
    ['metrics', 'GET /metrics'],
    ['operator', 'POST /v1/Status'],
  ] as const)(
    '%s answers a flood of pipelined requests without queueing it',
    async (name, line) => {
      const count = 1_000;
      const socket = open(name);
      let received = '';
      socket.on('data', (chunk: Buffer) => (received += chunk.toString()));
      socket.write(`${line} HTTP/1.1\r\nhost: a\r\ncontent-length: 2\r\n\r\n{}`.repeat(count));
      const statuses = (): string[] => received.match(/(?<=HTTP\/1\.1 )\d+/g) ?? [];
      await expect.poll(() => statuses().length).toBe(count);
      expect(statuses().slice(0, LIMITS.pipelined_requests_max)).not.toContain('429');
      expect(statuses()).toContain('429');
      socket.destroy();
    },
  );

  test('the XKS proxy serves pipelined requests up to the limit, and queues no flood', async () => {
    const socket = open('xks');
    let received = '';
    socket.on('data', (chunk: Buffer) => (received += chunk.toString()));
    const request = 'POST /kms/xks/v1/health HTTP/1.1\r\nhost: a\r\ncontent-length: 2\r\n\r\n{}';
    socket.write(request.repeat(LIMITS.pipelined_requests_max));
    await expect
      .poll(() => received.match(/errorName/g))
      .toHaveLength(LIMITS.pipelined_requests_max);
    expect(received).not.toContain('ThrottlingException');
    socket.write(request.repeat(1_000));
    await expect.poll(() => socket.closed || received.includes('ThrottlingException')).toBe(true);
    socket.destroy();
  });

  test('a PKCS #11 session answers more queued calls than may be in progress', async () => {
    const { client, session } = await fixture.open();
    client.stream.cork();
    // the first needs an HSM; the others wait for it and are then answered at once
    const calls = [
      client.call('C_GenerateRandom', [session, 8]),
      ...Array.from({ length: 2 * LIMITS.p11_inflight_max }, () =>
        client.call('C_GetSessionInfo', [session]),
      ),
    ];
    client.stream.uncork();
    await Promise.all(calls);
    expect(await client.slots()).toHaveLength(1);
  });
});

test('a connection is closed if it sends nothing or stops halfway, but not if it is idle', async () => {
  await start({ program: packageFile('test/support/daemon/impatient-daemon-program.cjs') });
  onTestFinished(() => fixture[Symbol.asyncDispose]());
  const overWebSocket = (webSocket: WebSocket) => {
    const stream = new ResumableStream(() => undefined);
    stream.attach(webSocket);
    return P11Client.over(stream);
  };
  const idle = [await fixture.connect(), await overWebSocket((await openApplication()).webSocket)];

  const left = new Set<string>();
  const watch = (what: string, stream: Duplex | WebSocket): void => {
    left.add(what);
    stream.once('close', () => left.delete(what));
  };
  for (const name of ['aws', 'xks', 'metrics', 'eni', 'operator', 'pkcs11'] as const) {
    watch(`${name}, silent`, open(name).resume());
    if (name === 'pkcs11') continue;
    const socket = open(name).resume();
    socket.write('POST / HTTP/1.1\r\nhost:');
    watch(`${name}, in a request`, socket);
  }

  const halfFrame = Buffer.of(0, 0, 0, 16, 0, 0, 0, 0, 0, 0, 1, 0, 7);
  const [local, remote] = [await fixture.connect(), await openApplication()];
  for (const { stream } of [local, await overWebSocket(remote.webSocket)]) stream.write(halfFrame);
  watch('a local application, in a PKCS #11 frame', local.stream);
  watch('a remote application, in a PKCS #11 frame', remote.webSocket);

  const { webSocket, socket } = await openApplication();
  // a masked binary frame of 60,000 bytes
  socket.write(Buffer.concat([Buffer.of(0x82, 0xfe, 0xea, 0x60), randomBytes(8)]));
  watch('an application, in a WebSocket frame', webSocket);

  await expect.poll(() => [...left]).toEqual([]);
  for (const client of idle) {
    expect(await client.slots()).toHaveLength(1);
    client.stream.destroy();
  }
});
