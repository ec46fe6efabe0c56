import { once } from 'node:events';
import { createServer, get, type IncomingMessage, type Server } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { pause } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';
import { limitPipelining } from '../../../src/core/network/http-limits.js';
import { listen } from '../../../src/core/network/server.js';

const request = (path: string, more = ''): string =>
  `GET ${path} HTTP/1.1\r\nhost: a\r\n${more}\r\n`;

/** A server that answers with the path of a request, and never answers `/hang`. */
async function start(): Promise<{ server: Server; served: string[]; open: () => Socket }> {
  const served: string[] = [];
  const server = createServer(
    limitPipelining(({ url = '' }, response) => {
      served.push(url);
      if (url !== '/hang') setImmediate(() => response.end(`<${url}>`));
    }),
  );
  await listen(server, { port: 0, host: '127.0.0.1' });
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return { server, served, open: () => connect(port, '127.0.0.1').on('error', () => undefined) };
}

test('pipelined requests are served in order up to the limit, and then refused', async () => {
  const { served, open } = await start();
  const paths = Array.from({ length: LIMITS.pipelined_requests_max + 11 }, (_, at) => `/${at}`);
  const socket = open();
  socket.write(paths.map((path) => request(path)).join('') + request('/', 'connection: close\r\n'));
  const received = await text(socket);
  const accepted = paths.slice(0, LIMITS.pipelined_requests_max + 1);
  expect(served).toEqual(accepted);
  expect(received.match(/(?<=<)\/\d+/g)).toEqual(accepted);
  expect(received.match(/HTTP\/1\.1 429/g)).toHaveLength(11);
});

test('the server stops reading from a connection whose requests pile up', async () => {
  const { server, served, open } = await start();
  const accepted = once(server, 'connection');
  open().write(request('/hang').repeat(200_000));
  const [socket] = (await accepted) as [Socket];
  await expect.poll(() => socket.isPaused()).toBe(true);
  await pause(100);
  expect(socket.bytesRead).toBeLessThan(256 << 10);
  expect(served).toEqual(['/hang']);
});

test('too many waiting responses close pipelining connections, and no other', async () => {
  const { server, open } = await start();
  const floods = Array.from({ length: 9 }, () => open().resume());
  for (const socket of floods) socket.write(request('/hang').repeat(1_000));
  await expect.poll(() => floods.some(({ closed }) => closed)).toBe(true);
  const { port } = server.address() as AddressInfo;
  const asked = get({ port, host: '127.0.0.1', path: '/other', agent: false });
  const [response] = (await once(asked, 'response')) as [IncomingMessage];
  expect(await text(response)).toBe('</other>');
  // closed connections no longer count
  server.closeAllConnections();
  await expect.poll(() => floods.every(({ closed }) => closed)).toBe(true);
  const socket = open();
  socket.write(request('/a') + request('/b', 'connection: close\r\n'));
  expect(await text(socket)).toMatch(/<\/a>[^]*<\/b>/);
});
