import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';

test("the images' health check uses no proxy", async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1 });
  await using proxy = createServer((_, response) => response.writeHead(502).end());
  proxy.on('connect', (_, socket) => socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n'));
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${proxy.address().port}`;
  const env = { NODE_USE_ENV_PROXY: '1', http_proxy: url, no_proxy: '', NO_PROXY: '' };
  const { code, stderr } = await keyspan(['container', 'health'], { home: daemon.home.root, env });
  expect(code, stderr).toBe(0);
});
