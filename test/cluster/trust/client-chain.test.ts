import { expect, test, vi } from 'vitest';
import { chainsTo } from '../../../src/cluster/trust/client-chain.js';
import { objectId, octetString, sequence } from '../../../src/core/cryptography/der.js';
import {
  certify,
  certifyCa,
  type CertificateTerms,
  type Certified,
} from '../../support/cryptography/quick-certificates.js';

const EXPIRED = { notAfterMs: Date.now() - 60_000 };
const SERVER_AUTH = '2b06010505070301';
const CLIENT_AUTH = '2b06010505070302';
const ANY_USAGE = '551d2500';

const usages = (...ids: string[]): CertificateTerms => ({
  extensions: [sequence(objectId('551d25'), octetString(sequence(...ids.map(objectId))))],
});
const client = (issuer: Certified, terms: CertificateTerms = {}): Certified =>
  certify({ CN: 'client' }, { issuer, ...terms });
const through = (issuer: Certified): Certified[] => [client(issuer), issuer];

const root = certifyCa('root');
const middle = certifyCa('middle', { issuer: root });
const namesake = certifyCa('root');

test.each<[string, boolean, () => Certified[]]>([
  ['a certificate from the anchor', true, () => [client(root)]],
  ['a chain that includes the anchor', true, () => through(root)],
  ['an intermediate CA', true, () => through(middle)],
  ['two intermediate CAs', true, () => [...through(certifyCa('low', { issuer: middle })), middle]],
  ['a certificate for clients too', true, () => [client(root, usages(SERVER_AUTH, CLIENT_AUTH))]],
  ['a certificate for any use', true, () => [client(root, usages(ANY_USAGE))]],
  ['a certificate only for servers', false, () => [client(root, usages(SERVER_AUTH))]],
  ['no certificate', false, () => []],
  ['a missing intermediate CA', false, () => [client(middle)]],
  ["another CA with the anchor's name", false, () => through(namesake)],
  ["the anchor's key under another name", false, () => [client({ ...root, name: middle.name })]],
  ['a foreign certificate in front of the anchor', false, () => [client(namesake), root]],
  ['a foreign certificate in front of a CA', false, () => [client(certifyCa('middle')), middle]],
  ['an issuer that is no CA', false, () => through(certify({ CN: 'user' }, { issuer: root }))],
  ['an expired certificate', false, () => [client(root, EXPIRED)]],
  ['an expired CA', false, () => through(certifyCa('old', { issuer: root, ...EXPIRED }))],
])('a client with %s is trusted: %s', (_, isTrusted, present) => {
  const chain = present().map(({ x509 }) => x509);
  expect(chainsTo(root.x509, chain, Date.now())).toBe(isTrusted);
});

test.each([
  ['validFrom', -1, false],
  ['validFrom', 0, true],
  ['validTo', 0, true],
  ['validTo', 1, false],
] as const)("at the anchor's %s plus %i ms, its clients are trusted: %s", (end, ms, isTrusted) => {
  const anchor = certifyCa('brief', { notBeforeMs: Date.now(), notAfterMs: Date.now() + 60_000 });
  const nowMs = Date.parse(anchor.x509[end]) + ms;
  expect(chainsTo(anchor.x509, [client(anchor).x509], nowMs)).toBe(isTrusted);
});

test('a signature that OpenSSL cannot check is not trusted', () => {
  const { x509 } = client(root);
  vi.spyOn(x509, 'verify').mockImplementation(() => {
    throw new Error('unsupported');
  });
  expect(chainsTo(root.x509, [x509], Date.now())).toBe(false);
});
