// The states that a real daemon cannot be put into on demand.
import { expect, onTestFinished, test, vi } from 'vitest';
import { KeyspanClient } from '../../src/client/client.js';
import { Requests } from '../../src/client/requests.js';
import { LIMITS } from '../../src/core/limits.js';
import { makeTlsFiles } from '../support/cryptography/tls-files.js';
import { World } from '../support/daemon/client-methods.js';
import { echo, FakeEni, type Arrival } from '../support/daemon/fake-daemon.js';

const files = makeTlsFiles();
const PATIENCE = { timeout: 30_000 };

test('a refusal ends no request in flight, and the client recovers without a call', async () => {
  const world = await World.start(files);
  const { client, eni } = world;
  const held: Arrival[] = [];
  world.respond = (arrival) => {
    if (arrival.request.action === 'CreateKey') held.push(arrival);
    else arrival.refuse('ExpiredTokenException');
  };
  const earlier = client.call('CreateKey');
  await expect(client.call('ListKeys')).rejects.toThrow('ExpiredTokenException');
  held[0].answer({});
  await earlier;
  const cause = { code: 'ExpiredTokenException' };
  expect(client.readiness).toMatchObject({ isReady: false, reason: 'refused', cause });
  await expect.poll(() => client.readiness.isReady, PATIENCE).toBe(true);
  expect(eni.connections).toBe(2);
});

test('a client that is never idle is ready again when a later call succeeds', async () => {
  const world = await World.start(files);
  world.respond = ({ request: { action }, answer, refuse }) => {
    if (action === 'ListKeys') refuse('UnrecognizedClientException');
    if (action === 'ListAliases') answer({});
  };
  world.client.call('CreateKey').catch(() => undefined);
  await expect(world.client.call('ListKeys')).rejects.toThrow('UnrecognizedClientException');
  await world.client.call('ListAliases');
  expect(world.client.readiness.isReady).toBe(true);
});

test('a full queue and a draining client are not ready', async () => {
  const { client } = await World.start(files);
  const size = vi.spyOn(Requests.prototype, 'size', 'get');
  onTestFinished(() => size.mockRestore());
  size.mockReturnValueOnce(LIMITS.client_pending_max);
  expect(client.readiness).toEqual({ isReady: false, reason: 'overloaded' });
  void client.close({ drain: true });
  expect(client.readiness).toEqual({ isReady: false, reason: 'closed' });
});

test('the reason names a credential provider that fails', async () => {
  const eni = await new FakeEni(files, echo).listen();
  onTestFinished(() => eni.stop());
  let failure: Error | undefined;
  await using client = await KeyspanClient.connect({
    endpoints: [eni.endpoint],
    ca: files.ca,
    mtls: files.client,
    credentials: () =>
      failure
        ? Promise.reject(failure)
        : Promise.resolve({ accessKeyId: 'a', secretAccessKey: 'b' }),
  });
  failure = new Error('Log in again.');
  for (const socket of eni.sockets) socket.destroy();
  await expect
    .poll(() => client.readiness, PATIENCE)
    .toEqual({ isReady: false, reason: 'no-credentials', cause: failure });
  failure = undefined;
  await expect.poll(() => client.readiness.isReady, PATIENCE).toBe(true);
});
