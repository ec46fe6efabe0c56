// The port's greeting and limits, in front of a server without clusters.
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import type { Events } from '../../../src/audit/events.js';
import { LIMITS } from '../../../src/core/limits.js';
import { readVersion } from '../../../src/core/package-file.js';
import { P11Endpoint } from '../../../src/pkcs11/server/endpoint.js';
import { P11Port } from '../../../src/pkcs11/server/port.js';
import { Tracer } from '../../../src/pkcs11/trace/tracer.js';
import type { Profile } from '../../../src/protocol/p11/mechanism-table.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { connectToPort, formatGreeting, greetPort, SECRET } from '../../support/pkcs11/p11-port.js';

const ACCEPTED = 'keyspan-pkcs11 ok\n';

async function openPort(given: { secret?: string | undefined; profile?: Profile } = {}) {
  const { secret, profile = 'pkcs11' } = { secret: SECRET, ...given };
  const logged: string[] = [];
  const log = pino({}, { write: (line) => logged.push(line) });
  const version = readVersion();
  const endpoint = new P11Endpoint({
    clusters: () => [],
    observer: new Tracer({ revokeDirectUse: () => undefined, events: {} as Events, log }),
    events: {} as Events,
    log,
    version,
    profile,
    defaultUser: () => undefined,
    changePassword: (_slot, _user, change) => change(),
  });
  const admitted: Socket[] = [];
  const listener = new P11Port({
    version,
    secret,
    log,
    admit: (socket) => {
      admitted.push(socket);
      endpoint.accept(socket, { peer: '127.0.0.1' });
    },
  });
  onTestFinished(async () => {
    listener[Symbol.dispose]();
    await endpoint[Symbol.asyncDispose]();
  });
  return { port: await listener.listen({ host: '127.0.0.1', port: 0 }), logged, admitted };
}

function lowerLimits(lowered: Partial<Record<keyof typeof LIMITS, number>>): void {
  const before = { ...LIMITS };
  Object.assign(LIMITS, lowered);
  onTestFinished(() => void Object.assign(LIMITS, before));
}

test.each([
  ['a wrong secret', formatGreeting('guess'), 'KEYSPAN_PKCS11_SECRET differs from the inst'],
  ['no secret', formatGreeting(''), 'has no KEYSPAN_PKCS11_SECRET'],
  ['another version', formatGreeting(SECRET, '0.0.1'), `0.0.1, but the installation runs 0.`],
  ["p11-kit's client", '\x02', "only Keyspan's PKCS #11 module"],
  ['HTTP', 'GET /ping HTTP/1.1\r\n\r\n', "only Keyspan's PKCS #11 module"],
  ['an endless line', `keyspan-pkcs11 ${'1'.repeat(600)}`, "only Keyspan's PKCS #11 module"],
])('%s is refused, and logged once without the secret', async (_, line, reason) => {
  const { port, logged } = await openPort();
  for (let i = 0; i < 2; i += 1) {
    const { socket, answer } = await greetPort(port, line);
    expect(answer).toMatch(/^keyspan-pkcs11 refused /);
    expect(answer).toContain(reason);
    await expect.poll(() => socket.closed).toBe(true);
  }
  expect(logged).toEqual([expect.stringContaining(reason)]);
  expect(logged.join()).not.toMatch(/guess|sesame/);
});

test('a port without a secret admits an application with or without one', async () => {
  const { port } = await openPort({ secret: undefined });
  for (const secret of ['', SECRET]) {
    expect((await greetPort(port, formatGreeting(secret))).answer).toBe(ACCEPTED);
  }
});

test('silent peers make room for an application, and are not logged', async () => {
  lowerLimits({ p11_port_waiting_max: 2 });
  const { port, logged } = await openPort();
  const oldest = once((await connectToPort(port)).resume(), 'close');
  await connectToPort(port);
  expect((await greetPort(port)).answer).toBe(ACCEPTED);
  await oldest;
  expect(logged).toEqual([]);
});

test('a peer that stops in or after its greeting is disconnected', async () => {
  lowerLimits({ frame_stall_ms: 100 });
  const { port } = await openPort();
  for (const text of ['', 'keyspan-pk', formatGreeting()]) {
    const socket = await connectToPort(port);
    socket.resume().write(text);
    await expect.poll(() => socket.closed).toBe(true);
  }
});

test('the idle limit spares the softhsm profile, whose slots could change', async () => {
  const { port, admitted } = await openPort({ profile: 'softhsm' });
  await P11Client.over((await greetPort(port)).socket);
  const [socket] = admitted as [Socket];
  expect(socket.emit('timeout')).toBe(true);
  expect(socket.destroyed).toBe(false);
});

test('only a few large frames are received at once, and the others wait', async () => {
  lowerLimits({ p11_large_frames_max: 1 });
  const { port, admitted } = await openPort();
  // a version, and a header that announces 2 MiB, of which only half follows
  const head = Buffer.from('4b000000010000000000200000', 'hex');
  const half = Buffer.concat([head, Buffer.alloc(1 << 20)]);
  const [first, second] = [await greetPort(port), await greetPort(port)];
  first.socket.write(half);
  await expect.poll(() => admitted[0].bytesRead).toBeGreaterThan(half.length);
  second.socket.write(half);
  await expect.poll(() => admitted[1].isPaused()).toBe(true);
  expect(admitted[1].bytesRead).toBeLessThan(half.length / 2);
  first.socket.destroy();
  await expect.poll(() => admitted[1].bytesRead).toBeGreaterThan(half.length);
});
