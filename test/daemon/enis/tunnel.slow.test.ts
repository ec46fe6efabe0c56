import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import tls, { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { LIMITS } from '../../../src/core/limits.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { StatusDocument } from '../../../src/protocol/keyspan/operator.js';
import { issueFolder } from '../../support/daemon/client-folder.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';

let daemon: DaemonFixture;
let status: StatusDocument;
let port: number;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2, port: 0 });
  status = await daemon.status();
  port = Number(new URL(status.endpoints.aws).port);
});
afterAll(() => daemon[Symbol.asyncDispose]());

const formatConnect = (target: string) => `CONNECT ${target} HTTP/1.1\r\nHost: ${target}\r\n\r\n`;

/** @returns the status of the response */
async function enter(target: string, socket: Socket = connect(port, '127.0.0.1')): Promise<number> {
  onTestFinished(() => void socket.destroy());
  socket.write(formatConnect(target));
  const [response] = await once(socket, 'data');
  return Number(String(response).split(' ')[1]);
}

test('it dials nothing that a client names', async () => {
  let connections = 0;
  const other = createServer(() => (connections += 1)).listen(0, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  const { id } = status.cluster;
  const targets = [`127.0.0.1:${other.address().port}`, `127.0.0.1:${port}`, `${id}:${port}`];
  for (const target of targets) expect(await enter(target), target).toBe(403);
  expect(connections).toBe(0);
});

test('a named ENI serves its own clients, and is unavailable while its HSM is down', async () => {
  const [{ id }] = await daemon.allActive();
  const url = await daemon.endpoint(id);
  const client = await daemon.client({ endpoints: [url], tunnel: status.endpoints.aws });
  const findHsm = async () => (await client.call('GenerateRandom', { NumberOfBytes: 1 })).hsm;
  expect(await findHsm()).toBe(id);
  await callOperator(daemon.home, 'HsmKill', { id });
  onTestFinished(async () => void (await callOperator(daemon.home, 'HsmStart', { id })));
  expect(await findHsm()).not.toBe(id);
  expect(await enter(new URL(url).host)).toBe(503);
});

test('a client that is slower than the ENI connects at its first attempt', async () => {
  const real = tls.connect;
  const stalled = vi.spyOn(tls, 'connect').mockImplementation((options) => {
    const socket = real(options);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
    return socket;
  });
  onTestFinished(() => stalled.mockRestore());
  const client = await daemon.client({ tunnel: status.endpoints.aws, connectTimeoutMs: 0 });
  const { Plaintext } = await client.kms.generateRandom({ NumberOfBytes: 1 });
  expect(Plaintext).toHaveLength(1);
  expect(stalled).toHaveBeenCalled();
});

test('a folder and its open client outlive all HSMs', async () => {
  const clientDir = await issueFolder(daemon.home.root);
  const old = await daemon.allActive();
  await using client = await KeyspanClient.connect({ clientDir });
  const { KeyId } = await client.kms.createKey();
  const encrypt = () => client.kms.encrypt({ KeyId, Plaintext: Buffer.from('hello') });
  for (const _ of old) await callOperator(daemon.home, 'HsmAdd', {});
  for (const { id } of old) await callOperator(daemon.home, 'HsmRemove', { id });
  const { CiphertextBlob } = await encrypt();
  await using later = await KeyspanClient.connect({ clientDir });
  expect(Buffer.from((await later.kms.decrypt({ CiphertextBlob })).Plaintext).toString()).toBe(
    'hello',
  );
});

test('it also works inside HTTPS', async () => {
  const { ca } = daemon.pems();
  const outer = connectTls({ host: '127.0.0.1', port, ca });
  expect(await enter(`${status.cluster.id}:2225`, outer)).toBe(200);
  const inner = connectTls({ socket: outer, servername: status.cluster.id, ca });
  inner.write('GET / HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n');
  expect(await text(inner)).toMatch(/^HTTP\/1.1 401.*The tunnel needs a client certificate/s);
});

test("its connections do not use up the AWS endpoint's", async () => {
  for (let count = 0; count <= LIMITS.aws_connections_max; count += 1) {
    expect(await enter(`${status.cluster.id}:2225`)).toBe(200);
  }
  expect((await fetch(`${status.endpoints.aws}/ping`)).status).toBe(200);
});

test('it does not open behind a request that is still unanswered', async () => {
  const socket = connect(port, '127.0.0.1');
  const first = 'GET /public/customerCA.crt HTTP/1.1\r\nHost: x\r\n\r\n';
  socket.write(first + formatConnect(`${status.cluster.id}:2225`));
  expect(await text(socket)).toBe('');
});
