import { execFile, spawn } from 'node:child_process';
import { Agent, request } from 'node:https';
import { connect as connectTls, createSecureContext, type TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  certifyClient,
  makeAuthority,
  privateKeyPem,
  type KeyAndCertificate,
} from '../../src/cluster/trust/certificates.js';
import { Secrets } from '../../src/cluster/records/secrets.js';
import { readConfig } from '../../src/daemon/config.js';
import { ensureAuthorities } from '../../src/daemon/home/authorities.js';
import { prepareHome } from '../../src/daemon/home/installation.js';
import type { StatusDocument } from '../../src/protocol/keyspan/operator.js';
import { openStore } from '../../src/store/open.js';
import { Sealer, loadInstallationKey } from '../../src/store/sealed.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { refusedUpgrade } from '../support/daemon/raw-socket.js';
import { residentMiB } from '../support/faults/resident-memory.js';
import { needsOneMachine } from '../support/machines/follower.js';

let daemon: DaemonFixture;
let status: StatusDocument;
let url: string;
let authority: KeyAndCertificate;

beforeAll(async () => {
  daemon = DaemonFixture.prepare();
  authority = await createAuthorities(daemon);
  status = await daemon.up({ hsms: 1 });
  [url = ''] = status.endpoints.websocket;
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

describe('refused connections', () => {
  test('a client without a certificate gets 401', async () => {
    const { ca } = daemon.pems();
    expect(await refusedUpgrade({ url, ca })).toBe(401);
    expect(await refusedUpgrade({ url, ca, maxVersion: 'TLSv1.2' })).toBe(401);
  });

  test('a certificate from another CA gets 401', async () => {
    const otherCa = makeAuthority('Clients of this installation');
    const identity = await certificateFor('arn:aws:iam::123456789012:root', otherCa);
    const { ca } = daemon.pems();
    for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
      expect(await refusedUpgrade({ url, ca, ...identity, maxVersion })).toBe(401);
    }
  });

  test('an expired certificate is named as the reason', async () => {
    const { certificate, privateKey } = certifyClient({ authority, principal: 'urn:x', days: -1 });
    const connecting = daemon.client({ certificate, privateKey: privateKeyPem(privateKey) });
    await expect(connecting).rejects.toThrow('The client certificate expired at');
  });

  test('a missing subprotocol is named as the reason', async () => {
    const connecting = daemon.client({ subprotocol: 'other.v1' });
    await expect(connecting).rejects.toThrow('Offer the subprotocol keyspan.v1.cbor or');
  });

  test("a client's certificates are freed with its connection", async () => {
    const { certificate, privateKey } = await certificateFor('urn:x', makeAuthority('Others'));
    const secureContext = createSecureContext({ cert: certificate.repeat(100), key: privateKey });
    const { hostname: host, port } = new URL(url);
    const options = { host, port: Number(port), secureContext, rejectUnauthorized: false };
    const measure = async (connections: number): Promise<number> => {
      for (let i = 0; i < connections; i += 1) {
        await sendAndReadAll(connectTls(options), 'GET / HTTP/1.1\r\nHost: x\r\n\r\n');
      }
      return residentMiB(daemon.pid);
    };
    const before = await measure(10);
    // if they leak, each connection leaves about 1 MiB
    expect((await measure(50)) - before).toBeLessThan(25);
  });

  test.each([
    'arn:aws:s3:::bucket',
    'https://example.org/',
    'arn:aws:iam::123456789012:group/x',
    'urn:uuid:1',
  ])('a certificate without a principal gets 401: %s', async (name) => {
    needsOneMachine('the test puts its own CA into the SQLite store');
    const identity = await certificateFor(name);
    expect(await refusedUpgrade({ url, ...daemon.pems(), ...identity })).toBe(401);
  });

  test.each([[[]], [['other.v1']]])('subprotocols %j get 400', async (subprotocols) => {
    expect(await refusedUpgrade({ url, ...daemon.pems(), subprotocols })).toBe(400);
  });

  test.each([
    '/v2/us-east-1',
    '/v1/',
    '/v1/nowhere',
    '/v1/us-east-1/x',
    '/x',
    '/v1/us%2deast-1',
    '/v1//us-east-1',
  ])('the path %s gets 404', async (path) => {
    expect(await refusedUpgrade({ url, ...daemon.pems(), path })).toBe(404);
  });

  test('a non-WebSocket request gets 426, and HTTP without TLS gets no response', async () => {
    const { ca, certificate, privateKey } = daemon.pems();
    const agent = new Agent({ ca, cert: certificate, key: privateKey });
    const code = await new Promise((resolve, reject) => {
      const target = url.replace('wss:', 'https:');
      request(target, { agent, checkServerIdentity: () => undefined }, (response) => {
        response.resume();
        resolve(response.statusCode);
      })
        .once('error', reject)
        .end();
    });
    expect(code).toBe(426);
    agent.destroy();
    const plain = spawn('curl', ['-s', '-m', '10', url.replace('wss:', 'http:')]);
    const output: Buffer[] = [];
    plain.stdout.on('data', (chunk: Buffer) => output.push(chunk));
    plain.on('error', () => undefined);
    await new Promise((resolve) => plain.once('close', resolve));
    expect(Buffer.concat(output).toString()).toBe('');
  });
});

test('serves the cluster certificate, which any TLS client can verify', async () => {
  const { hostname, port } = new URL(url);
  const openssl = async (...args: string[]): Promise<string> => {
    const command = ['s_client', '-connect', `${hostname}:${port}`, '-brief', ...args];
    const running = promisify(execFile)('openssl', command, { timeout: 30_000 });
    running.child.stdin?.end();
    const { stdout, stderr } = await running;
    return stdout + stderr;
  };
  const trust = ['-CAfile', daemon.home.customerCa, '-verify_return_error'];
  const text = await openssl(...trust, '-verify_ip', hostname, '-x509_strict');
  expect(text).toContain('Verification: OK');
  expect(text).toMatch(new RegExp(`CN ?= ?HSM:${status.cluster.id}:PARTN:1`));
  expect(text).toMatch(/Protocol version: TLSv1\.3/);
  await expect(openssl(...trust, '-verify_ip', '10.9.8.7')).rejects.toThrow(/IP address mismatch/);
  // at its default level, the client itself would refuse this version
  const oldVersion = openssl('-tls1_1', '-cipher', 'DEFAULT@SECLEVEL=0');
  await expect(oldVersion).rejects.toThrow('alert protocol version');
});

/**
 * Creates the home's CAs as the daemon does, so that the test can issue client certificates too.
 */
async function createAuthorities({ home }: DaemonFixture): Promise<KeyAndCertificate> {
  const config = await readConfig(['--home', home.root]);
  await prepareHome(config);
  await using store = await openStore({ kind: 'sqlite', directory: home.store });
  const secrets = new Secrets(
    store,
    new Sealer(await loadInstallationKey({ path: home.installationKey })),
  );
  await ensureAuthorities(store, secrets, config);
  return await secrets.authority('clients');
}

/** Issues a client certificate with an arbitrary URI name. */
async function certificateFor(
  principal: string,
  issuer = authority,
): Promise<{ certificate: string; privateKey: string }> {
  const made = certifyClient({ authority: issuer, principal, days: 1 });
  return { certificate: made.certificate, privateKey: privateKeyPem(made.privateKey) };
}

/** Sends `text` and reads until the server closes the connection. */
async function sendAndReadAll(socket: TLSSocket, text: string): Promise<string> {
  const chunks: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => chunks.push(chunk));
  socket.on('error', () => undefined);
  socket.write(text);
  if (!socket.closed) await new Promise((resolve) => socket.once('close', resolve));
  return Buffer.concat(chunks).toString('utf8');
}
