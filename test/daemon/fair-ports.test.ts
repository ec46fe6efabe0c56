// Each kind of greedy or careless client, on each port, beside one that behaves well.
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { createAuthority, issueCredentials } from '../../src/machines/peers/certificates.js';
import { PeerServer } from '../../src/machines/peers/peer-server.js';
import { InProcessEni } from '../support/daemon/in-process-eni.js';
import {
  dial,
  PORTS,
  Service,
  type Port,
  type PortName,
} from '../support/daemon/in-process-ports.js';
import { silentLog } from '../support/silent-log.js';

const NAMES = Object.keys(PORTS) as PortName[];
const HTTP: readonly PortName[] = ['aws', 'xks', 'console', 'metrics', 'operator'];

const limits = { ...LIMITS };
let service: Service;
beforeEach(() => {
  service = new Service();
});
afterEach(() => void Object.assign(LIMITS, limits));

/** Resolves once `bytes` have arrived, or the connection has closed. */
function receive(stream: Duplex, bytes = 1): Promise<'answered' | 'refused' | 'closed'> {
  return new Promise((resolve) => {
    let left = bytes;
    if (stream.destroyed) resolve('closed');
    stream.once('close', () => resolve('closed'));
    stream.on('data', (chunk: Buffer) => {
      left -= chunk.length;
      if (/^HTTP\/1\.1 [45]/.test(chunk.toString('latin1', 0, 10))) resolve('refused');
      if (left <= 0) resolve('answered');
    });
  });
}

function ask(port: Port, stream: Duplex): ReturnType<typeof receive> {
  stream.write(port.request);
  return receive(stream);
}

describe('a burst of requests', () => {
  /** the budget of a turn, and the few that start without waiting */
  const PER_TURN_MAX = 72;

  test.each(NAMES)('on %s takes many turns, and lets another client pass', async (name) => {
    const port = await PORTS[name](service);
    const greedy = [await port.open(), await port.open(), await port.open()];
    const other = await port.open();
    const each = HTTP.includes(name) ? LIMITS.pipelined_requests_max : 1_000;
    const burst = Buffer.concat(Array.from({ length: each }, () => port.request));
    for (const stream of greedy) stream.resume().write(burst);

    const total = greedy.length * each;
    let overtaking: Promise<[string, number]> | undefined;
    let mostInOneTurn = 0;
    while (service.started <= total) {
      const before = service.started;
      await nextTurn();
      mostInOneTurn = Math.max(mostInOneTurn, service.started - before);
      if (service.started === 0) continue;
      overtaking ??= ask(port, other).then((outcome) => [outcome, service.started]);
    }
    const [outcome, startedBefore] = (await overtaking) ?? [];
    expect(outcome).toBe('answered');
    expect(mostInOneTurn).toBeLessThanOrEqual(PER_TURN_MAX);
    expect(startedBefore).toBeLessThan(total / 2);
  });

  test('on a WebSocket starts in order, behind its ping, and is not read without bound', async () => {
    const count = 8 * LIMITS.waiting_requests_max;
    const started: unknown[] = [];
    let wasPaused = false;
    const perform = async (_action: string, { Limit }: { Limit: number }) => {
      started.push(Limit);
      wasPaused ||= eni.sockets[0].isPaused();
      return {};
    };
    const eni = await InProcessEni.start({ kms: { perform } });
    const client = await eni.open();
    const ids = Array.from({ length: count }, (_, id) => id);
    for (const id of ids) {
      client.send(JSON.stringify({ id, action: 'ListKeys', params: { Limit: id } }));
      if (id === LIMITS.client_inflight_max) client.ping();
    }
    await once(client, 'pong');
    expect(started.length).toBeLessThan(LIMITS.client_inflight_max);
    await expect.poll(() => started.length).toBe(count);
    expect(started).toEqual(ids);
    expect(wasPaused).toBe(true);
  });
});

describe('when all connections are taken', () => {
  const MAX = 4;
  beforeEach(() => {
    Object.assign(LIMITS, {
      arrival_grace_ms: 0,
      // no timeout may make the room
      handshake_timeout_ms: 600_000,
      frame_stall_ms: 600_000,
      aws_connections_max: MAX,
      xks_connections_max: MAX,
      console_connections_max: MAX,
      metrics_connections_max: MAX,
      operator_connections_max: MAX,
      connections_max: MAX,
      p11_connections_max: MAX,
      p11_port_waiting_max: MAX,
      peer_connections_max: MAX,
      aws_inflight_max: 2,
      xks_inflight_max: 2,
    });
  });

  const CARELESS = {
    'send nothing': async ({ address }: Port) => void (await dial(address)),
    'stop in a TLS handshake': async ({ address }: Port) => {
      (await dial(address)).write('\x16\x03');
    },
    'stop in the head of a request': async (port: Port) => {
      (await port.open()).write('POST / HTTP/1.1\r\nhost:');
    },
    'never send a body': async (port: Port) => {
      const stream = await port.open();
      stream.write(String(port.request).replace('\r\n{}', 'expect: 100-continue\r\n\r\n'));
      await receive(stream);
    },
    'stay after their answer': async (port: Port) => void (await ask(port, await port.open())),
  };
  const cases = (kind: keyof typeof CARELESS, names: readonly PortName[]) =>
    names.map((name) => [name, kind] as const);

  test.each([
    ...cases('send nothing', NAMES),
    ...cases('stop in a TLS handshake', ['aws', 'xks', 'websocket']),
    ...cases('stop in the head of a request', HTTP),
    ...cases('never send a body', HTTP),
    ...cases('stay after their answer', [...HTTP, 'pkcs11 port']),
  ])('%s makes room among clients that %s', async (name, kind) => {
    const port = await PORTS[name](service);
    for (let count = 0; count < MAX; count += 1) await CARELESS[kind](port);
    expect(await ask(port, await port.open())).toBe('answered');
  });

  test.each(HTTP)('%s keeps a connection whose request is in progress', async (name) => {
    const port = await PORTS[name](service);
    const { promise, resolve: finish } = Promise.withResolvers<void>();
    service.ready = promise;
    const answer = ask(port, await port.open());
    await expect.poll(() => service.started).toBe(1);
    service.ready = Promise.resolve();
    for (let count = 0; count < 2 * MAX; count += 1) await ask(port, await port.open());
    finish();
    expect(await answer).toBe('answered');
  });

  test.each(['websocket', 'pkcs11 socket', 'pkcs11 over an ENI'] as const)(
    '%s keeps a quiet client, which may not be able to reconnect',
    async (name) => {
      const port = await PORTS[name](service);
      const quiet = await port.open();
      for (let count = 0; count < 2 * MAX; count += 1) await dial(port.address);
      await port.open();
      expect(await ask(port, quiet)).toBe('answered');
    },
  );

  test('the port for other machines makes room, and keeps its machines', async () => {
    const credentials = issueCredentials(createAuthority(), { kind: 'machine', id: 'a' });
    using server = new PeerServer({ credentials, isMember: () => true, log: silentLog() });
    const address = {
      host: '127.0.0.1',
      port: await server.listen({ host: '127.0.0.1', port: 0 }),
    };
    const join = async () => {
      const options = { ...credentials, checkServerIdentity: () => undefined };
      const session = connectHttp2(`https://${address.host}:${address.port}`, options);
      onTestFinished(() => session.destroy());
      await once(session, 'remoteSettings');
      return session.on('error', () => undefined);
    };
    const first = await join();
    for (let count = 0; count < 2 * MAX; count += 1) await dial(address);
    await join();
    const [headers] = await once(first.request({ ':path': '/unknown' }), 'response');
    expect(headers).toHaveProperty(':status', 409);
  });
});

describe('answers that are not read', () => {
  const KIB = 1_024;

  /** Keeps large writes pending, whatever the size of the system's buffers. */
  function holdLargeWrites(): { socket: Socket; release: () => void }[] {
    const held: ReturnType<typeof holdLargeWrites> = [];
    for (const method of ['_write', '_writev'] as const) {
      const write = Reflect.get(Socket.prototype, method) as (...args: unknown[]) => void;
      const spy = vi.spyOn(Socket.prototype, method as '_write');
      spy.mockImplementation(function (this: Socket, ...args) {
        const release = (): void => write.apply(this, args);
        if (this.writableLength > 100 * KIB) held.push({ socket: this, release });
        else release();
      });
      onTestFinished(() => spy.mockRestore());
    }
    return held;
  }

  // a stream over an ENI sends its first MiB in small pieces, which are not held
  const names = NAMES.filter((name) => name !== 'pkcs11 over an ENI');
  const pairs = names.map((name, at) => [name, names[(at + 1) % names.length]] as const);

  test.each(pairs)(
    'end the connection with the most, on %s, and not one on %s',
    async (...pair) => {
      Object.assign(LIMITS, { unsent_answers_max_bytes: 450 * KIB, unsent_answers_grace_ms: 0 });
      const held = holdLargeWrites();
      const request = async (name: PortName, bytes: number) => {
        const port = await PORTS[name](service);
        const stream = await port.open();
        const heldBefore = held.length;
        service.answerBytes = bytes;
        stream.write(port.request);
        await expect.poll(() => held.length).toBe(heldBefore + 1);
        return stream;
      };
      await request(pair[0], 320 * KIB);
      expect(held[0].socket.destroyed).toBe(false);
      const slow = await request(pair[1], 160 * KIB);
      await expect.poll(() => held.map(({ socket }) => socket.destroyed)).toEqual([true, false]);
      held[1].release();
      expect(await receive(slow, 160 * KIB)).toBe('answered');
    },
  );
});
