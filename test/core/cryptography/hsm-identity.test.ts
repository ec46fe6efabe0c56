import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { makeAuthority } from '../../../src/cluster/trust/certificates.js';
import { contentOfPem } from '../../../src/core/cryptography/der.js';
import { isChained, readRequest } from '../../../src/core/cryptography/hsm-identity.js';
import { runOpenssl } from '../../support/programs/openssl.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const root = makeAuthority('Root');
const hardware = makeAuthority('Hardware', root);
const hsm = makeAuthority('HSM', hardware);

const parseChain = (...links: { certificate: string }[]): X509Certificate[] =>
  links.map(({ certificate }) => new X509Certificate(certificate));

/** Certificates and certificate requests both end with their signature. */
function damageSignature(der: Uint8Array): Buffer {
  const damaged = Buffer.from(der);
  damaged[damaged.length - 1] ^= 1;
  return damaged;
}

test.each([0, 1])('a chain is broken if certificate %i has a wrong signature', (index) => {
  const chain = parseChain(hsm, hardware, root);
  expect(isChained(...chain)).toBe(true);
  chain[index] = new X509Certificate(damageSignature(chain[index].raw));
  expect(isChained(...chain)).toBe(false);
});

test('a chain is broken if a certificate has the right signature, but names another issuer', () => {
  const renamedRoot = { ...makeAuthority('Other'), privateKey: root.privateKey };
  expect(isChained(...parseChain(makeAuthority('Hardware', renamedRoot), root))).toBe(false);
});

test('a certificate request with a wrong signature does not count as signed', () => {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', 'key'];
  const pem = String(runOpenssl(['req', '-new', ...key, '-subj', '/CN=HSM'], temporaryDirectory()));
  expect(readRequest(pem).isSigned).toBe(true);
  const damaged = [
    '-----BEGIN CERTIFICATE REQUEST-----',
    damageSignature(contentOfPem(pem)).toString('base64'),
    '-----END CERTIFICATE REQUEST-----',
  ];
  expect(readRequest(damaged.join('\n')).isSigned).toBe(false);
});
