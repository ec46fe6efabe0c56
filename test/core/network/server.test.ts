// @module-tag disk
import { statSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { closeHttp, listen, listenPrivately } from '../../../src/core/network/server.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const HOST = '127.0.0.1';

test('an occupied port is an error, and another port works', async () => {
  const [first, second] = [createServer(), createServer()];
  await listen(first, { port: 0, host: HOST });
  const { port } = first.address() as AddressInfo;
  await expect(listen(second, { port, host: HOST })).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await listen(second, { port: 0, host: HOST });
  expect(second.listening).toBe(true);
  await Promise.all([closeHttp(first), closeHttp(second)]);
  expect([first.listening, second.listening]).toEqual([false, false]);
});

test('a socket is accessible only to its owner, and replaces a stale one', async () => {
  const path = join(temporaryDirectory(), 'socket');
  writeFileSync(path, 'left behind');
  const server = createServer((_request, response) => void response.end('there'));
  await listenPrivately(server, path);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  const status = await new Promise((resolve, reject) => {
    const asked = request({ socketPath: path }, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    asked.on('error', reject).end();
  });
  expect(status).toBe(200);
  await closeHttp(server);
});
