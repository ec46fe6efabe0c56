import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Server as HttpsServer } from 'node:https';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { KNOWN_ACCESS_KEY } from '../../src/auth/callers/access-keys.js';
import { makeAuthority } from '../../src/cluster/trust/certificates.js';
import { KeyspanError } from '../../src/core/errors.js';
import { LIMITS } from '../../src/core/limits.js';
import { signingHeaders } from '../../src/protocol/aws/signing.js';
import type { FindStream } from '../../src/websocket/application-streams.js';
import { signedCaller } from '../../src/websocket/signed-upgrade.js';
import { ALICE, AUTHORITY, certify, InProcessEni } from '../support/daemon/in-process-eni.js';

const limits = { ...LIMITS };
afterEach(() => void Object.assign(LIMITS, limits));

/** Returns a connection that the ENI has been handed by the tunnel. */
async function openTunnel({ listener }: InProcessEni): Promise<Socket> {
  const tunnel = createServer((socket) => listener.adopt(socket)).listen(0, '127.0.0.1');
  onTestFinished(() => void tunnel.close());
  await once(tunnel, 'listening');
  return connect((tunnel.address() as AddressInfo).port, '127.0.0.1');
}

describe('an upgrade is refused', () => {
  test('if it is signed for another region', async () => {
    const eni = await InProcessEni.start();
    await expect(eni.open(eni.sign({ region: 'eu-west-1' }))).rejects.toMatchObject({
      status: 401,
      code: 'InvalidSignatureException',
    });
  });

  test('if it is unsigned, even where unsigned HTTP requests are accepted', async () => {
    const unsigned = { key: { id: 'unsigned', principal: ALICE }, region: 'us-east-1' };
    const keys = { find: () => undefined, unsigned };
    const eni = await InProcessEni.start({ callers: { keys, real: Date.now } });
    await expect(eni.open({})).rejects.toMatchObject({ status: 401 });
  });

  test('if another machine signs it with the well-known secret', () => {
    const region = 'us-east-1';
    const signer = { credentials: KNOWN_ACCESS_KEY, region, service: 'kms', nowMs: Date.now() };
    const headers = signingHeaders({ method: 'GET', target: '/', host: 'eni' }, signer);
    const rawHeaders = Object.entries({ host: 'eni', ...headers }).flat();
    const request = {
      method: 'GET',
      url: '/',
      rawHeaders,
      socket: { remoteAddress: '203.0.113.7' },
    };
    const keys = { find: (id: string) => ({ id, secret: Buffer.from('test'), principal: ALICE }) };
    expect(() =>
      signedCaller(request as IncomingMessage, region, { keys, real: Date.now }),
    ).toThrow('The well-known default secret is not accepted from other machines.');
  });

  test("if its certificate has the CA's signature, but names another issuer", async () => {
    const eni = await InProcessEni.start();
    const authority = { ...makeAuthority('Other'), privateKey: AUTHORITY.privateKey };
    await expect(eni.open(certify({ authority }))).rejects.toMatchObject({
      status: 401,
      code: 'KeyspanConnection',
    });
  });

  test('as retryable while credentials cannot be checked', async () => {
    const eni = await InProcessEni.start();
    vi.spyOn(eni.keys, 'get').mockImplementation(() => {
      throw new KeyspanError('StoreUnavailable');
    });
    await expect(eni.open(eni.sign())).rejects.toMatchObject({ status: 503 });
  });

  test('in the tunnel without a certificate, even if it is signed', async () => {
    const eni = await InProcessEni.start();
    const socket = await openTunnel(eni);
    const createConnection = () => connectTls({ ...eni.address, socket });
    await expect(eni.open({ ...eni.sign(), createConnection })).rejects.toThrow(
      'The tunnel needs a client certificate',
    );
  });
});

test('the listener refuses a socket whose handshake it has not seen', async () => {
  const listen = vi.spyOn(HttpsServer.prototype, 'listen');
  onTestFinished(() => listen.mockRestore());
  const eni = await InProcessEni.start();
  const socket = new PassThrough();
  listen.mock.contexts[0].emit('upgrade', { headers: {}, socket }, socket, Buffer.alloc(0));
  expect(eni.sockets).toEqual([]);
  expect(await text(socket)).toMatch(/^HTTP\/1.1 401/);
});

describe('a PKCS #11 stream', () => {
  const stream = { path: '/p11/us-east-1', subprotocol: 'keyspan.p11.v2' };
  const headers = { 'keyspan-stream': 'a'.repeat(43) };
  const resuming = { headers: { ...headers, 'keyspan-resume': 'yes' } };
  const application = { ...stream, ...certify(), headers };

  test.each([
    ['an invalid region', 404, { path: '/p11/nowhere' }],
    ['the certificate of a deleted access key', 401, certify({ accessKeyId: 'deleted' })],
    ['invalid settings', 400, { headers: { ...headers, 'keyspan-cloudhsm-client': '{' } }],
    ['the subprotocol of requests', 400, { subprotocol: 'keyspan.v1.json' }],
    ['an unknown id to resume', 410, resuming],
  ])('with %s gets %i', async (_what, status, change) => {
    const eni = await InProcessEni.start();
    await expect(eni.open({ ...application, ...change })).rejects.toMatchObject({ status });
  });

  test('with only a signature gets 401', async () => {
    const eni = await InProcessEni.start();
    await expect(eni.open({ ...stream, ...eni.sign(stream) })).rejects.toMatchObject({
      status: 401,
    });
  });

  test('gets 404 from an endpoint that does not serve PKCS #11', async () => {
    const eni = await InProcessEni.start({ pkcs11: undefined });
    await expect(eni.open(application)).rejects.toMatchObject({ status: 404 });
  });

  test('gets 503 if the machine that has it does not respond', async () => {
    const streamRelay = { offer: () => undefined, resume: async () => 'unreachable' };
    const eni = await InProcessEni.start({ streamRelay });
    await expect(eni.open({ ...application, ...resuming })).rejects.toMatchObject({ status: 503 });
  });

  test("cannot be resumed at another cluster's ENI", async () => {
    const offer = vi.fn<(find: FindStream) => void>();
    const eni = await InProcessEni.start({ streamRelay: { offer } });
    await eni.open(application);
    const [find] = offer.mock.calls[0];
    const resumption = { ...resuming, principal: ALICE, url: stream.path };
    expect(find({ ...resumption, cluster: eni.cluster })).toBeDefined();
    expect(find({ ...resumption, cluster: 'another' })).toBeUndefined();
  });
});

describe('the listener closes a connection', () => {
  test('above the limit', async () => {
    Object.assign(LIMITS, { connections_max: 1 });
    const eni = await InProcessEni.start();
    await eni.open();
    await expect(eni.open()).rejects.toMatchObject({
      code: expect.stringMatching(/ECONNRESET|EPIPE/),
    });
  });

  test('once mutual TLS is enforced, and refuses the next', async () => {
    const eni = await InProcessEni.start();
    await eni.open();
    eni.mtls.isEnforced = true;
    eni.listener.applyMtls();
    expect(eni.sockets[0].destroyed).toBe(true);
    await expect(eni.open()).rejects.toMatchObject({ status: 403, code: 'HsmMtlsRequired' });
  });

  test('that does not speak HTTP', async () => {
    const eni = await InProcessEni.start();
    const socket = connectTls(eni.address).resume();
    socket.write('not HTTP\r\n\r\n');
    await expect.poll(() => socket.closed).toBe(true);
  });

  test('that starts no handshake', async () => {
    Object.assign(LIMITS, { handshake_timeout_ms: 10 });
    const eni = await InProcessEni.start();
    const socket = connect(eni.address);
    await expect.poll(() => socket.closed).toBe(true);
  });

  test('that starts no handshake in the tunnel', async () => {
    Object.assign(LIMITS, { handshake_timeout_ms: 10 });
    const socket = await openTunnel(await InProcessEni.start());
    await expect.poll(() => socket.closed).toBe(true);
  });

  test('that has an untrusted certificate and sends no request', async () => {
    const eni = await InProcessEni.start();
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const accepted = new Promise<void>((resolve) => {
      eni.mtls.trusts = () => {
        resolve();
        return false;
      };
    });
    const socket = connectTls({
      ...eni.address,
      ...certify({ authority: makeAuthority('Other') }),
    });
    await accepted;
    vi.advanceTimersByTime(LIMITS.close_grace_ms);
    socket.write('GET / HTTP/1.1\r\nhost: eni\r\n\r\n');
    expect(await socket.toArray().catch(() => [])).toEqual([]);
  });

  test('that its client keeps open after a refusal', async () => {
    Object.assign(LIMITS, { close_grace_ms: 10 });
    const eni = await InProcessEni.start();
    const socket = connectTls({ ...eni.address, allowHalfOpen: true });
    onTestFinished(() => void socket.destroy());
    socket.write(
      'GET / HTTP/1.1\r\nhost: eni\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n',
    );
    await expect.poll(() => eni.sockets[0]?.destroyed).toBe(true);
  });
});
