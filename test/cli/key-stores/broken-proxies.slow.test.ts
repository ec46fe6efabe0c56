// `xks check` and the commands of a key store give the same advice, and it fits the cause.
// @module-tag long
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer as createHttpServer, type RequestListener } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { useCommands } from '../../support/daemon/everyday.js';
import { CREDENTIALS } from '../../support/xks/proxy-guards.js';
import { sendJson, tlsText } from '../../support/xks/xks-proxy.js';

// a busy test machine needs more than the 250 ms that AWS gives a proxy
const { run, text, json, path } = useCommands({ env: { KEYSPAN_KEY_STORE_TIMEOUT_MS: '1500' } });

type Accept = (socket: Socket) => void;

const handTo =
  (server: Server): Accept =>
  (socket) =>
    server.emit('connection', socket);

function serveHttps(listener: RequestListener, identity = tlsText().server): Accept {
  const tls = { cert: identity.certificate, key: identity.privateKey };
  return handTo(createHttpsServer(tls, listener));
}

const answer = (status: number, body: Record<string, unknown>): Accept =>
  serveHttps((_, response) => sendJson(response, status, body));

const reportHealth = (healthStatus: string): Accept =>
  answer(200, {
    xksProxyFleetSize: 1,
    xksProxyVendor: 'a test',
    xksProxyModel: 'a proxy 1.0',
    ekmVendor: 'a test',
    ekmFleetDetails: [{ id: 'ekm', model: 'crypto 1', healthStatus }],
  });

/** A proxy that refuses connections has no `Accept`. */
type BrokenProxy = [fault: string, accept: Accept | undefined, code: string, advice: string];

const BROKEN_PROXIES: BrokenProxy[] = [
  ['refuses connections', undefined, 'XKS_PROXY_NOT_REACHABLE', 'Start the proxy'],
  [
    'hangs up before the handshake',
    (socket) => socket.once('data', () => socket.end()),
    'XKS_PROXY_INVALID_TLS_CONFIGURATION',
    'The proxy must answer in HTTP/1.1 over TLS',
  ],
  [
    'hangs up after the handshake',
    serveHttps(({ socket }) => socket.end()),
    'XKS_PROXY_NOT_REACHABLE',
    'If a load balancer',
  ],
  [
    'speaks plain HTTP',
    handTo(createHttpServer()),
    'XKS_PROXY_INVALID_TLS_CONFIGURATION',
    'Serve HTTPS on this port',
  ],
  [
    'has a certificate for another host',
    serveHttps(() => undefined, tlsText().misnamed),
    'XKS_PROXY_INVALID_TLS_CONFIGURATION',
    'Use a host that the certificate names',
  ],
  ['never answers', serveHttps(() => undefined), 'XKS_PROXY_TIMED_OUT', 'Answer every request'],
  [
    'has no key manager',
    reportHealth('UNAVAILABLE'),
    'XKS_PROXY_NOT_REACHABLE',
    "Restore the proxy's connection to a key manager",
  ],
  [
    'leaves out fields',
    answer(200, { xksProxyFleetSize: 1 }),
    'XKS_PROXY_INVALID_RESPONSE',
    'Return JSON with xksProxyFleetSize',
  ],
  [
    'answers at great length',
    answer(200, { padding: 'x'.repeat(200_000) }),
    'XKS_PROXY_INVALID_RESPONSE',
    'leave out what KMS does not read',
  ],
  ['is another web server', answer(404, {}), 'XKS_PROXY_INVALID_RESPONSE', 'lead to the proxy'],
  [
    'rejects the signature',
    answer(401, { errorName: 'AuthenticationFailedException' }),
    'INVALID_CREDENTIALS',
    'the same access key id and secret',
  ],
  [
    'denies the health check',
    answer(403, { errorName: 'AccessDeniedException' }),
    'XKS_PROXY_ACCESS_DENIED',
    'Exempt /health',
  ],
  [
    'serves another path',
    answer(404, { errorName: 'InvalidUriPathException' }),
    'XKS_PROXY_INVALID_CONFIGURATION',
    "to the proxy's path",
  ],
  [
    'fails inside',
    answer(500, { errorName: 'InternalException' }),
    'XKS_PROXY_INVALID_RESPONSE',
    'check that the proxy can use its key manager',
  ],
];

const sockets = new Set<Socket>();
let accept = reportHealth('ACTIVE');
let port = 0;
const listener = createServer((socket) => {
  sockets.add(socket.on('error', () => undefined));
  accept(socket);
});

/** Replaces whatever listens on the proxy's port. */
async function serve(next: Accept | undefined): Promise<void> {
  for (const socket of sockets) socket.destroy();
  if (!next) return void listener.close();
  accept = next;
  if (!listener.listening) await once(listener.listen(port, '127.0.0.1'), 'listening');
  ({ port } = listener.address() as AddressInfo);
}

const formatAccess = (credential = 'first.json'): string =>
  `https://localhost:${port} --credential ${path(credential)} --ca ${path('proxy-ca.pem')}`;

async function readFailure(command: string): Promise<string> {
  const { code, stderr } = await run(command);
  expect(code, stderr).not.toBe(0);
  return stderr.replaceAll(/\s+/g, ' ');
}

async function findFix(command: string): Promise<string> {
  const { clauses } = JSON.parse((await run(`${command} --key external-1 --json`)).stdout);
  return clauses.find(({ passed }: { passed: boolean }) => !passed).fix;
}

beforeAll(async () => {
  const [[AccessKeyId, RawSecretAccessKey]] = CREDENTIALS;
  for (const name of ['first', 'second']) {
    const credential = {
      XksProxyUriPath: `/${name}/kms/xks/v1`,
      XksProxyAuthenticationCredential: { AccessKeyId, RawSecretAccessKey },
    };
    writeFileSync(path(`${name}.json`), JSON.stringify(credential));
  }
  writeFileSync(path('proxy-ca.pem'), tlsText().ca);
  await serve(accept);
  await text(`key-store create outside --no-connect --xks ${formatAccess()}`);
});
afterAll(() => serve(undefined));

test.each(BROKEN_PROXIES)('a proxy that %s', async (_, broken, code, advice) => {
  await serve(broken);
  const connected = await readFailure('key-store connect outside');
  expect(connected).toContain(`FAILED with ${code}.`);
  const outputs = {
    connect: connected,
    show: await text('key-store show outside'),
    'show --json': (await json('key-store show outside')).repair?.text,
    create: await readFailure(`key-store create other --xks ${formatAccess('second.json')}`),
    check: await findFix(`xks check ${formatAccess()}`),
  };
  for (const [command, output] of Object.entries(outputs)) {
    expect(output, command).toContain(advice);
    if (broken) expect(output, command).not.toMatch(/nothing is listening|start the proxy/i);
  }
});

test("a store whose proxy is not listening is told how to serve Keyspan's own", async () => {
  await serve(undefined);
  const create = `key-store create other --xks ${formatAccess('second.json')}`;
  for (const command of ['key-store connect outside', create])
    expect(await readFailure(command), command).toContain('restart --xks-port PORT');
});

test('a private CA is to be named with --ca', async () => {
  await serve(reportHealth('ACTIVE'));
  const access = formatAccess('second.json').replace(/ --ca .*/, '');
  const fix = await findFix(`xks check ${access}`);
  expect(fix).toContain('--ca FILE');
  expect(await readFailure(`key-store create other --xks ${access}`)).toContain(fix);
});

test('the advice for a connected store fits the cause too', async () => {
  await serve(reportHealth('ACTIVE'));
  await text('key-store connect outside');
  await serve(reportHealth('UNAVAILABLE'));
  await expect
    .poll(() => text('key-store show outside'), { timeout: 10_000 })
    .toContain("Restore the proxy's connection to a key manager");
});
