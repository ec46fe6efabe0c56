import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { P11Server, type P11ServerOptions } from '../../../src/front/p11-rpc/server.js';
import { ResumableStream } from '../../../src/protocol/keyspan/resumable-stream.js';

/** Connections that send nothing need none of the daemon's services. */
const openServer = (): P11Server => new P11Server({} as P11ServerOptions);

test('a stream that has closed before it is served takes no slot', () => {
  using server = openServer();
  server.accept(new PassThrough().destroy());
  expect(server.size).toBe(0);
});

test('at the limit, only a stream without a connection gives up its slot', () => {
  using server = openServer();
  const waiting = new ResumableStream(() => undefined);
  const open = Array.from({ length: LIMITS.p11_connections_max - 1 }, () => new PassThrough());
  const [admitted, refused] = [new PassThrough(), new PassThrough()];
  for (const stream of [...open, waiting, admitted, refused]) server.accept(stream);
  expect([waiting.destroyed, admitted.destroyed, refused.destroyed]).toEqual([true, false, true]);
  expect(open.filter(({ destroyed }) => destroyed)).toEqual([]);
});
