import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { KeyspanError } from '../../src/core/errors.js';
import { DroppedResponse } from '../../src/core/faults/application-faults.js';
import { LIMITS } from '../../src/core/limits.js';
import { ask, certify, InProcessEni } from '../support/daemon/in-process-eni.js';

const APPLICATION = {
  path: '/p11/us-east-1',
  subprotocol: 'keyspan.p11.v2',
  headers: { 'keyspan-stream': 'a'.repeat(43) },
};
const LIST_KEYS = JSON.stringify({ id: 2, action: 'ListKeys', params: {} });
const UNRECOGNIZED = { error: { code: 'UnrecognizedClientException' } };
const DAY_MS = 86_400_000;

const limits = { ...LIMITS };
const perform = vi.fn(async () => ({}));
const pkcs11 = vi.fn();
let eni: InProcessEni;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'] });
  // polling advances the fake timers, and must not cause a ping
  Object.assign(LIMITS, { ping_interval_ms: 600_000 });
  perform.mockReset();
  pkcs11.mockReset();
  eni = await InProcessEni.start({ kms: { perform }, pkcs11 });
});
afterEach(() => {
  vi.useRealTimers();
  Object.assign(LIMITS, limits);
});

const pingAll = (): void => void vi.advanceTimersByTime(LIMITS.ping_interval_ms);
const isCutOff = (): boolean => eni.sockets[0].destroyed;

/** Waits until the endpoint has read all that the client has sent. */
async function waitUntilRead(client: WebSocket): Promise<void> {
  client.ping();
  await once(client, 'pong');
}

/** Sends a request that stays in flight until the returned function is called. */
async function holdRequest(client: WebSocket): Promise<() => void> {
  return await new Promise((started) => {
    perform.mockImplementationOnce(() => new Promise((finish) => started(() => finish({}))));
    client.send(LIST_KEYS);
  });
}

describe('a request is refused', () => {
  test.each([
    ['signed the upgrade', () => eni.sign()],
    ['its certificate stands for', () => certify({ accessKeyId: 'alice' })],
  ])('after the deletion of the access key that %s', async (_how, authenticate) => {
    const client = await eni.open(authenticate());
    expect(await ask(client, 'ListKeys')).toHaveProperty('result');
    eni.keys.clear();
    expect(await ask(client, 'ListKeys')).toMatchObject(UNRECOGNIZED);
  });

  test('once its certificate has expired', async () => {
    const client = await eni.open();
    vi.setSystemTime(Date.now() + 2 * DAY_MS);
    expect(await ask(client, 'ListKeys')).toMatchObject(UNRECOGNIZED);
  });

  test('once its certificate is revoked, and so is a new connection', async () => {
    const identity = certify();
    const client = await eni.open(identity);
    eni.revocations.add(new X509Certificate(identity.cert).serialNumber);
    expect(await ask(client, 'ListKeys')).toMatchObject(UNRECOGNIZED);
    await expect(eni.open(identity)).rejects.toThrow('has been revoked');
  });

  test("while other connections use up the daemon's limit", async () => {
    Object.assign(LIMITS, { daemon_inflight_max: 1 });
    const finish = await holdRequest(await eni.open());
    expect(await ask(await eni.open(), 'ListKeys')).toMatchObject({
      error: { code: 'ThrottlingException' },
    });
    finish();
  });

  test('without the details of an internal error', async () => {
    perform.mockRejectedValue(new KeyspanError('StoreCorrupt', 'a detail'));
    expect(await ask(await eni.open(), 'ListKeys')).toMatchObject({
      error: { code: 'InternalFailure', message: 'The request could not be processed.' },
    });
  });
});

describe.each([
  ['a connection for requests', {}],
  ['a PKCS #11 connection', APPLICATION],
])('%s is cut off', (_kind, upgrade) => {
  test('if it does not answer a ping', async () => {
    await eni.open({ ...certify(), ...upgrade, autoPong: false });
    pingAll();
    expect(isCutOff()).toBe(false);
    pingAll();
    expect(isCutOff()).toBe(true);
  });

  test('at the first ping after its access key is deleted', async () => {
    const client = await eni.open({ ...certify({ accessKeyId: 'alice' }), ...upgrade });
    eni.keys.clear();
    pingAll();
    await once(client, 'close');
    await expect.poll(isCutOff).toBe(true);
  });

  test('if the answers to its pings pile up', async () => {
    const client = await eni.open({ ...certify(), ...upgrade });
    eni.sockets[0].cork();
    for (let sent = 0; sent < 100; sent += 1) client.ping(Buffer.alloc(125));
    await expect.poll(isCutOff).toBe(true);
  });

  test('if it ignores that the endpoint is closing', async () => {
    Object.assign(LIMITS, { close_grace_ms: 10 });
    const client = await eni.open({ ...certify(), ...upgrade });
    client.pause();
    // without the call, ws would end the connection by itself after 30 seconds
    using terminate = vi.spyOn(WebSocket.prototype, 'terminate');
    await eni.endpoint[Symbol.asyncDispose]();
    expect(terminate).toHaveBeenCalled();
    expect(isCutOff()).toBe(true);
  });
});

test('a revoked subscriber is cut off instead of getting the next event', async () => {
  const identity = certify();
  const client = await eni.open(identity);
  await ask(client, 'Subscribe', { Events: ['hsm'] });
  eni.broadcast.publish('hsm', {});
  await once(client, 'message');
  const received = vi.fn();
  client.on('message', received);
  eni.revocations.add(new X509Certificate(identity.cert).serialNumber);
  eni.broadcast.publish('hsm', {});
  await once(client, 'close');
  expect(received).not.toHaveBeenCalled();
});

describe('a client whose answers pile up', () => {
  /** Sends one request more after the limit is reached. */
  async function fallBehind(): Promise<WebSocket> {
    Object.assign(LIMITS, { send_buffer_max_bytes: 100 });
    perform.mockResolvedValue({ Policy: 'x'.repeat(100_000) });
    const client = await eni.open();
    eni.sockets[0].cork();
    client.send(LIST_KEYS);
    await expect.poll(() => eni.sockets[0].isPaused()).toBe(true);
    client.send(LIST_KEYS);
    return client;
  }

  test('has its next request read once it has caught up', async () => {
    await fallBehind();
    expect(perform).toHaveBeenCalledTimes(1);
    eni.sockets[0].uncork();
    await expect.poll(() => perform.mock.calls.length).toBe(2);
    expect(isCutOff()).toBe(false);
  });

  test('is cut off by the pings if it never does', async () => {
    await fallBehind();
    pingAll();
    pingAll();
    await expect.poll(isCutOff).toBe(true);
    expect(perform).toHaveBeenCalledTimes(1);
  });
});

test('a fault that drops a response cuts the connection off', async () => {
  perform.mockRejectedValue(new DroppedResponse());
  const client = await eni.open();
  client.send(LIST_KEYS);
  await expect.poll(isCutOff).toBe(true);
});

test('a connection starts no more requests while its HSM is stopping', async () => {
  Object.assign(LIMITS, { close_grace_ms: 60_000 });
  const client = await eni.open();
  const finish = await holdRequest(client);
  const left = eni.endpoint.leave();
  client.send(LIST_KEYS);
  await waitUntilRead(client);
  finish();
  await left;
  expect(perform).toHaveBeenCalledOnce();
});

test("the PKCS #11 server learns at once that a stream's access key is deleted", async () => {
  await eni.open({ ...certify({ accessKeyId: 'alice' }), ...APPLICATION });
  const [, { isRevoked }] = pkcs11.mock.calls[0];
  expect(isRevoked()).toBe(false);
  eni.keys.clear();
  expect(isRevoked()).toBe(true);
});
