import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { findRenewedCertificate } from '../../../src/client/remote/renewed-certificate.js';
import { LIMITS } from '../../../src/core/limits.js';
import { makeTlsFiles } from '../../support/cryptography/tls-files.js';
import { World } from '../../support/daemon/client-methods.js';
import { echo, FakeEni } from '../../support/daemon/fake-daemon.js';
import { AUTHORITY, certify } from '../../support/daemon/in-process-eni.js';

const files = makeTlsFiles();

/** Accepts connections and never answers, like a frozen daemon. */
async function listenSilently(port = 0): Promise<Server> {
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return server;
}

test('when the time is up, the untried ENIs are tried together', async () => {
  const servers = [await listenSilently(), await listenSilently(), await listenSilently()];
  const working = await new FakeEni(files, echo).listen();
  onTestFinished(() => working.stop());
  const silent = servers.map(
    (server) => `wss://127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  const [first, ...others] = servers.map(async (server) => (await once(server, 'connection'))[0]);
  const options = { ca: files.ca, ...files.client, connectTimeoutMs: 0 };
  const connecting = KeyspanClient.connect({
    endpoints: [...silent, working.endpoint],
    ...options,
  });
  (await first).destroy();
  const sockets = await Promise.all(others);
  expect(sockets.map(({ readableEnded }) => readableEnded)).toEqual([false, false]);
  for (const socket of sockets) socket.destroy();
  await using client = await connecting;
  expect(client.endpoint).toBe(working.endpoint);
});

test('connect uses its options as they were', async () => {
  const eni = await new FakeEni(files, echo).listen();
  onTestFinished(() => eni.stop());
  const privateKey = Buffer.from(files.client.privateKey);
  const options = { endpoints: [eni.endpoint], ca: files.ca, ...files.client, privateKey };
  const connecting = KeyspanClient.connect(Object.freeze(options));
  privateKey.fill(0);
  options.endpoints.pop();
  await using client = await connecting;
  expect(client.endpoint).toBe(eni.endpoint);
});

test('close cancels a handshake', async () => {
  const world = await World.start(files);
  await world.enter('reconnecting');
  const server = await listenSilently(Number(new URL(world.eni.endpoint).port));
  // the handshake's own limit must not be what ends it
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const tick = setInterval(() => vi.advanceTimersByTime(100), 10);
  const [socket] = await once(server, 'connection').finally(() => clearInterval(tick));
  const closed = new Promise((resolve) => socket.once('close', resolve));
  await world.client.close();
  await closed;
  expect(socket.destroyed).toBe(true);
});

test('silenceMs: Infinity keeps a silent connection', async () => {
  const { client, eni } = await World.start(files, { silenceMs: Infinity });
  eni.fallSilent();
  await expect(
    client.call('Encrypt', {}, { timeoutMs: 100, retries: false }),
  ).rejects.toMatchObject({
    code: 'KeyspanDeadlineExceeded',
  });
  await eni.stop();
});

test("a provider's error is the cause of a call's failure", async () => {
  const credentials = vi.fn(() => ({ accessKeyId: 'id', secretAccessKey: 'secret' }));
  const identity = { certificate: undefined, credentials, mtls: files.client };
  const world = await World.start(files, identity);
  const expired = new Error('expired');
  credentials.mockImplementation(() => {
    throw expired;
  });
  await world.enter('reconnecting');
  await vi.waitFor(() => expect(credentials.mock.results.at(-1)?.type).toBe('throw'), 20_000);
  const error = await world.client.call('Encrypt', {}, { timeoutMs: 1 }).catch((thrown) => thrown);
  expect([error.code, error.cause]).toEqual(['KeyspanConnection', expired]);
});

test('subscriptions are renewed before queued calls, and a refused subscriber is warned', async () => {
  const world = await World.start(files);
  const { client, eni } = world;
  await client.subscribe(['hsm'], () => undefined);
  await world.enter('reconnecting');
  eni.requests.length = 0;
  const calls = Array.from({ length: LIMITS.client_inflight_max }, () => client.call('Encrypt'));
  await Promise.all([eni.listen(), ...calls]);
  expect(eni.requests[0]?.action).toBe('Subscribe');

  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  eni.refusal = { status: 401, body: '' };
  for (const socket of eni.sockets) socket.destroy();
  for (let left = 2; left > 0; left -= 1)
    await expect(client.call('Encrypt')).rejects.toMatchObject({ name: 'ServiceError' });
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining('UnrecognizedClient'), { code: 'KeyspanSubscriptionRefused' }],
  ]);
});

test('a call from a getter does not disturb the call that reads it', async () => {
  const world = await World.start(files);
  world.respond = echo;
  let inner: Promise<unknown> | undefined;
  const outer = world.client.call('Encrypt', {
    get N() {
      inner ??= world.client.call('Decrypt', { N: 2 });
      return 1;
    },
  });
  expect(await Promise.all([outer, inner])).toEqual([{ result: { N: 1 } }, { result: { N: 2 } }]);
});

test("a folder's new certificate is taken only for the same principal", () => {
  const folder = mkdtempSync(join(tmpdir(), 'client-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (name: string, text: string): void => writeFileSync(join(folder, name), text);
  const tls = { ca: AUTHORITY.certificate, ...certify() };
  const renewWith = ({ cert, key }: ReturnType<typeof certify>): string | undefined => {
    write('client.crt', cert);
    write('client.key', key);
    return findRenewedCertificate(folder, tls)?.cert?.trim();
  };
  write('customerCA.crt', tls.ca);
  const installation = { version: 1, endpoint: 'http://127.0.0.1:1', region: 'us-east-1' };
  write('installation.json', JSON.stringify(installation));
  const renewed = certify();
  expect(renewWith(renewed)).toBe(renewed.cert.trim());
  expect(renewWith({ ...renewed, key: tls.key })).toBeUndefined();
  expect(renewWith(certify({ principal: 'arn:aws:iam::111122223333:user/bob' }))).toBeUndefined();
});
