import { once } from 'node:events';
import { request } from 'node:http';
import { createServer, type AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { sendHandshake } from '../../../src/client/connection/handshake.js';
import { openPkcs11Stream } from '../../../src/client/pkcs11-stream.js';
import { LIMITS } from '../../../src/core/limits.js';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(async () => {
  // all connections of the process share the limit, those of later test files too
  await shakeHands(UPGRADE);
  vi.useRealTimers();
});

const UPGRADE = 'HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n';

test('an ENI that accepts connections gets more and more time, until it is gone', async () => {
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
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

test('a handshake that succeeds brings back the usual limit', async () => {
  const usualMs = LIMITS.client_handshake_timeout_ms;
  expect([await shakeHands(), await shakeHands()]).toEqual([usualMs, 2 * usualMs]);
  await shakeHands(UPGRADE);
  expect(await shakeHands()).toBe(usualMs);
});

/**
 * Sends a handshake to a server that gives this response, or none.
 * @returns how long the client waited
 */
async function shakeHands(response?: string): Promise<number> {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const handshake = request({ host: '127.0.0.1', port, agent: false });
  handshake.on('error', () => undefined).on('upgrade', (_, socket) => socket.destroy());
  const closed = new Promise((resolve) => handshake.once('close', resolve));
  sendHandshake(handshake);
  const [socket] = await once(server, 'connection');
  await once(socket, 'data');
  if (response) socket.write(response);
  const waitedMs = response ? 0 : advanceToTimeout();
  await closed;
  socket.destroy();
  server.close();
  return waitedMs;
}

function advanceToTimeout(): number {
  let passedMs = 0;
  for (; vi.getTimerCount() > 0; passedMs += 1_000) vi.advanceTimersByTime(1_000);
  return passedMs;
}
