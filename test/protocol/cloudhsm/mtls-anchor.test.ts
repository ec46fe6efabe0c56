import { X509Certificate } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import {
  bitString,
  der,
  objectId,
  octetString,
  sequence,
} from '../../../src/core/cryptography/der.js';
import { basicConstraints, keyUsages } from '../../../src/core/x509.js';
import { checkMtlsAnchor } from '../../../src/protocol/cloudhsm/trust-anchor.js';
import {
  certify,
  certifyCa,
  type Certified,
} from '../../support/cryptography/quick-certificates.js';

const NOW_MS = Math.floor(Date.now() / 1_000) * 1_000;
const CA = basicConstraints(true);
/** CA:TRUE, pathlen:0 */
const LAST_CA = sequence(objectId('551d13'), octetString(Buffer.from('30060101ff020100', 'hex')));

const integer = (bytes: number): Buffer => der(0x02, Buffer.alloc(bytes + 1, 0xff).fill(0, 0, 1));
const DSA_2048 = sequence(
  sequence(objectId('2a8648ce380401'), sequence(integer(256), integer(32), integer(1))),
  bitString(integer(1)),
);

const root = certifyCa('root');
const middle = certifyCa('middle', { issuer: root });
const toPem = (chain: Certified[]): string => chain.map(({ x509 }) => x509.toString()).join('');
const withExtensions = (...extensions: Buffer[]): Certified => certifyCa('root', { extensions });
const withCaBelow = (issuer: Certified): Certified[] => [certifyCa('below', { issuer }), issuer];

test.each<[string, () => Certified[]]>([
  ['a root', () => [root]],
  ['a CA with its issuers', () => [...withCaBelow(middle), root]],
  ['a root that allows no CA below it', () => [withExtensions(LAST_CA)]],
  ['a root that may sign certificates', () => [withExtensions(CA, keyUsages('keyCertSign'))]],
  ['a root in its last second', () => [certifyCa('root', { notAfterMs: NOW_MS })]],
  [
    'a root that is five minutes early',
    () => [certifyCa('root', { notBeforeMs: NOW_MS + 300_000 })],
  ],
])('%s is accepted in either order, and stored with the root last', async (_, makeChain) => {
  const chain = makeChain();
  expect(await checkMtlsAnchor(toPem(chain), NOW_MS)).toBe(toPem(chain));
  expect(await checkMtlsAnchor(toPem(chain.toReversed()), NOW_MS)).toBe(toPem(chain));
});

test.each<[string, () => Certified[]]>([
  ['holds no certificate', () => []],
  ['Certificate 1 is not self-signed', () => [middle]],
  ['Certificate 2, the last, is not self-signed', () => withCaBelow(middle)],
  ['Certificate 2 is self-signed', () => [middle, root, root]],
  ['Certificate 1 was not issued by the next one', () => [middle, certifyCa('root')]],
  ['Certificate 1 is not a CA', () => [certify({ CN: 'client' }, { issuer: root }), root]],
  ['has no Basic Constraints', () => [withExtensions(keyUsages('keyCertSign'))]],
  ['does not allow it to sign', () => [withExtensions(CA, keyUsages('digitalSignature'))]],
  ['must be RSA 2048', () => [certifyCa('DSA', { issuer: root, spki: DSA_2048 }), root]],
  ['has a duplicate extension', () => [withExtensions(CA, CA)]],
  ['allows only 0 CAs below it', () => withCaBelow(withExtensions(LAST_CA))],
  [
    'Certificate 2 has expired',
    () => withCaBelow(certifyCa('old', { notAfterMs: NOW_MS - 1_000 })),
  ],
  ['is not valid yet', () => [certifyCa('root', { notBeforeMs: NOW_MS + 301_000 })]],
])('an anchor is refused with "%s"', async (message, makeChain) => {
  await expect(checkMtlsAnchor(toPem(makeChain()), NOW_MS)).rejects.toMatchObject({
    code: 'CloudHsmInvalidRequestException',
    message: expect.stringContaining(message),
  });
});

test('an anchor is refused if OpenSSL cannot check its signature', async () => {
  using verify = vi.spyOn(X509Certificate.prototype, 'verify');
  verify.mockImplementation(() => {
    throw new Error('unsupported');
  });
  await expect(checkMtlsAnchor(root.pem, NOW_MS)).rejects.toThrow('is not self-signed');
});
