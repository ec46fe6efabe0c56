// Each rule of InitializeCluster, broken in turn by each certificate of the chain.
import { describe, expect, test } from 'vitest';
import { objectId, octetString, sequence } from '../../../src/core/cryptography/der.js';
import { basicConstraints, keyUsages } from '../../../src/core/x509.js';
import { checkClaim } from '../../../src/protocol/cloudhsm/trust-anchor.js';
import {
  certify,
  certifyCa,
  type CertificateTerms,
  type Certified,
} from '../../support/cryptography/quick-certificates.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const NOW_MS = Math.floor(Date.now() / 1_000) * 1_000;
const SPKI = { format: 'der', type: 'spki' } as const;
const CA = basicConstraints(true);

const spkiOf = ({ x509 }: Certified): Buffer => x509.publicKey.export(SPKI);
const publicKey = spkiOf(certify({ CN: 'cluster' }));
const extension = (id: string, hex: string): Buffer =>
  sequence(objectId(id), octetString(Buffer.from(hex, 'hex')));
const caWithPathLength = (length: number): Buffer =>
  extension('551d13', `30060101ff02010${length}`);
const subjectKeyId = (byte: string): Buffer => extension('551d0e', `0401${byte}`);
const authorityKeyId = (byte: string): Buffer => extension('551d23', `30038001${byte}`);

/** @param changes by position: 0 is SignedCert, 1 its issuer, and the last one the root */
function makeChain(length: number, changes: Record<number, CertificateTerms> = {}): Certified[] {
  const chain: Certified[] = [];
  for (let at = length; at >= 0; at -= 1) {
    const [issuer] = chain;
    const terms = { ...(issuer && { issuer }), ...changes[at] };
    chain.unshift(
      at > 0
        ? certifyCa(`CA ${at}`, terms)
        : certify({ CN: 'cluster' }, { spki: publicKey, ...terms }),
    );
  }
  return chain;
}

function claim([signed, ...anchor]: readonly Certified[]): Promise<string> {
  const trustAnchor = anchor.map(({ pem }) => pem).join('');
  return checkClaim({ signedCert: signed?.pem ?? '', trustAnchor, publicKey, nowMs: NOW_MS }).then(
    () => 'accepted',
    ({ code, message }: { code: string; message: string }) =>
      code === 'CloudHsmInvalidRequestException' ? message : `a crash: ${message}`,
  );
}

describe.each([
  ['SignedCert', 0],
  ['Certificate 1 of TrustAnchor', 1],
  ['Certificate 2 of TrustAnchor', 2],
  ['Certificate 3 of TrustAnchor', 3],
])('%s', (name, at) => {
  const claimWith = (terms: CertificateTerms) => claim(makeChain(3, { [at]: terms }));

  test('is valid from five minutes before its start until its end', async () => {
    expect(await claimWith({ notBeforeMs: NOW_MS + 301_000 })).toBe(`${name} is not valid yet.`);
    expect(await claimWith({ notBeforeMs: NOW_MS + 300_000 })).toBe('accepted');
    expect(await claimWith({ notAfterMs: NOW_MS })).toBe('accepted');
    expect(await claimWith({ notAfterMs: NOW_MS - 1_000 })).toBe(`${name} has expired.`);
  });

  test('has no extension twice', async () => {
    expect(await claimWith({ extensions: [CA, CA] })).toBe(`${name} has a duplicate extension.`);
  });

  test('has a strong key', async () => {
    const spki = rsaPair(1_024).publicKey.export(SPKI);
    expect(await claimWith({ spki })).toMatch(new RegExp(`^The key of ${name} must be`, 'i'));
  });
});

describe.each([1, 2, 3])('certificate %i of three in TrustAnchor', (at) => {
  const name = `Certificate ${at} of TrustAnchor`;
  const claimWith = (terms: CertificateTerms) => claim(makeChain(3, { [at]: terms }));

  test.each([
    ['has no Basic Constraints', [keyUsages('keyCertSign')]],
    ['is not a CA', [basicConstraints(false)]],
    ['is a CA, but its Key Usage', [CA, keyUsages('digitalSignature')]],
  ])('is refused if it %s', async (fault, extensions) => {
    expect(await claimWith({ extensions })).toContain(`${name} ${fault}`);
  });

  test('may allow just as many CAs as are below it', async () => {
    expect(await claimWith({ extensions: [caWithPathLength(at - 1)] })).toBe('accepted');
  });

  test.each(['name', 'key'] as const)("must have its issuer's %s", async (part) => {
    const chain = makeChain(3);
    const [own, issuer = own] = chain.slice(at);
    const forged = { ...issuer, [part]: certifyCa('stranger')[part] };
    chain[at] = certifyCa(`CA ${at}`, { spki: spkiOf(own), issuer: forged });
    expect(await claim(chain)).toContain(
      at === 3 ? `${name}, the last, is not self-signed` : `${name} was not issued by the next`,
    );
  });
});

test.each([2, 3, 4])('certificate %i of four may not allow too few CAs below it', async (at) => {
  expect(await claim(makeChain(4, { [at]: { extensions: [caWithPathLength(at - 2)] } }))).toContain(
    `Certificate ${at} of TrustAnchor allows only ${at - 2} CAs below it`,
  );
});

test('SignedCert must be issued by the first certificate, and not by one above it', async () => {
  const [, first, root] = makeChain(2);
  const signed = certify({ CN: 'cluster' }, { spki: publicKey, issuer: root });
  expect(await claim([signed, first, root])).toBe(
    'SignedCert was not issued by certificate 1 of TrustAnchor: it names another issuer.',
  );
});

describe('if SignedCert has the identifier of another key of its issuer', () => {
  const makePair = (): Certified[] =>
    makeChain(1, {
      0: { extensions: [authorityKeyId('01')] },
      1: { extensions: [CA, subjectKeyId('02')] },
    });

  test('an anchor with the same name is said to have the wrong key', async () => {
    const [[signed], [, namesake]] = [makePair(), makePair()];
    expect(await claim([signed, namesake])).toBe(
      'SignedCert was not signed with the key of TrustAnchor.',
    );
  });

  test('an anchor with the right key is said not to fit the identifier', async () => {
    expect(await claim(makePair())).toContain('Check its Authority Key Identifier.');
  });
});
