// However a request ends, it gives back its slot on the connection and in the daemon.
import { on, once } from 'node:events';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { WebSocket } from 'ws';
import { KeyspanError } from '../../src/core/errors.js';
import { DroppedResponse } from '../../src/core/faults/application-faults.js';
import { LIMITS } from '../../src/core/limits.js';
import { ask, InProcessEni } from '../support/daemon/in-process-eni.js';
import { HoldPoint } from '../support/faults/hold-point.js';

const SLOTS = 3;
const THROTTLED = 'ThrottlingException';
const LIST_KEYS = JSON.stringify({ id: 1, action: 'ListKeys', params: {} });

const limits = { ...LIMITS };
const perform = vi.fn(async () => ({}));
let eni: InProcessEni;
beforeEach(async () => {
  perform.mockReset();
  eni = await InProcessEni.start({ kms: { perform } });
});
afterEach(() => void Object.assign(LIMITS, limits));

/** Sends requests, and waits until the endpoint has read them. They run until their release. */
async function sendHeld(client: WebSocket, count: number): Promise<HoldPoint> {
  const held = new HoldPoint();
  perform.mockImplementation(() => held.wait().then(() => ({})));
  for (let sent = 0; sent < count; sent += 1) client.send(LIST_KEYS);
  client.ping();
  await once(client, 'pong');
  return held;
}

/** Asks for one slot more than there are. */
async function expectAllSlotsFree(client: WebSocket): Promise<void> {
  const messages = on(client, 'message');
  (await sendHeld(client, SLOTS + 1)).release();
  const outcomes: string[] = [];
  for await (const [message] of messages) {
    const count = outcomes.push(JSON.parse(String(message)).error?.code ?? 'done');
    if (count > SLOTS) break;
  }
  expect(outcomes).toEqual([THROTTLED, ...Array.from({ length: SLOTS }, () => 'done')]);
  expect(eni.endpoint.inflight).toBe(0);
}

describe.each(['connection_inflight_max', 'daemon_inflight_max'])('all slots of %s', (limit) => {
  beforeEach(() => void Object.assign(LIMITS, { [limit]: SLOTS }));

  test('are free again after the endpoint has throttled a request', async () => {
    const client = await eni.open();
    await expectAllSlotsFree(client);
    await expectAllSlotsFree(client);
  });

  test.each([
    ['KMS has throttled', new KeyspanError(THROTTLED), THROTTLED],
    ['KMS has refused', new KeyspanError('NotFoundException'), 'NotFoundException'],
    ['a bug has failed', new TypeError('a bug'), 'InternalFailure'],
  ])('are free again after %s a request', async (_, error, code) => {
    const client = await eni.open();
    perform.mockRejectedValueOnce(error);
    expect(await ask(client, 'ListKeys')).toMatchObject({ error: { code } });
    await expectAllSlotsFree(client);
  });

  test.each([
    ['no JSON', '{', 'SerializationException'],
    ['no action', '{"id":1}', 'SerializationException'],
    ['invalid parameters', '{"id":1,"action":"Subscribe","params":{}}', 'ValidationException'],
  ])('are free again after a message with %s', async (_, message, code) => {
    const client = await eni.open();
    client.send(message);
    const [response] = await once(client, 'message');
    expect(JSON.parse(String(response))).toMatchObject({ error: { code } });
    await expectAllSlotsFree(client);
  });

  test('are free again after credentials were refused for a while', async () => {
    const client = await eni.open(eni.sign());
    const key = eni.keys.get('alice');
    eni.keys.delete('alice');
    expect(await ask(client, 'ListKeys')).toHaveProperty('error');
    eni.keys.set('alice', key);
    await expectAllSlotsFree(client);
  });
});

describe("all of the daemon's slots", () => {
  beforeEach(() => void Object.assign(LIMITS, { daemon_inflight_max: SLOTS }));

  test('are free for a connection that was throttled because of another', async () => {
    const [busy, throttled] = [await eni.open(), await eni.open()];
    const held = await sendHeld(busy, SLOTS);
    expect(await ask(throttled, 'ListKeys')).toMatchObject({ error: { code: THROTTLED } });
    held.release();
    await expectAllSlotsFree(throttled);
  });

  test('are free again after a client has left with requests in flight', async () => {
    const client = await eni.open();
    const held = await sendHeld(client, SLOTS);
    client.terminate();
    await expect.poll(() => eni.sockets[0].destroyed).toBe(true);
    held.release();
    await expectAllSlotsFree(await eni.open());
  });

  test('are free again after a fault has dropped a response', async () => {
    const client = await eni.open();
    perform.mockRejectedValueOnce(new DroppedResponse());
    client.send(LIST_KEYS);
    await once(client, 'close');
    await expectAllSlotsFree(await eni.open());
  });
});
