import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { expect, test, vi } from 'vitest';
import { openSocketLookup } from '../../../src/auth/client-end.js';
import { findSocketOwner } from '../../../src/verdicts/recorder/socket-owner.js';

const read = vi.hoisted(() => [] as string[]);
vi.mock('node:fs', async (load) => {
  const fs = await load();
  const spy =
    (real) =>
    (path, ...rest) => (read.push(String(path)), real(path, ...rest));
  return { ...fs, readFileSync: spy(fs.readFileSync), readdirSync: spy(fs.readdirSync) };
});

async function findOwnerOfNewConnection(): Promise<number | undefined> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [socket] = (await once(server, 'connection')) as [Socket];
  const owner = findSocketOwner(socket);
  for (const one of [client, socket]) one.destroy();
  server.close();
  return owner?.program;
}

test('a known program is found without a search of all connections or processes', async () => {
  expect(await findOwnerOfNewConnection()).toBe(process.pid);
  expect(read.splice(0)).toEqual(expect.arrayContaining(['/proc/net/tcp', '/proc']));
  await openSocketLookup();
  expect(await findOwnerOfNewConnection()).toBe(process.pid);
  expect(read).not.toContain('/proc');
  // some sandboxes have no sock_diag, and no /proc/net/netlink either
  if (existsSync('/proc/net/netlink')) expect(read).not.toContain('/proc/net/tcp');
});
