import { createServer, type Server, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { callLongRunning } from '../../src/installation/operator-client.js';
import type { Home } from '../../src/core/home-paths.js';
import { readVersion } from '../../src/core/package-file.js';
import { findHome } from '../../src/home/find-home.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const PROBE_MS = 10;

let home: Home;
let server: Server;
let joining: ServerResponse;
/** number of status requests */
let probes: number;
let answersStatus: boolean;

const answer = (response: ServerResponse, body: object): void => {
  response.end(JSON.stringify(body));
};

beforeEach(async () => {
  [probes, answersStatus] = [0, true];
  const root = temporaryDirectory();
  home = { ...findHome(root), operatorSocket: join(root, 'admin.sock') };
  server = createServer((request, response) => {
    if (request.url === '/v1/HsmAdd') return void (joining = response);
    if (request.url === '/v1/Version') return answer(response, { version: readVersion() });
    probes += 1;
    if (answersStatus) answer(response, {});
    else response.destroy();
  });
  await new Promise<void>((resolve) => {
    server.listen(home.operatorSocket, resolve);
  });
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

test('waits for a long action while the daemon reports its status', async () => {
  const called = callLongRunning(home, 'HsmAdd', {}, PROBE_MS);
  await expect.poll(() => probes).toBeGreaterThan(3);
  answer(joining, { id: 'hsm-new' });
  expect(await called).toEqual({ id: 'hsm-new' });
});

test('stops waiting when the daemon no longer responds', async () => {
  const called = callLongRunning(home, 'HsmAdd', {}, PROBE_MS);
  const refused = expect(called).rejects.toMatchObject({ code: 'KeyspanConnection' });
  await expect.poll(() => probes).toBeGreaterThan(1);
  answersStatus = false;
  await refused;
});
