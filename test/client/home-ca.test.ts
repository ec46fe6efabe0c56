import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import tls from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { openEniSocket } from '../../src/client/eni-socket.js';
import {
  authorityExtensions,
  issue,
  makeAuthority,
  privateKeyPem,
  type KeyAndCertificate,
} from '../../src/cluster/trust/certificates.js';
import { DAY_MS } from '../../src/core/clock.js';
import { basicConstraints, extendedKeyUsage } from '../../src/core/x509.js';

type Changes = Partial<Parameters<typeof issue>[0]>;

/** A certificate for a cluster, which is self-signed unless `changes` name an issuer. */
function certify(changes: Changes): KeyAndCertificate {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const certificate = issue({
    subject: { CN: 'HSM:one' },
    spki: publicKey.export({ format: 'der', type: 'spki' }),
    issuer: privateKey,
    days: 1,
    extensions: [extendedKeyUsage('serverAuth')],
    ...changes,
  });
  return { certificate, privateKey: privateKey.export({ format: 'der', type: 'pkcs8' }) };
}

const [PAST, FUTURE] = [Date.now() - 9 * DAY_MS, Date.now() + 9 * DAY_MS];
const HOME = makeAuthority('Home');
const MIDDLE = makeAuthority('Middle', HOME);
const EXPIRED = certify({
  subject: { CN: 'Expired' },
  extensions: authorityExtensions(),
  issuedAtMs: PAST,
});
const NO_CA = certify({ subject: { CN: 'No CA' }, extensions: [basicConstraints(false)] });

interface Scene {
  readonly server?: Changes;
  readonly chain?: string;
  readonly ca?: KeyAndCertificate;
  readonly hsmName?: string;
}

/** Connects to a new server. Returns the error, if any, and how many requests have arrived. */
async function connect({ server, chain = '', ca = HOME, hsmName }: Scene, isHomeCa: boolean) {
  const identity = certify({ issuer: ca, ...server });
  const listener = createServer({
    cert: `${identity.certificate}\n${chain}`,
    key: privateKeyPem(identity.privateKey),
  });
  let requests = 0;
  new WebSocketServer({ server: listener }).on('headers', () => (requests += 1));
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const url = `wss://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const options = { subprotocol: 'test', ca: ca.certificate, hsmName, isHomeCa };
  const error = await openEniSocket(url, options, (socket) => socket.terminate()).catch(String);
  await once(listener.close(), 'close');
  return { error, requests };
}

test.each<[string, Scene]>([
  ['another CA', { server: { issuer: makeAuthority('Other') } }],
  ['another CA of the same name', { server: { issuer: makeAuthority('Home') } }],
  ['a wrong signature', { server: { issuer: { ...HOME, privateKey: MIDDLE.privateKey } } }],
  ['an expired certificate', { server: { issuedAtMs: PAST } }],
  ['a future certificate', { server: { issuedAtMs: FUTURE } }],
  ["a client's certificate", { server: { extensions: [extendedKeyUsage('clientAuth')] } }],
  ['a server that is no cluster', { server: { subject: { CN: 'localhost' } } }],
  ['another cluster', { hsmName: 'HSM:two' }],
  ['an expired CA', { ca: EXPIRED }],
  ['an issuer that is no CA', { ca: NO_CA }],
  ['a CA without its root', { ca: MIDDLE }],
])("%s gets OpenSSL's error, and no request", async (_name, scene) => {
  const usual = await connect(scene, false);
  expect(usual).toEqual({ error: expect.any(String), requests: 0 });
  expect(await connect(scene, true)).toEqual(usual);
});

test.each<[string, Scene, boolean[]]>([
  ['the usual certificate', {}, [false]],
  ['the named cluster', { hsmName: 'HSM:one' }, [false]],
  ['a certificate without usages', { server: { extensions: [] } }, [false]],
  ['a longer chain', { server: { issuer: MIDDLE }, chain: MIDDLE.certificate }, [false, true]],
])('%s is accepted, and Node.js gets the CA only if needed', async (_name, scene, givesCa) => {
  const spy = vi.spyOn(tls, 'connect');
  onTestFinished(() => spy.mockRestore());
  expect(await connect(scene, true)).toEqual({ error: undefined, requests: 1 });
  const given = spy.mock.calls.map(([options]) => (options as tls.ConnectionOptions).ca);
  expect(given.map((ca) => ca?.length !== 0)).toEqual(givesCa);
});
