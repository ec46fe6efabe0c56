import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { AUTHORITY, certify } from '../../support/daemon/in-process-eni.js';

test.each([
  [400, 'KeyspanConnection'],
  [403, 'AccessDeniedException'],
  [405, 'KeyspanConnection'],
  [502, 'KeyspanConnection'],
])('a load balancer that answers CONNECT with %i is told to use TCP', async (status, code) => {
  const balancer = createServer().on('connect', (_request, socket) => {
    socket.end(`HTTP/1.1 ${status} Refused\r\n\r\n<html>Refused</html>`);
  });
  await once(balancer.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void balancer.close());
  const { cert: certificate, key: privateKey } = certify();
  const connecting = KeyspanClient.connect({
    endpoints: ['wss://127.0.0.1:2223/v1/us-east-1'],
    tunnel: `http://127.0.0.1:${balancer.address().port}`,
    ca: AUTHORITY.certificate,
    certificate,
    privateKey,
    connectTimeoutMs: 0,
  });
  await expect(connecting).rejects.toMatchObject({
    code,
    message: expect.stringContaining('must work at the TCP level'),
  });
});
