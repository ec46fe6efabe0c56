import { createServer, get, type IncomingMessage } from 'node:http';
import { Agent, get as getTls } from 'node:https';
import { connect, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { text } from 'node:stream/consumers';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import {
  certifyServer,
  makeAuthority,
  privateKeyPem,
} from '../../../src/cluster/trust/certificates.js';
import { ConnectionRoom } from '../../../src/core/network/connection-room.js';
import { Listener } from '../../../src/aws/endpoint/connections/listener.js';
import { silentLog } from '../../support/silent-log.js';

const operator = makeAuthority('Operator');
const made = certifyServer({ operator, names: ['localhost', '127.0.0.1'] });
const identity = { cert: made.certificate, key: privateKeyPem(made.privateKey) };
const ca = operator.certificate;

/** Starts a server that responds with the protocol and the size of each request. */
async function scene(
  address?: string,
): Promise<{ port: number; listener: Listener; asked: number[] }> {
  const server = createServer((request, response) => {
    const protocol = (request.socket as Partial<TLSSocket>).encrypted ? 'https' : 'http';
    void text(request).then((body) => response.end(`${protocol} ${body.length}`));
  });
  const asked: number[] = [];
  const listener = new Listener({
    server,
    identity: async () => {
      asked.push(1);
      return identity;
    },
    room: new ConnectionRoom({ name: 'test', max: 512 }),
    log: silentLog(),
  });
  onTestFinished(() => listener[Symbol.asyncDispose]());
  return { port: await listener.listen({ port: 0, address }), listener, asked };
}

const answerTo = async (ask: (answer: (response: IncomingMessage) => void) => Socket | object) =>
  await text(await new Promise<IncomingMessage>((resolve) => void ask(resolve)));

test('one port serves HTTP and HTTPS, and only HTTPS needs a certificate', async () => {
  const { port, asked } = await scene();
  const plain = (): Promise<string> =>
    answerTo((answer) => get({ port, host: '127.0.0.1' }, answer));
  expect(await plain()).toBe('http 0');
  expect(asked).toEqual([]);
  const agent = new Agent({ keepAlive: true, ca });
  onTestFinished(() => agent.destroy());
  const secure = (): Promise<string> =>
    answerTo((answer) => getTls({ port, host: 'localhost', family: 4, agent }, answer));
  for (let i = 0; i < 3; i += 1) expect(await secure()).toBe('https 0');
  expect(await plain()).toBe('http 0');
  expect(asked).toEqual([1]);
});

test('a large request arrives intact, even if its first byte arrives separately', async () => {
  const { port } = await scene();
  for (const open of [
    () => connect({ port, host: '127.0.0.1' }),
    () => connectTls({ port, host: '127.0.0.1', ca }),
  ]) {
    const socket = open();
    socket.setNoDelay(true);
    socket.write('P');
    await new Promise((resolve) => setTimeout(resolve, 20));
    socket.write(
      'OST / HTTP/1.1\r\nhost: a\r\nconnection: close\r\ncontent-length: 300000\r\n\r\n',
    );
    socket.write(Buffer.alloc(300_000, 7));
    expect(await text(socket)).toMatch(/^HTTP\/1\.1 200 OK[^]*https? 300000/);
  }
});

test('a malformed handshake closes only its own connection', async () => {
  const { port } = await scene();
  const socket = connect({ port, host: '127.0.0.1' });
  socket.on('error', () => undefined);
  socket.write(Buffer.concat([Buffer.of(22, 3, 1, 0, 8), Buffer.alloc(8, 255)]));
  await new Promise((resolve) => socket.once('close', resolve).resume());
  expect(await answerTo((answer) => getTls({ port, host: '127.0.0.1', ca }, answer))).toBe(
    'https 0',
  );
});

test('closing does not wait for idle clients', async () => {
  const { port, listener } = await scene();
  const sockets = [
    connect({ port, host: '127.0.0.1' }),
    connectTls({ port, host: '127.0.0.1', ca }),
  ];
  for (const socket of sockets) socket.on('error', () => undefined);
  await new Promise((resolve) => sockets[1]?.once('secureConnect', resolve));
  const begin = performance.now();
  await listener[Symbol.asyncDispose]();
  expect(performance.now() - begin).toBeLessThan(5_000);
});

const other = Object.values(networkInterfaces())
  .flatMap((list = []) => list)
  .find(({ internal, family }) => !internal && family === 'IPv4')?.address;

test.each(['127.0.0.2', '0.0.0.0', ...(other === undefined ? [] : [other])])(
  'an additional address, %s, has the same port as 127.0.0.1',
  async (address) => {
    const { port } = await scene(address);
    const further = address === '0.0.0.0' ? '127.0.0.3' : address;
    for (const host of ['127.0.0.1', further]) {
      expect(await answerTo((answer) => get({ port, host }, answer))).toBe('http 0');
    }
  },
);

test('an address that this machine does not have is named in the error, and the port stays free', async () => {
  const { listener } = await scene();
  await listener[Symbol.asyncDispose]();
  // an address reserved for documentation (RFC 5737)
  const at = { port: 0, address: '203.0.113.7' };
  await expect(listener.listen(at)).rejects.toThrow(
    /^Cannot listen on port \d+ of 203\.0\.113\.7: this machine has no such address\.$/,
  );
  const port = await listener.listen({ port: 0 });
  expect(await answerTo((answer) => get({ port, host: '127.0.0.1' }, answer))).toBe('http 0');
});
