// The rule about extensions that InitializeCluster accepts, but TLS clients refuse.
import type { X509Certificate } from 'node:crypto';
import {
  CHAIN_REMEDIES,
  listChainFaults,
  type ChainRole,
} from '../../../core/cryptography/server-chain.js';
import { readExtensions } from '../../../core/x509.js';
import { findAuthorities } from './authorities.js';
import { parseCertificates, type Case } from '../case.js';
import { buildChain } from './chain.js';
import { Unchecked } from '../evidence.js';
import { expiresSoon } from './expiry.js';
import { signAgain } from '../remedies/certificates.js';
import type { Plan } from '../remedies/plan.js';
import { guide, unlessHsms, type Issue, type ReviewRule } from '../rule.js';

/** Baselines match these, so they must not change. */
const SUBJECTS: Readonly<Record<ChainRole, string>> = {
  cluster: "The cluster's certificate",
  ca: 'Its CA',
};

/** The cluster's certificate, and the CAs above it that the evidence has. */
function findChain(given: Case): { chain: X509Certificate[]; hasRoot: boolean } | undefined {
  const { cluster, certificates } = given;
  const own = cluster.Certificates?.ClusterCertificate ?? certificates.signedCert;
  const [signed, ...attached] = parseCertificates(own);
  if (!signed) return undefined;
  const anchors = parseCertificates(certificates.trustAnchor ?? findAuthorities(given));
  const { authorities, looseEnd } = buildChain(signed, [...anchors, ...attached]);
  return { chain: [signed, ...authorities], hasRoot: !looseEnd };
}

/** Whether signing again with the same CA would bring back a finding. */
export function needsNewCa(given: Case): boolean {
  const faults = listChainFaults(findChain(given)?.chain ?? []);
  const isRefused = faults.some(({ role }) => role === 'ca');
  return isRefused || expiresSoon(given.certificates.trustAnchor, given.atMs);
}

function repairExtensions(plan: Plan, role: ChainRole): void {
  const { State } = plan.given.cluster;
  if (State === 'UNINITIALIZED') return signAgain(plan, { needsNewCa: needsNewCa(plan.given) });
  if (role === 'ca') return plan.add(CHAIN_REMEDIES.ca);
  plan.add("Keep this cluster if it has keys, and ask AWS's support which clients can use it.");
  plan.add(CHAIN_REMEDIES.cluster);
}

function* judgeExtensions(given: Case): Iterable<Issue> {
  const found = findChain(given);
  if (!found) throw new Unchecked("it needs the cluster's certificate");
  const faults = listChainFaults(found.chain);
  // some client has connected to a cluster that has been activated
  const isFault = given.cluster.State.includes('INITIALIZE');
  for (const role of new Set(faults.map((fault) => fault.role))) {
    const messages = faults.filter((fault) => fault.role === role).map(({ text }) => text);
    yield {
      about: SUBJECTS[role],
      text: messages.join(' '),
      isFault,
      repair: (plan) => repairExtensions(plan, role),
    };
  }
}

const NAME_CONSTRAINTS = '551d1e';

function nameUnchecked(given: Case): string | undefined {
  const { chain = [], hasRoot } = findChain(given) ?? {};
  if (given.cluster.State === 'INITIALIZED' && hasRoot === false) {
    return "The extensions of the cluster's root CA were not checked. Name it with --trust-anchor.";
  }
  const extensions = chain.flatMap((certificate) => readExtensions(certificate) ?? []);
  return extensions.some(({ name }) => name === NAME_CONSTRAINTS)
    ? "A CA's Name Constraints were not checked. Test the chain with `openssl verify`."
    : undefined;
}

export const EXTENSION_RULE: ReviewRule = {
  kind: 'advice',
  hasFaults: true,
  title: 'a certificate with extensions that TLS clients refuse',
  problem: 'TLS clients refuse a certificate of the cluster because of its extensions',
  expectation:
    "The extensions of the cluster's certificate, and of its CAs in the evidence, suit TLS",
  harm: 'A client that verifies the chain cannot connect, and a cluster is initialized only once.',
  example:
    "the Extended Key Usage of the cluster's certificate has only clientAuth. That is a fault " +
    'before activation, and advice afterwards. See also [Certificates](#certificates).',
  fix: "Before initialization, sign again. Afterwards, only a CA's certificate can be reissued.",
  source: `inferred from the test with \`openssl verify\` in the ${guide('initialize-cluster')}`,
  exempt: unlessHsms,
  judge: judgeExtensions,
  caveat: nameUnchecked,
};
