import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { WebSocketServer } from 'ws';
import { openEniSocket } from '../../src/client/connection/eni-socket.js';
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
async function connect({ server, chain = '', ca = HOME, hsmName }: Scene) {
  const identity = certify({ issuer: ca, ...server });
  const listener = createServer({
    cert: `${identity.certificate}\n${chain}`,
    key: privateKeyPem(identity.privateKey),
  });
  let requests = 0;
  new WebSocketServer({ server: listener }).on('headers', () => (requests += 1));
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const url = `wss://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const options = { subprotocol: 'test', ca: ca.certificate, hsmName };
  const error = await openEniSocket(url, options, (socket) => socket.terminate()).catch(String);
  await once(listener.close(), 'close');
  return { error, requests };
}

test.each<[string, Scene, RegExp]>([
  ['another CA', { server: { issuer: makeAuthority('Other') } }, /unable to verify/],
  [
    'another CA of the same name',
    { server: { issuer: makeAuthority('Home') } },
    /unable to verify/,
  ],
  [
    'a wrong signature',
    { server: { issuer: { ...HOME, privateKey: MIDDLE.privateKey } } },
    /signature failure/,
  ],
  ['an expired certificate', { server: { issuedAtMs: PAST } }, /has expired/],
  ['a future certificate', { server: { issuedAtMs: FUTURE } }, /not yet valid/],
  [
    "a client's certificate",
    { server: { extensions: [extendedKeyUsage('clientAuth')] } },
    /purpose/,
  ],
  [
    'a server that is no cluster',
    { server: { subject: { CN: 'localhost' } } },
    /not a cluster certificate/,
  ],
  ['another cluster', { hsmName: 'HSM:two' }, /names another cluster/],
  ['an expired CA', { ca: EXPIRED }, /has expired/],
  ['an issuer that is no CA', { ca: NO_CA }, /invalid CA|purpose/],
  ['a CA without its root', { ca: MIDDLE }, /issuer certificate/],
])('%s is refused before any request is sent', async (_name, scene, reason) => {
  expect(await connect(scene)).toEqual({ error: expect.stringMatching(reason), requests: 0 });
});

test.each<[string, Scene]>([
  ['the usual certificate', {}],
  ['the named cluster', { hsmName: 'HSM:one' }],
  ['a certificate without usages', { server: { extensions: [] } }],
  ['a longer chain', { server: { issuer: MIDDLE }, chain: MIDDLE.certificate }],
])('%s is accepted', async (_name, scene) => {
  expect(await connect(scene)).toEqual({ error: undefined, requests: 1 });
});
