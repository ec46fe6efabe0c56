// Node.js refuses RSA-1024 by default.
// @module-tag etcd
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { WebSocketServer } from 'ws';
import { ConnectionRoom } from '../../../src/core/network/connection-room.js';
import { Listener } from '../../../src/aws/endpoint/connections/listener.js';
import { XksServer } from '../../../src/aws/xks-proxy/server.js';
import { openEniSocket } from '../../../src/client/connection/eni-socket.js';
import { downloadTrustAnchor } from '../../../src/client/remote/public-files.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { pinSecurityLevel } from '../../../src/core/network/tls-security-level.js';
import { currentRevision } from '../../../src/store/revision.js';
import { EniListener } from '../../../src/websocket/eni-listener.js';
import { AllowedAddresses } from '../../../src/protocol/xks/allowed-addresses.js';
import { HttpsConnection } from '../../../src/protocol/xks/https-connection.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { freePort } from '../../support/free-port.js';
import { openEtcdStore, startEtcd } from '../../support/machines/etcd.js';
import { silentLog } from '../../support/silent-log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const HOST = '127.0.0.1';
const log = silentLog();

let ca: string;
/** serves both ends of each connection */
let identity: { cert: string; key: string };

beforeAll(() => {
  using openssl = new OpensslAuthorities();
  ca = openssl.certify('ca', { key: 'RSA-1024', extensions: CA });
  const cert = openssl.certify('small', {
    key: 'RSA-1024',
    issuer: 'ca',
    subject: '/CN=HSM:small',
    extensions: [`subjectAltName=IP:${HOST}`, 'extendedKeyUsage=serverAuth,clientAuth'],
  });
  identity = { cert, key: openssl.privateKey('small') };
});

test('the XKS proxy and its client accept RSA-1024', async () => {
  const proxy = { perform: () => expect.unreachable(), isServing: () => true };
  const tls = { ...identity, clients: { ca, commonName: undefined } };
  await using server = new XksServer({ proxy, tls, log });
  const url = await server.listen({ port: 0, host: HOST });
  using client = new HttpsConnection(url, { addresses: new AllowedAddresses(), ca, identity });
  const ping = { method: 'GET', target: '/ping', headers: {}, body: new Uint8Array() };
  expect(await client.send(ping, deadlineIn(60_000))).toMatchObject({ status: 200 });
});

test("the AWS endpoint and the library's downloads accept RSA-1024", async () => {
  const server = createServer((_request, response) => response.end('anchor'));
  await using listener = new Listener({
    server,
    room: new ConnectionRoom({ name: 'test', max: 8 }),
    identity: async () => identity,
    log,
  });
  const port = await listener.listen({ port: 0, address: HOST });
  const tunnel = `http://${HOST}:${port}`;
  expect(await downloadTrustAnchor({ tunnel, ca }, 'cluster')).toBe('anchor');
});

test('an ENI and its client accept RSA-1024', async () => {
  const port = await freePort();
  const webSockets = new WebSocketServer({ noServer: true });
  const listener = new EniListener({
    ip: HOST,
    port,
    tls: { ...identity, clientCa: ca },
    mtls: { trusts: () => false, isEnforced: false },
    log,
    room: new ConnectionRoom({ name: 'test', max: 8 }),
    upgrade: (...upgrade) => webSockets.handleUpgrade(...upgrade, (socket) => socket.close()),
  });
  await listener.listen();
  onTestFinished(() => listener.close());
  const options = { ...identity, ca, subprotocol: 'small' };
  const opened = openEniSocket(`wss://${HOST}:${port}`, options, (socket) => socket.protocol);
  expect(await opened).toBe('small');
});

test('the client of etcd accepts RSA-1024', async () => {
  const folder = temporaryDirectory();
  for (const [name, pem] of Object.entries({ ca, ...identity })) {
    writeFileSync(join(folder, name), pem);
  }
  await using etcd = await startEtcd(
    `--cert-file=${folder}/cert`,
    `--key-file=${folder}/key`,
    `--trusted-ca-file=${folder}/ca`,
    '--client-cert-auth',
  );
  const files = `cacert=${folder}/ca&cert=${folder}/cert&key=${folder}/key`;
  await using store = await openEtcdStore(`etcds://${HOST}:${etcd.port}/small?${files}`);
  expect(await currentRevision(store)).toBeGreaterThanOrEqual(0);
});

test('RSA-512 is refused', () => {
  using openssl = new OpensslAuthorities();
  const request = ['-newkey', 'rsa:512', '-noenc', '-keyout', 'tiny.key', '-subj', '/CN=tiny'];
  const cert = openssl.openssl('req', '-x509', ...request);
  const ciphers = pinSecurityLevel();
  expect(() => createSecureContext({ cert, ciphers })).toThrow('key too small');
});

test("a user's own level stays", () => {
  const ciphers = pinSecurityLevel('DEFAULT:@SECLEVEL=2');
  expect(() => createSecureContext({ ...identity, ciphers })).toThrow('key too small');
});

test("a user's list may have only suites of TLS 1.3", () => {
  const ciphers = pinSecurityLevel('TLS_AES_256_GCM_SHA384');
  expect(() => createSecureContext({ ciphers })).not.toThrow();
});
