// @module-tag disk
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createConnection, type NetConnectOpts } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { DaemonFixture, eventually } from '../../support/daemon/daemon-fixture.js';

/** One at a time, because the system refuses what exceeds the listener's backlog. */
async function connect(count: number, to: NetConnectOpts): Promise<void> {
  for (let left = count; left > 0; left -= 1) {
    const socket = createConnection(to).on('error', () => undefined);
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
  }
}

test('the log says when a listener is full, and when descriptors have run out', async () => {
  await using daemon = DaemonFixture.prepare();
  const { pid, endpoints } = await daemon.up({ cluster: false, port: 0, metrics: 0 });
  const logged = (text: string): Promise<true> =>
    eventually(
      async () => readFileSync(daemon.home.daemonLog, 'utf8').includes(text) || undefined,
      `the log says "${text}"`,
    );
  const { hostname: host, port } = new URL(endpoints.metrics ?? '');
  // connections that have been silent for a second would make room
  await connect(4 * LIMITS.metrics_connections_max, { host, port: Number(port) });
  expect(await logged(`its limit of ${LIMITS.metrics_connections_max}`)).toBe(true);

  const limit = readdirSync(`/proc/${pid}/fd`).length + 5;
  execFileSync('prlimit', [`--pid=${pid}`, `--nofile=${limit}:`]);
  await connect(20, { path: endpoints.pkcs11 });
  expect(await logged('no file descriptors left')).toBe(true);
});
