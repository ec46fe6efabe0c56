import { PassThrough } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { P11Server, type P11ServerOptions } from '../../../src/pkcs11/server/server.js';
import { ResumableStream } from '../../../src/core/streams/resumable-stream.js';
import { silentLog } from '../../support/silent-log.js';

/** Connections that send nothing need none of the daemon's services. */
const openServer = (): P11Server => new P11Server({ log: silentLog() } as P11ServerOptions);

test('a stream that has closed before it is served takes no slot', () => {
  using server = openServer();
  server.accept(new PassThrough().destroy());
  expect(server.size).toBe(0);
});

test('connections beyond the limit are few, and are closed after a while', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  using server = openServer();
  const count = LIMITS.p11_connections_max + LIMITS.p11_surplus_connections_max + 1;
  const streams = Array.from({ length: count }, () => new PassThrough());
  const countOpen = (): number => streams.filter(({ destroyed }) => !destroyed).length;
  for (const stream of streams) server.accept(stream, { cluster: 'cluster-a' });
  expect(countOpen()).toBe(count - 1);
  vi.advanceTimersByTime(LIMITS.p11_surplus_connection_ms);
  expect(countOpen()).toBe(LIMITS.p11_connections_max);
});

test("at the limit, only an ENI's stream without a connection gives up its slot", () => {
  using server = openServer();
  const waiting = new ResumableStream(() => undefined);
  const open = Array.from({ length: LIMITS.p11_connections_max - 1 }, () => new PassThrough());
  const [admitted, refused] = [new PassThrough(), new PassThrough()];
  for (const stream of [...open, waiting, admitted, refused]) {
    server.accept(stream, { cluster: 'cluster-a' });
  }
  expect([waiting.destroyed, admitted.destroyed]).toEqual([true, false]);
  expect(server.size).toBe(LIMITS.p11_connections_max);
  expect(open.filter(({ destroyed }) => destroyed)).toEqual([]);
});
