import { statSync } from 'node:fs';
import { createConnection, Socket } from 'node:net';
import { join } from 'node:path';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import type { HsmLog } from '../../src/hsm/state/deferred-log.js';
import { Service } from '../../src/hsm/service.js';
import { encodeFrame } from '../support/hsm/hsm-frame.js';
import { FrameClient, soon } from '../support/hsm/hsm-host.js';
import { InProcessHsm } from '../support/hsm/in-process-hsm.js';
import { useDefaultPasswordCost } from '../support/hsm/password-cost.js';

useDefaultPasswordCost();

const INFLIGHT = 6;
const CONNECTIONS = 3;
const nobody = { username: 'nobody', password: 'not-a-password' };
const silent = (): void => undefined;
const traces: object[] = [];
const log: HsmLog = {
  debug: (fields) => void traces.push(fields),
  warn: silent,
  error: silent,
  fatal: silent,
};

let fixture: InProcessHsm;
let service: Service;
let path: string;
beforeAll(async () => {
  Object.assign(LIMITS, {
    channel_inflight_max: INFLIGHT,
    hsm_connections_max: CONNECTIONS,
    frame_hello_timeout_ms: 200,
  });
  fixture = await InProcessHsm.founded();
  path = join(fixture.tokens.directory, 's');
  service = new Service({ hsm: fixture.device, log });
  await service.listen(path);
});
afterAll(async () => {
  await service.drain();
  fixture[Symbol.dispose]();
});

const getCode = ({ code }: { code?: unknown }): unknown => code;

describe('the service', () => {
  test('has a socket with mode 0600', () => {
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  test.each([-1, 2 ** 31 + 1, 1e308])('epoch %d is refused', async (epoch) => {
    const client = (await FrameClient.connect(path)).greet();
    await expect(client.ask('info', {}, { epoch })).rejects.toMatchObject({ code: 'HsmBadFrame' });
    client.end();
    await client.closed;
    expect(fixture.device.epoch).toBeLessThanOrEqual(LIMITS.epoch_max);
  });

  test('answers each request, with HsmBusy over the limit', async () => {
    const client = (await FrameClient.connect(path)).greet();
    const asked = Array.from({ length: 3 * INFLIGHT }, () => client.ask('login', nobody));
    const codes = await Promise.all(asked.map((one) => one.then(() => 'in', getCode)));
    expect(codes.filter((code) => code === 'HsmCredentialsRefused')).toHaveLength(INFLIGHT);
    expect(codes.filter((code) => code === 'HsmBusy')).toHaveLength(2 * INFLIGHT);
    expect(await client.ask('info', {})).toMatchObject({ sessions: 0 });
    client.end();
    await client.closed;
  });

  test('logs only requests with an id', async () => {
    const client = (await FrameClient.connect(path)).greet();
    traces.length = 0;
    client.send([900, 1_000, 1, 'info', 0, {}, 'request-1']);
    client.send([901, 1_000, 1, 'no-such', 0, {}, 'request-2']);
    await client.ask('info', {});
    expect(traces).toMatchObject([
      { requestId: 'request-1', operation: 'info', code: undefined },
      { requestId: 'request-2', operation: 'no-such', code: 'HsmBadFrame' },
    ]);
    client.send([902, 1_000, 1, 'info', 0, {}, '']);
    await soon(client.closed, 'the connection to close');
  });

  test.each([
    { ms: 0.01, writes: 1 },
    { ms: 1, writes: 2 },
    { ms: 5, writes: 8 },
  ])('answers eight requests of $ms ms each in $writes writes', async ({ ms, writes }) => {
    const client = (await FrameClient.connect(path)).greet();
    await client.ask('info', {});
    const request = (n: number): unknown => [900 + n, 1_000, 1, 'info', 0, {}, `request-${n}`];
    client.write(Buffer.concat(Array.from({ length: 8 }, (_, n) => encodeFrame(request(n)))));
    // the mocked clock advances only when a request completes
    traces.length = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => traces.length * ms);
    const write = vi.spyOn(Socket.prototype, 'write');
    onTestFinished(() => void vi.restoreAllMocks());
    await expect.poll(() => traces.length).toBe(8);
    expect(write).toHaveBeenCalledTimes(writes);
    client.end();
    await client.closed;
  });

  test('closes a silent connection', async () => {
    const socket = createConnection(path);
    socket.resume();
    await soon(once(socket, 'close'), 'the silent connection to close');
  });

  test('limits the number of connections', async () => {
    const held = await Promise.all(
      Array.from({ length: CONNECTIONS }, async () => (await FrameClient.connect(path)).greet()),
    );
    for (const client of held) await client.ask('info', {});
    const socket = createConnection(path);
    const chunks: Buffer[] = [];
    socket.on('data', (chunk) => chunks.push(chunk)).on('error', silent);
    await soon(once(socket, 'close'), 'the connection over the limit to close');
    expect(chunks).toEqual([]);
    for (const client of held) client.end();
    await Promise.all(held.map(({ closed }) => closed));
  });

  test('drain finishes running requests, refuses new ones and closes sessions', async () => {
    const other = new Service({ hsm: fixture.device, log });
    const socketPath = join(fixture.tokens.directory, 'd');
    await other.listen(socketPath);
    const client = (await FrameClient.connect(socketPath)).greet();
    await client.login('app_user', 'appliance-secret');
    expect(fixture.device.sessionCount).toBe(1);
    const running = client.ask('login', nobody).catch(getCode);
    // once a later request is answered, the login request must have arrived
    await client.ask('info', {});
    const drained = other.drain();
    const late = client.ask('info', {}).catch(getCode);
    expect(await running).toBe('HsmCredentialsRefused');
    expect(await late).toBe('KeyspanConnection');
    await drained;
    await client.closed;
    await expect.poll(() => fixture.device.sessionCount).toBe(0);
    await expect(once(createConnection(socketPath), 'connect')).rejects.toThrow('ENOENT');
  });
});
