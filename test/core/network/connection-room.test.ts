import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { Listener } from '../../../src/aws/endpoint/connections/listener.js';
import {
  certifyServer,
  makeAuthority,
  privateKeyPem,
} from '../../../src/cluster/trust/certificates.js';
import { LIMITS } from '../../../src/core/limits.js';
import { ConnectionRoom } from '../../../src/core/network/connection-room.js';
import { silentLog } from '../../support/silent-log.js';

const operator = makeAuthority('Operator');
const made = certifyServer({ operator, names: ['127.0.0.1'] });
const identity = async () => ({ cert: made.certificate, key: privateKeyPem(made.privateKey) });
const MAX = LIMITS.aws_connections_max;

/** Starts a server that leaves the requests for `/hold` unanswered. */
async function start() {
  const room = new ConnectionRoom({ name: 'test', max: MAX, surplusMax: 8 });
  const held: ServerResponse[] = [];
  const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    if (!room.noteRequest(request.socket, response)) response.writeHead(503).end();
    else if (request.url === '/hold') held.push(response);
    else response.end();
  });
  const listener = new Listener({ server, identity, room, log: silentLog() });
  const at = { host: '127.0.0.1', port: await listener.listen({ port: 0 }) };
  const sockets: Socket[] = [];
  onTestFinished(async () => {
    for (const socket of sockets) socket.destroy();
    await listener[Symbol.asyncDispose]();
  });
  const open = (isTls = false): Socket => {
    const socket = isTls ? connectTls({ ...at, ca: operator.certificate }) : connect(at);
    sockets.push(socket.on('error', () => undefined));
    return socket;
  };
  return { open, held };
}

const send = (socket: Socket, path: string) =>
  socket.write(`GET ${path} HTTP/1.1\r\nhost: a\r\n\r\n`);

async function ask(socket: Socket): Promise<string> {
  send(socket, '/');
  return String((await once(socket, 'data'))[0]).split(' ')[1]!;
}

test.each([false, true])('the longest idle connection makes room (TLS: %s)', async (isTls) => {
  const { open, held } = await start();
  const [busy, reused, oldest] = [open(isTls), open(isTls), open(isTls)];
  for (const socket of [busy, reused, oldest, reused]) await ask(socket);
  send(busy, '/hold');
  for (let count = 3; count < MAX; count += 1) await ask(open());

  const closed = once(oldest, 'close');
  expect(await ask(open(isTls))).toBe('200');
  await closed;
  expect(await ask(reused)).toBe('200');
  expect(held.map(({ destroyed }) => destroyed)).toEqual([false]);
});

test('a connection is refused with a status only while all others are in use', async () => {
  const { open, held } = await start();
  for (let count = 0; count < MAX; count += 1) send(open(), '/hold');
  await expect.poll(() => held.length, { timeout: 30_000 }).toBe(MAX);
  expect(await ask(open())).toBe('503');
  held[0]!.end();
  expect(await ask(open())).toBe('200');
});

test('connections that never send anything make room too', async () => {
  const { open } = await start();
  for (let count = 0; count < MAX; count += 1) await once(open(), 'connect');
  // a new connection has a second for its first request
  await sleep(1_100);
  expect(await ask(open())).toBe('200');
});
