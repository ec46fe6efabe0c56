import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openPkcs11Stream } from '../../src/client/pkcs11-stream.js';
import { LIMITS } from '../../src/core/limits.js';

test('an ENI that accepts connections gets more and more time, until it is gone', async () => {
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const endpoints = [`wss://127.0.0.1:${(server.address() as AddressInfo).port}/p11/us-east-1`];
  const outcome = openPkcs11Stream({ endpoints, ca: '' }).catch((error: Error) => error.message);
  const waitedMs: number[] = [];
  for (let left = 3; left > 0; left -= 1) {
    const [socket] = await once(server, 'connection');
    await once(socket, 'data');
    if (left === 1) server.close();
    waitedMs.push(advanceToTimeout());
  }
  expect(waitedMs).toEqual([1, 2, 4].map((times) => times * LIMITS.client_handshake_timeout_ms));
  expect(await outcome).toContain('ECONNREFUSED');
});

function advanceToTimeout(): number {
  let passedMs = 0;
  for (; vi.getTimerCount() > 0; passedMs += 1_000) vi.advanceTimersByTime(1_000);
  return passedMs;
}
