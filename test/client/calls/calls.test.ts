import { deepStrictEqual } from 'node:assert';
import { once } from 'node:events';
import { inspect } from 'node:util';
import { stdSerializers } from 'pino';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { KeyspanClient, KeyspanError, ServiceError } from '../../../src/client/client.js';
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

test('a refusal equals an error with its code and message, and still shows its id', async () => {
  const [code, message, requestId] = ['DisabledException', 'It is disabled.', 'the-request'];
  const { client } = await connect([
    ({ send, request: { id } }) => send({ id, error: { code, message }, requestId }),
  ]);
  const expected = new ServiceError(code, message);
  await expect(client.kms.listKeys()).rejects.toThrow(expected);
  const error = await client.kms.listKeys().catch((caught) => caught);
  expect(error).toStrictEqual(expected);
  deepStrictEqual(error, expected);

  expect(JSON.stringify(error)).toBe(JSON.stringify({ name: 'ServiceError', code, requestId }));
  expect(JSON.stringify(expected)).toBe(JSON.stringify({ name: 'ServiceError', code }));
  expect(inspect({ nested: error })).toContain(`requestId: '${requestId}'`);
  expect(inspect(error)).toContain(error.stack);
  expect(inspect(expected)).not.toContain('requestId');
});

test("the usual ways of logging an error show a refusal's message and id", () => {
  const error = new ServiceError('DisabledException', 'It is disabled.', 'the-request');
  const logged = { message: 'It is disabled.', requestId: 'the-request' };
  const replacer = (_: string, value: unknown) =>
    value instanceof Error ? { message: value.message, requestId: value.requestId } : value;
  expect(JSON.parse(JSON.stringify(error, replacer))).toMatchObject(logged);
  expect(JSON.parse(JSON.stringify(error, ['message', 'requestId']))).toEqual(logged);
  expect(stdSerializers.err(error)).toMatchObject(logged);
  expect({ ...error.toJSON() }).toMatchObject(logged);

  Object.assign(error, { job: { error } });
  expect(inspect(error, { depth: null })).toContain('[Circular');
});

class ProviderError extends ServiceError {}

test.each([
  new ProviderError('ExpiredToken', 'Log in again.'),
  new ServiceError('AccessDenied', 'The role cannot be assumed.'),
  new KeyspanError('KeyspanConfig'),
  new RangeError('There is no such profile.'),
])("a credentials provider's $name reaches the caller as it was thrown", async (thrown) => {
  const { endpoints } = await connect([echo]);
  const credentials = () => Promise.reject(thrown);
  const options = { endpoints, ca: files.ca, credentials, connectTimeoutMs: 1 };
  await expect(KeyspanClient.connect(options)).rejects.toBe(thrown);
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
      'ImportKeyMaterial.ValidTo is an invalid date',
    );
  });

  test('an error names the field that cannot be encoded', async () => {
    const { client } = await connect([echo], { subprotocol });
    const TagValue = subprotocol.endsWith('json') ? 1n : new Set();
    const Tags: object[] = [{ TagValue: 'fine' }, { TagValue }];
    await expect(client.call('TagResource', { Tags })).rejects.toThrow(
      'TagResource.Tags.1.TagValue cannot be sent',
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

/** Each function returns a signal without some of the standard methods, and a way to abort it. */
const LEGACY_SIGNALS = {
  "the SDK's own signal"() {
    const abortSignal = { aborted: false, onabort: null };
    const abort = () => Object.assign(abortSignal, { aborted: true }).onabort?.();
    return { abortSignal, abort };
  },
  "a polyfill's signal"() {
    const abortSignal = Object.assign(new EventTarget(), { aborted: false });
    const abort = () =>
      Object.assign(abortSignal, { aborted: true }).dispatchEvent(new Event('abort'));
    return { abortSignal, abort };
  },
};

describe.each(Object.entries(LEGACY_SIGNALS))('as abortSignal, %s', (_, createSignal) => {
  test('lets a call succeed, also beside a signal', async () => {
    const { client } = await connect([echo]);
    const { abortSignal } = createSignal();
    for (const options of [
      { abortSignal },
      { abortSignal, signal: new AbortController().signal },
    ]) {
      expect(await client.call('ListKeys', {}, options)).toHaveProperty('result');
    }
  });

  test('cancels all its calls, and later ones', async () => {
    const { client } = await connect([ignore]);
    const { abortSignal, abort } = createSignal();
    const call = () => client.call('ListKeys', {}, { abortSignal }).catch(({ name }) => name);
    const pending = [call(), call()];
    abort();
    expect(await Promise.all([...pending, call()])).toEqual(Array(3).fill('AbortError'));
  });
});

test.each([true, false])(
  'an abortSignal still works after the SDK has replaced its handler (aborted first: %s)',
  async (isAbortedFirst) => {
    const { client } = await connect([ignore]);
    const { abortSignal, abort } = LEGACY_SIGNALS["the SDK's own signal"]();
    const call = () => client.call('ListKeys', {}, { abortSignal }).catch(({ name }) => name);
    void call();
    Object.assign(abortSignal, { onabort: () => undefined });
    if (isAbortedFirst) abort();
    const outcome = call();
    if (!isAbortedFirst) abort();
    expect(await outcome).toBe('AbortError');
  },
);

test("an abortSignal keeps the application's handler, and may be frozen", async () => {
  const { client } = await connect([echo]);
  const onabort = vi.fn();
  const abortSignal = { aborted: false, onabort };
  await client.call('ListKeys', {}, { abortSignal });
  abortSignal.onabort('the event');
  expect(onabort.mock.calls).toEqual([['the event']]);
  await client.call('ListKeys', {}, { abortSignal: Object.freeze({ aborted: false }) });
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
