// What the review says about the certificates that are given for a cluster's initialization.
import { expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { review, withCluster } from '../../support/review/saved-outputs.js';

function createCertificates() {
  using authorities = new OpensslAuthorities();
  return {
    root: authorities.certify('root', { extensions: CA }),
    middle: authorities.certify('middle', { extensions: CA, issuer: 'root' }),
    issuing: authorities.certify('issuing', { extensions: CA, issuer: 'middle' }),
    cluster: authorities.certify('cluster', { issuer: 'issuing' }),
    other: authorities.certify('other', { issuer: 'issuing' }),
    constrained: authorities.certify('constrained', {
      extensions: [...CA, 'nameConstraints=critical,permitted;DNS:example.com'],
    }),
    belowConstrained: authorities.certify('below', { keyOf: 'cluster', issuer: 'constrained' }),
    csr: authorities.openssl('req', '-new', '-key', 'cluster.key', '-subj', '/CN=cluster'),
  };
}
const PEM = createCertificates();

function reviewClaim(signed: string, anchors: string): Promise<Review> {
  const trustAnchor = anchors
    .split(' ')
    .map((name) => PEM[name])
    .join('');
  const cluster = withCluster({ State: 'UNINITIALIZED', Certificates: { ClusterCsr: PEM.csr } });
  const certificates = { signedCert: PEM[signed], trustAnchor };
  return review({ ...cluster, backups: undefined }, { certificates, atMs: Date.now() });
}

async function findRemedy(signed: string, anchors: string): Promise<string | undefined> {
  const { findings } = await reviewClaim(signed, anchors);
  return findings.find(({ rule }) => rule === 'invalid-claim')?.remedy;
}

test('a whole chain can initialize the cluster', async () => {
  expect(await findRemedy('cluster', 'issuing middle root')).toBeUndefined();
});

test.each([
  ['root', 'lacks the certificate of "CN=issuing", which has signed "CN=cluster"'],
  ['issuing', 'lacks the certificate of "CN=middle", which has signed "CN=issuing"'],
  ['issuing root', 'lacks the certificate of "CN=middle", which has signed "CN=issuing"'],
  ['issuing middle', 'lacks the certificate of "CN=root", which has signed "CN=middle"'],
  ['root middle issuing', 'in this order: "CN=issuing", "CN=middle", "CN=root"'],
])('the trust anchor "%s" needs no new signature', async (anchors, expected) => {
  const remedy = await findRemedy('cluster', anchors);
  expect(remedy).toContain(expected);
  expect(remedy).not.toContain('Sign the CSR');
});

test('a certificate for another key must be signed again, whatever its chain', async () => {
  expect(await findRemedy('other', 'root')).toContain('Sign the CSR');
});

test.each([
  ['belowConstrained', 'constrained', expect.stringContaining('Name Constraints were not checked')],
  ['cluster', 'issuing middle root', undefined],
])('only Name Constraints get a caveat: %s with %s', async (signed, anchors, caveat) => {
  const { rules } = await reviewClaim(signed, anchors);
  const rule = rules.find(({ id }) => id === 'certificate-extensions');
  expect([rule?.result, rule?.caveat]).toEqual(['passed', caveat]);
});

test('--trust-anchor is refused for a cluster that has no certificate yet', async () => {
  const cluster = withCluster({ State: 'CREATE_IN_PROGRESS', Hsms: [] });
  await expect(review(cluster, { certificates: { trustAnchor: PEM.root } })).rejects.toMatchObject({
    code: 'KeyspanUsage',
    message: expect.stringContaining('no certificate yet'),
  });
});
