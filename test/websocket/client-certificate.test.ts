import { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { expect, test } from 'vitest';
import {
  certifyClient,
  certifyServer,
  makeAuthority,
} from '../../src/cluster/trust/certificates.js';
import { LIMITS } from '../../src/core/limits.js';
import {
  explainDistrust,
  getChain,
  isValidClientCertificate,
  rememberChain,
} from '../../src/websocket/client-certificate.js';

const DAY_MS = 86_400_000;
const clients = makeAuthority('Clients');
// a CA with the same name but a different key
const impostor = makeAuthority('Clients');
const principal = 'arn:aws:iam::123456789012:root';

test.each([
  ['a client certificate', true, certifyClient({ authority: clients, principal, days: 2 }), 0],
  [
    'a client certificate that is not valid yet',
    false,
    certifyClient({ authority: clients, principal, days: 2 }),
    -1,
  ],
  [
    'an expired client certificate',
    false,
    certifyClient({ authority: clients, principal, days: 2 }),
    3,
  ],
  [
    'a client certificate from an impostor CA',
    false,
    certifyClient({ authority: impostor, principal, days: 2 }),
    0,
  ],
  ['a server certificate', false, certifyServer({ operator: clients, names: ['localhost'] }), 0],
  ["the CA's own certificate", false, clients, 0],
])('%s is accepted: %s', (_who, isAccepted, { certificate }, day) => {
  const ca = new X509Certificate(clients.certificate);
  const now = Date.now() + day * DAY_MS;
  expect(isValidClientCertificate(ca, new X509Certificate(certificate), now)).toBe(isAccepted);
});

test('a certificate that names the CA and its key, but has a wrong signature, is refused', () => {
  const { certificate } = certifyClient({ authority: clients, principal, days: 2 });
  const forged = Buffer.from(new X509Certificate(certificate).raw);
  forged[forged.length - 1] ^= 1;
  const ca = new X509Certificate(clients.certificate);
  expect(isValidClientCertificate(ca, new X509Certificate(forged), Date.now())).toBe(false);
});

test.each([
  ['validFrom', -1, false, 'is not valid before'],
  ['validFrom', 0, true, 'is unknown'],
  ['validTo', 0, true, 'is unknown'],
  ['validTo', 1, false, 'expired at'],
] as const)('at %s plus %i ms, a certificate is valid: %s', (end, ms, isValid, reason) => {
  const issued = certifyClient({ authority: clients, principal, days: 2 });
  const certificate = new X509Certificate(issued.certificate);
  const now = Date.parse(certificate[end]) + ms;
  const ca = new X509Certificate(clients.certificate);
  expect(isValidClientCertificate(ca, certificate, now)).toBe(isValid);
  expect(explainDistrust(certificate, now)).toContain(reason);
});

/** As node:tls presents a chain: its root is its own issuer. */
function presentChain(length: number): object {
  const peer = { raw: new X509Certificate(clients.certificate).raw };
  return Object.assign(peer, { issuerCertificate: length > 1 ? presentChain(length - 1) : peer });
}
const CHAIN_MAX = LIMITS.mtls_chain_certificates_max;

test.each([
  ['no certificate', {}, undefined],
  ['a closed socket', null, undefined],
  ['two certificates', presentChain(2), 2],
  ['too many certificates', presentChain(CHAIN_MAX + 1), CHAIN_MAX],
])('the chain of a client with %s', (_, peer, length) => {
  const socket = { getPeerCertificate: (withIssuers: boolean) => withIssuers && peer } as TLSSocket;
  expect(rememberChain(socket)?.length).toBe(length);
  expect(getChain(socket)?.length).toBe(length);
});
