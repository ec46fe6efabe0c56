import { once } from 'node:events';
import { inspect } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { KeyspanClient, ServiceError } from '../../../src/client/client.js';
import { LIMITS } from '../../../src/core/limits.js';
import { makeTlsFiles } from '../../support/cryptography/tls-files.js';
import { echo, FakeEni, type Arrival, type Behaviour } from '../../support/daemon/fake-daemon.js';

const files = makeTlsFiles();
const ignore: Behaviour = () => undefined;

async function connect(behaviours: Behaviour[], options = {}) {
  const enis = await Promise.all(behaviours.map((one) => new FakeEni(files, one).listen()));
  const endpoints = enis.map(({ endpoint }) => endpoint);
  const access = { endpoints, ca: files.ca, ...files.client, requestTimeoutMs: 600_000 };
  const client = await KeyspanClient.connect({ ...access, ...options });
  onTestFinished(async () => {
    await client.close();
    await Promise.all(enis.map((eni) => eni.stop()));
  });
  return { client, enis, endpoints };
}

test.each([
  ['', 'ServiceError [DisabledException]'],
  ['It is disabled.', 'ServiceError [DisabledException]: It is disabled.'],
])('an error with the message "%s" shows its code, request and caller', async (message, text) => {
  const [code, requestId] = ['DisabledException', 'the-request'];
  const { client } = await connect([
    ({ send, request: { id } }) => send({ id, error: { code, message }, requestId }),
  ]);
  async function loadOrders() {
    await client.kms.listKeys();
  }
  const error = await loadOrders().catch((caught) => caught);
  expect(error).toBeInstanceOf(ServiceError);
  expect(error).toMatchObject({ name: 'ServiceError', code, message, requestId });
  expect(String(error)).toBe(text);
  expect(error.stack).toContain(text);
  expect(error.stack).toMatch(/loadOrders .*calls\.test\.ts/);
  expect(inspect(error)).toContain(requestId);
});

test('a call that expires in the queue says that it was not sent', async () => {
  const { client } = await connect([ignore]);
  const send = (options = {}) => client.call('ListKeys', {}, options).catch((error) => error);
  for (let sent = 0; sent < LIMITS.client_inflight_max; sent += 1) void send();
  expect(String(await send({ timeoutMs: 1 }))).toMatch(
    /^KeyspanError \[KeyspanConnection\]: .* this client's queue, so it was not sent/,
  );
});

describe.each(['keyspan.v1.cbor', 'keyspan.v1.json'])('over %s', (subprotocol) => {
  test('a Date is a timestamp', async () => {
    const { client, enis } = await connect([echo], { subprotocol });
    await client.call('ImportKeyMaterial', Object.freeze({ ValidTo: new Date(1_500) }));
    expect(enis[0]?.requests).toMatchObject([{ params: { ValidTo: 1.5 } }]);
    await expect(client.call('ImportKeyMaterial', { ValidTo: new Date(NaN) })).rejects.toThrow(
      'ImportKeyMaterial.ValidTo: the date is invalid',
    );
  });

  test('an error names the field that cannot be encoded', async () => {
    const { client } = await connect([echo], { subprotocol });
    const TagValue = subprotocol.endsWith('json') ? 1n : new Set();
    const Tags: object[] = [{ TagValue: 'fine' }, { TagValue }];
    await expect(client.call('TagResource', { Tags })).rejects.toThrow(
      'TagResource.Tags.1.TagValue: ',
    );
    Tags[1] = Tags;
    await expect(client.call('TagResource', { Tags })).rejects.toThrow('TagResource.Tags.1');
  });
});

test.each([
  ['abortSignal', {}],
  ['abortSignal', { signal: new AbortController().signal }],
  ['signal', { abortSignal: new AbortController().signal }],
])('%s cancels a call, beside %j', async (name, other) => {
  const { client } = await connect([ignore]);
  const controller = new AbortController();
  const call = client.kms.listKeys({}, { ...other, timeoutMs: 5_000, [name]: controller.signal });
  controller.abort();
  await expect(call).rejects.toBe(controller.signal.reason);
});

test('a failover is reported, and closing is not', async () => {
  const { client, enis, endpoints } = await connect([echo, echo]);
  const events: unknown[] = [];
  client.on('disconnect', (lost) => events.push(lost));
  client.on('reconnect', (regained) => events.push(regained));
  await Promise.all([once(client, 'reconnect'), enis[0]?.stop()]);
  await client.close();
  expect(events).toEqual([
    { endpoint: endpoints[0], reason: expect.objectContaining({ code: 'KeyspanConnection' }) },
    { endpoint: endpoints[1] },
  ]);
});

test('a draining client refuses new calls, and finishes pending ones after a failover', async () => {
  const held: Arrival[] = [];
  const { client, enis } = await connect([ignore, (arrival) => held.push(arrival)]);
  const calls = Promise.all([client.call('ListKeys'), client.call('CreateKey')]);
  const closing = Promise.all([client.close({ drain: true }), client.close({ drain: true })]);
  await expect(client.call('ListKeys')).rejects.toThrow('the client is closed');
  await enis[0]?.stop();
  await expect.poll(() => held).toHaveLength(2);
  for (const { answer } of held) answer({ Done: true });
  expect(await calls).toEqual([{ result: { Done: true } }, { result: { Done: true } }]);
  await closing;
});

test("draining ends with a call's deadline, or with a plain close", async () => {
  const { client } = await connect([ignore]);
  const [hasty, patient] = [{ timeoutMs: 1 }, {}].map((options) =>
    client.call('ListKeys', {}, options).catch(({ code }) => code),
  );
  const draining = client.close({ drain: true });
  expect(await hasty).toBe('KeyspanDeadlineExceeded');
  await Promise.all([client.close(), draining]);
  expect(await patient).toBe('KeyspanConnection');
});

test('awsConfig does not guess the region', async () => {
  const { endpoints } = await connect([echo]);
  const { origin } = new URL(endpoints[0] ?? '');
  for (const paths of [['/'], ['/v1/us-east-1', '/v1/eu-west-1']]) {
    const { client } = await connect([], { endpoints: paths.map((path) => origin + path) });
    expect(() => client.awsConfig).toThrow('the same region');
  }
});
