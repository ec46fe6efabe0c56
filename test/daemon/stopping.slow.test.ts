import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { DaemonFixture, eventually } from '../support/daemon/daemon-fixture.js';

test('a stopping daemon reports its status, and a second SIGTERM does not kill it', async () => {
  const daemon = DaemonFixture.ofTest();
  await daemon.up({ hsms: 1 });
  const { operatorSocket: socketPath } = daemon.home;
  // the shutdown waits for a request whose body is missing
  const headers = { expect: '100-continue', 'content-type': 'application/json' };
  const held = request({ socketPath, method: 'POST', path: '/v1/Status', headers, agent: false });
  await once(held, 'continue');
  process.kill(daemon.pid, 'SIGTERM');
  await eventually(async () => !existsSync(socketPath) || undefined, 'the socket is closed');
  const exit = daemon.terminate();
  const [response] = (await once(held.end('{}'), 'response')) as [IncomingMessage];
  expect(await json(response)).toMatchObject({ state: 'STOPPING' });
  expect(await exit).toBe(0);
});
