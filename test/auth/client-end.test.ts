// @module-tag linux
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { listOwnAddresses } from '../../src/core/network/server.js';

const koffi = vi.hoisted(() => ({ isInstalled: true }));
vi.mock('../../src/core/files/optional-package.js', () => ({
  loadKoffiBinary: () => {
    if (!koffi.isInstalled) throw new Error('it is not installed');
  },
}));

const HAS_IPV6 = listOwnAddresses().includes('::1');

async function listenOn(host: string, port = 0) {
  const server = createServer({ allowHalfOpen: true }).listen(port, host);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return server;
}

async function openConnection(listener = '127.0.0.1', dialled = listener) {
  const server = await listenOn(listener);
  const client = connect((server.address() as AddressInfo).port, dialled);
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  const socket = (accepted as Socket).on('error', () => undefined).resume();
  onTestFinished(() => [client, socket].forEach((end) => end.destroy()));
  const { localAddress, localPort, remoteAddress, remotePort } = socket;
  return { client, socket, ends: { localAddress, localPort, remoteAddress, remotePort } };
}

describe.each(['sock_diag', '/proc'])('through %s', (way) => {
  async function load() {
    vi.resetModules();
    const lookup = await import('../../src/auth/client-end.js');
    koffi.isInstalled = way === 'sock_diag';
    expect(await lookup.canFindClientEnds()).toBe(true);
    return lookup.findClientEnd;
  }
  const OWN = { uid: process.getuid?.(), inode: expect.any(Number) };

  test.for([
    ['127.0.0.1', '127.0.0.1'],
    ['127.0.0.77', '127.0.0.77'],
    ['::1', '::1'],
    ['::ffff:127.0.0.1', '127.0.0.1'],
    ['127.0.0.1', '::ffff:127.0.0.1'],
  ] as const)('a listener on %s finds a client that dials %s', async (hosts, { skip }) => {
    skip(hosts.join().includes(':') && !HAS_IPV6, 'this machine has no IPv6');
    const { ends } = await openConnection(...hosts);
    expect((await load())(ends)).toEqual(OWN);
  });

  test('a client that has only finished sending is found', async () => {
    const { client, socket, ends } = await openConnection();
    client.end();
    await once(socket, 'end');
    expect((await load())(ends)).toEqual(OWN);
  });

  test('a client that has closed its socket is not', async () => {
    const { client, socket, ends } = await openConnection();
    client.destroy();
    await once(socket, 'end');
    expect((await load())(ends)).toBeUndefined();
  });

  test("a listener on the client's port is not taken for the client", async () => {
    const { ends } = await openConnection();
    const { port } = (await listenOn('127.0.0.1')).address() as AddressInfo;
    expect((await load())({ ...ends, remotePort: port })).toBeUndefined();
  });

  test('nor is a connection with the same ports and another address', async () => {
    const { ends } = await openConnection();
    const find = await load();
    expect(find({ ...ends, remoteAddress: '127.0.0.2' })).toBeUndefined();
    expect(find({ ...ends, localAddress: '127.0.0.2' })).toBeUndefined();
  });
});
