// The five rules of src/client/DESIGN.md, for every public method in every state.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Requests } from '../../src/client/requests.js';
import { encodeCborItem } from '../../src/core/cbor/encode.js';
import { makeTlsFiles } from '../support/cryptography/tls-files.js';
import {
  Arguments,
  METHODS,
  NOT_CALLS,
  STATES,
  WITH_OPTIONS,
  World,
} from '../support/daemon/client-methods.js';

const files = makeTlsFiles();
setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

interface Outcome {
  readonly name: string;
  readonly result?: unknown;
  readonly error?: Error & { code?: string };
}

/** Calls all methods at once, and changes each call's arguments as soon as it has been made. */
function callAll(world: World, methods = METHODS, options = {}): Promise<Outcome[]> {
  const calls = Object.entries(methods).map(([name, method]) => {
    const args = new Arguments(options);
    const call = method(world, args);
    args.tamper();
    return call.then(
      (result) => ({ name, result }),
      (error) => ({ name, error }),
    );
  });
  return Promise.all(calls);
}

const findOthers = (outcomes: Outcome[], ...codes: (string | undefined)[]): string[] =>
  outcomes
    .filter(({ error }) => !codes.includes(error && (error.code ?? error.name)))
    .map(({ name, error }) => `${name}: ${String(error)}`);

function listBlobs(value: unknown): Uint8Array[] {
  if (value instanceof Uint8Array) return [value];
  return typeof value === 'object' && value ? Object.values(value).flatMap(listBlobs) : [];
}

/** A spy would itself keep the requests alive. */
function watchRequests(): WeakRef<object>[] {
  const requests: WeakRef<object>[] = [];
  const add = Reflect.get(Requests.prototype, 'add');
  Requests.prototype.add = function (request) {
    requests.push(new WeakRef(request));
    add.call(this, request);
  };
  onTestFinished(() => void (Requests.prototype.add = add));
  return requests;
}

test('the table has every public method', async () => {
  const world = await World.start(files);
  expect(world.listPublicNames().sort()).toEqual(Object.keys({ ...METHODS, ...NOT_CALLS }).sort());
});

test('a listener cannot change the event that another one gets', async () => {
  const world = await World.start(files);
  const heard: unknown[] = [];
  await world.client.subscribe(['hsm'], (_, data) => Object.assign(data, { state: 'changed' }));
  await world.client.subscribe(['hsm'], (_, { state }) => heard.push(state));
  world.respond = (arrival) => {
    arrival.send({ event: 'hsm', data: { state: 'KILLED' } });
    world.answer(arrival);
  };
  await world.client.users();
  expect(heard).toEqual(['KILLED']);
});

describe.each(STATES)('while %s', (state) => {
  const usualCode = state === 'closed' ? 'KeyspanConnection' : undefined;

  test('a call uses its arguments as they were, and its result is its own', async () => {
    const world = await World.start(files);
    await world.enter(state);
    const calls = callAll(world);
    await world.recover(state);
    const outcomes = await calls;
    expect(findOthers(outcomes, usualCode)).toEqual([]);
    const late = world.eni.requests.filter((sent) => encodeCborItem(sent).includes('tampered'));
    expect(late.map(({ action }) => action)).toEqual([]);
    const sharing = outcomes.filter(({ result }) =>
      listBlobs(result).some((blob) => blob.buffer.byteLength !== blob.length),
    );
    expect(sharing.map(({ name }) => name)).toEqual([]);
  });

  test.each([
    ['timeoutMs', WITH_OPTIONS, {}, { timeoutMs: 50 }],
    ['requestTimeoutMs', METHODS, { requestTimeoutMs: 100 }, {}],
  ])('%s covers a whole call', async (_, methods, clientOptions, options) => {
    const world = await World.start(files, clientOptions);
    world.respond = () => undefined;
    await world.enter(state);
    // without `timeoutMs`, a key pair has a longer limit of its own
    const { 'session.generateKeyPair': _slow, ...quick } = methods;
    const outcomes = await callAll(world, 'timeoutMs' in options ? methods : quick, options);
    expect(findOthers(outcomes, 'KeyspanConnection', 'KeyspanDeadlineExceeded')).toEqual([]);
  });

  test('a listener that throws harms no call, and its exception is not lost', async () => {
    const world = await World.start(files);
    const bug = new Error('bug');
    const uncaught: unknown[] = [];
    process.setUncaughtExceptionCaptureCallback((error) => uncaught.push(error));
    onTestFinished(() => process.setUncaughtExceptionCaptureCallback(null));
    await world.client.subscribe(['hsm'], () => {
      throw bug;
    });
    const heard: unknown[] = [];
    await world.client.subscribe(['hsm'], () => heard.push(bug));
    world.respond = (arrival) => {
      arrival.send({ event: 'hsm', data: {} });
      world.answer(arrival);
    };
    await world.enter(state);
    const calls = callAll(world);
    await world.recover(state);
    expect(findOthers(await calls, usualCode)).toEqual([]);
    expect(heard.length > 0).toBe(state !== 'closed');
    expect(uncaught).toEqual(heard);
  });

  test('a call that has ended is forgotten', async () => {
    const world = await World.start(files);
    world.respond = () => undefined;
    await world.enter(state);
    const requests = watchRequests();
    await callAll(world, WITH_OPTIONS, { timeoutMs: 50 }).then(() => undefined);
    // only the login, which later calls can share, may go on
    await vi.waitFor(() => {
      collectGarbage();
      const held = requests.filter((request) => request.deref() !== undefined);
      expect(held.length).toBeLessThanOrEqual(state === 'logging in again' ? 1 : 0);
    }, 20_000);
  });

  test('a failure says its cause', async () => {
    const world = await World.start(files);
    world.respond = ({ refuse }) => refuse('AccessDeniedException', 'the real cause');
    await world.enter(state);
    const options = state === 'reconnecting' ? { timeoutMs: 50 } : {};
    const outcomes = await callAll(world, WITH_OPTIONS, options);
    const cause = { reconnecting: /wss:/, closed: /closed/ }[state as string] ?? /the real cause/;
    const silent = outcomes.filter(
      ({ error }) => !cause.test(`${error?.message} ${String(error?.cause)}`),
    );
    expect(silent.map(({ name }) => name)).toEqual([]);
  });
});
