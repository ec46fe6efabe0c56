import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  certifyClient,
  certifyServer,
  makeAuthority,
} from '../../src/cluster/trust/certificates.js';
import { isValidClientCertificate } from '../../src/websocket/client-certificate.js';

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
