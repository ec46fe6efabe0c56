import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { request, type ClientRequest, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { STOP_SIGNAL } from '../../src/home/home-processes.js';
import { waitForExit } from '../../src/installation/daemon-process.js';
import { DaemonFixture, eventually } from '../support/daemon/daemon-fixture.js';

/** Starts a daemon and its shutdown, which then waits for the body of the returned request. */
async function beginShutdown(daemon: DaemonFixture): Promise<ClientRequest> {
  await daemon.up({ hsms: 1 });
  const { operatorSocket: socketPath } = daemon.home;
  const headers = { expect: '100-continue', 'content-type': 'application/json' };
  const held = request({ socketPath, method: 'POST', path: '/v1/Status', headers, agent: false });
  await once(held, 'continue');
  process.kill(daemon.pid, 'SIGTERM');
  await eventually(async () => !existsSync(socketPath) || undefined, 'the socket is closed');
  return held;
}

test('a stopping daemon reports its status, and the signals of down do not kill it', async () => {
  const daemon = DaemonFixture.ofTest();
  const held = await beginShutdown(daemon);
  process.kill(daemon.pid, STOP_SIGNAL);
  const [response] = (await once(held.end('{}'), 'response')) as [IncomingMessage];
  expect(await json(response)).toMatchObject({ state: 'STOPPING' });
  await waitForExit(daemon.pid, 40_000);
  expect(await daemon.terminate()).toBe(0);
});

test('a second SIGTERM ends a stopping daemon at once', async () => {
  const daemon = DaemonFixture.ofTest();
  const held = await beginShutdown(daemon);
  held.on('error', () => undefined);
  expect(await daemon.terminate()).toBeNull();
  await daemon.noProcesses();
});
