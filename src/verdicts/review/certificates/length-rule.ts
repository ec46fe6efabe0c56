// The rule about a trust anchor that InitializeCluster accepts, but CreateCustomKeyStore refuses.
import { parseCertificates, type Case } from '../case.js';
import { Unchecked } from '../evidence.js';
import { shortenChain, stripChain } from '../remedies/certificates.js';
import { unlessUninitialized, type Issue, type ReviewRule } from '../rule.js';

/** TrustAnchorCertificate in KMS's API model */
const ANCHOR_MAX_CHARS = 5_000;

function* judgeLength({ certificates: { trustAnchor } }: Case): Iterable<Issue> {
  if (trustAnchor === undefined) throw new Unchecked('it needs --trust-anchor');
  const { length } = trustAnchor.replaceAll('\r', '');
  if (length <= ANCHOR_MAX_CHARS) return;
  const bare = parseCertificates(trustAnchor).join('');
  yield {
    text: `The trust anchor has ${length} characters, but KMS accepts at most 5,000.`,
    repair: bare.length > ANCHOR_MAX_CHARS ? shortenChain : stripChain,
  };
}

export const LENGTH_RULE: ReviewRule = {
  kind: 'advice',
  title: 'a trust anchor that is too long for KMS',
  problem: 'The trust anchor is too long for a KMS key store',
  expectation: 'The given trust anchor is short enough for a KMS key store',
  harm:
    'KMS needs the trust anchor to create a key store. A cluster is initialized only once, so a ' +
    'cluster with a longer chain can never back one.',
  example:
    'a chain of three CAs with RSA-3072 keys can exceed the limit of 5,000 characters. ' +
    'CloudHSM accepts such a chain.',
  fix: 'Use a shorter chain, unless the cluster will never back a key store.',
  source:
    '[KMS API reference]' +
    '(https://docs.aws.amazon.com/kms/latest/APIReference/API_CreateCustomKeyStore.html)',
  exempt: unlessUninitialized,
  judge: judgeLength,
};
