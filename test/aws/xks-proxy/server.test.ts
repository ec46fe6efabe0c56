import { IncomingMessage, ServerResponse } from 'node:http';
import { Server } from 'node:https';
import { Socket } from 'node:net';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  XksServer,
  type XksServerOptions,
  type XksTls,
} from '../../../src/aws/xks-proxy/server.js';
import type { ReceivedRequest } from '../../../src/aws/xks-proxy/proxy.js';
import { OpensslAuthorities, CA } from '../../support/cryptography/openssl-authorities.js';
import { silentLog } from '../../support/silent-log.js';
import { XksCaller } from '../../support/xks/xks-caller.js';

const NAME = 'cks.kms.eu-west-1.amazonaws.com';
const ANYBODY = { id: 'A'.repeat(20), secret: 'x'.repeat(43) };

const opened: AsyncDisposable[] = [];
afterEach(async () => {
  for (const one of opened.splice(0)) await one[Symbol.asyncDispose]();
});

/** Creates certificates for a proxy, and for clients with and without KMS's common name. */
function createCertificates(): {
  ca: string;
  server: XksTls;
  readonly client: (name: string) => object;
} {
  using openssl = new OpensslAuthorities();
  const ca = openssl.certify('ca', { extensions: CA });
  const of = (name: string, subject: string): { cert: string; key: string } => {
    const extensions = ['subjectAltName=IP:127.0.0.1'];
    const cert = openssl.certify(name, { issuer: 'ca', subject, extensions });
    return { cert, key: openssl.openssl('pkey', '-in', `${name}.key`) };
  };
  const made = { kms: of('kms', `/CN=${NAME}`), other: of('other', '/CN=other') };
  openssl.certify('stranger', { extensions: CA });
  const cert = openssl.certify('foreign', { issuer: 'stranger', subject: `/CN=${NAME}` });
  const foreign = { cert, key: openssl.openssl('pkey', '-in', 'foreign.key') };
  const clients: Record<string, object> = { ...made, foreign, none: {} };
  return { ca, server: of('server', '/CN=localhost'), client: (name) => clients[name] ?? {} };
}

async function open(tls: XksTls, proxy: Partial<XksServerOptions['proxy']> = {}): Promise<string> {
  const usual = { perform: async () => ({ plaintext: Buffer.from('a') }), isServing: () => true };
  const xksServer = new XksServer({ proxy: { ...usual, ...proxy }, tls, log: silentLog() });
  opened.push(xksServer);
  return await xksServer.listen({ port: 0, host: '127.0.0.1' });
}

test('with a client CA, only a certificate with the configured name is accepted', async () => {
  const { ca, server, client } = createCertificates();
  const url = await open({ ...server, clients: { ca, commonName: NAME } });
  const outcome = async (name: string): Promise<string> => {
    using caller = new XksCaller(url, ANYBODY, { ca, ...client(name) });
    return await caller.call('/').then(
      ({ status }) => String(status),
      () => 'disconnected',
    );
  };
  expect(await outcome('kms')).toBe('200');
  for (const name of ['other', 'foreign', 'none']) {
    expect([name, await outcome(name)]).toEqual([name, 'disconnected']);
  }
});

test('a socket whose handshake the server has not seen is closed', async () => {
  const listen = vi.spyOn(Server.prototype, 'listen');
  onTestFinished(() => listen.mockRestore());
  await open(createCertificates().server);
  const request = new IncomingMessage(new Socket());
  const response = new ServerResponse(request);
  response.assignSocket(request.socket);
  listen.mock.contexts[0].emit('request', request, response);
  expect(request.socket.destroyed).toBe(true);
});

test('the body of an oversized request does not reach the proxy, and the next request works', async () => {
  const { ca, server } = createCertificates();
  const seen: (number | undefined)[] = [];
  const perform = async ({ body }: ReceivedRequest): Promise<{ plaintext: Uint8Array }> => {
    seen.push(body?.length);
    return { plaintext: Buffer.from('a') };
  };
  const url = await open(server, { perform });
  using caller = new XksCaller(url, ANYBODY, { ca });
  expect((await caller.call('/', 'a'.repeat(70_000))).status).toBe(200);
  await expect(caller.call('/', 'a'.repeat(8 << 20))).rejects.toThrow(
    /EPIPE|ECONNRESET|socket hang up/,
  );
  expect((await caller.call('/', 'a')).json).toEqual({ plaintext: 'YQ==' });
  expect(seen).toEqual([undefined, 1]);
});

test('an unexpected error does not reveal its cause', async () => {
  const { ca, server } = createCertificates();
  const perform = (): Promise<never> => Promise.reject(new Error('a secret'));
  const url = await open(server, { perform, isServing: () => false });
  using caller = new XksCaller(url, ANYBODY, { ca });
  expect(await caller.call('/')).toEqual({
    status: 500,
    json: {
      errorName: 'InternalException',
      errorMessage: 'The request could not be processed.',
    },
  });
  expect((await caller.call('/ping', {}, { method: 'GET', signed: false })).status).toBe(503);
});

test('the error names the port when it is in use', async () => {
  const { server } = createCertificates();
  const port = Number(new URL(await open(server)).port);
  const proxy = { perform: () => Promise.reject(new Error()), isServing: () => true };
  const second = new XksServer({ proxy, tls: server, log: silentLog() });
  await expect(second.listen({ port, host: '127.0.0.1' })).rejects.toMatchObject({
    code: 'KeyspanConfig',
    message: `The XKS proxy cannot listen on port ${port} of 127.0.0.1.`,
  });
});
