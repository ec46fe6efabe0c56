// The rules about a cluster's state, its HSMs and its certificates.
import { isChained, readRequest } from '../core/cryptography/hsm-identity.js';
import { checkClaim } from '../protocol/cloudhsm/trust-anchor.js';
import { isKeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { Unchecked } from './evidence.js';
import type { Item } from './outputs.js';
import {
  DAY_MS,
  findExpiry,
  formatDate,
  guide,
  parseCertificates,
  unlessHsms,
  unlessRunning,
  type Case,
  type Issue,
  type ReviewRule,
} from './rule.js';

const EXPIRY_DAYS = 365;

export function countByZone({ Hsms }: Item<'clusters'>): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { State, AvailabilityZone: zone } of Hsms)
    if (State === 'ACTIVE') counts.set(zone, (counts.get(zone) ?? 0) + 1);
  return counts;
}

const unlessUninitialized = ({ cluster: { State } }: Case): string | false =>
  State !== 'UNINITIALIZED' && `it is only for an UNINITIALIZED cluster`;

function needRequest({ cluster }: Case): ReturnType<typeof readRequest> | undefined {
  const csr = cluster.Certificates?.ClusterCsr;
  if (!csr) throw new Unchecked('the cluster has no CSR yet');
  return tryOr(() => readRequest(csr), undefined);
}

function* judgeIdentity(given: Case): Iterable<Issue> {
  const { cluster, certificates, atMs } = given;
  const csr = needRequest(given);
  const [hsm] = parseCertificates(cluster.Certificates?.HsmCertificate);
  if (!csr?.isSigned || !hsm?.publicKey.equals(csr.key))
    yield { about: 'CSR', text: "The CSR is not made with the key of the HSM's certificate." };
  const chains = [
    ["AWS's", certificates.awsRoot, cluster.Certificates?.AwsHardwareCertificate],
    [
      "the manufacturer's",
      certificates.manufacturerRoot,
      cluster.Certificates?.ManufacturerHardwareCertificate,
    ],
  ] as const;
  for (const [about, roots, pem] of chains.filter(([, named]) => named !== undefined)) {
    const [hardware] = parseCertificates(pem);
    const root = parseCertificates(roots).find(
      (one) => hsm && hardware && isChained(hsm, hardware, one),
    );
    if (!root) yield { about, text: `The HSM's certificate does not chain to ${about} root.` };
    else if ([hsm, hardware, root].some((one) => Date.parse(one?.validTo ?? '') < atMs))
      yield { about, text: `A certificate in the chain to ${about} root has expired.` };
  }
  if (chains.some(([, named]) => named === undefined))
    throw new Unchecked('it needs --aws-root and --manufacturer-root');
}

async function* judgeClaim(given: Case): AsyncIterable<Issue> {
  const { signedCert, trustAnchor } = given.certificates;
  const csr = needRequest(given);
  if (signedCert === undefined || trustAnchor === undefined)
    throw new Unchecked('it needs --signed-cert and --trust-anchor');
  if (!csr) throw new Unchecked('the CSR cannot be read');
  const publicKey = csr.key.export({ format: 'der', type: 'spki' });
  try {
    await checkClaim({ signedCert, trustAnchor, publicKey, nowMs: given.atMs });
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
    yield { text: error.message };
  }
}

function* judgeExpiry({ cluster, certificates, atMs }: Case): Iterable<Issue> {
  const own = cluster.Certificates?.ClusterCertificate ?? certificates.signedCert;
  const chains = { "The cluster's certificate": own, 'Its CA': certificates.trustAnchor };
  for (const [about, pem] of Object.entries(chains)) {
    const endMs = findExpiry(pem) ?? Infinity;
    const isFault = endMs < atMs;
    if (endMs >= atMs + EXPIRY_DAYS * DAY_MS) continue;
    yield {
      about,
      isFault,
      text: `${about} expire${isFault ? 'd' : 's'} on ${formatDate(endMs)}.`,
    };
  }
  if (findExpiry(own) === undefined) throw new Unchecked("it needs the cluster's certificate");
}

export const CLUSTER_RULES = {
  'not-activated': {
    kind: 'fault',
    title: 'a cluster that is initialized, but not activated',
    harm: "Whoever connects first chooses the admin's password.",
    remedy: 'Run cloudhsm-cli cluster activate now.',
    source: `inferred from the ${guide('activate-cluster')}`,
    exempt: ({ cluster: { State } }) =>
      /^(?:UNINITIALIZED|CREATE_IN|INITIALIZE_IN)/.test(State) && `the cluster is ${State}`,
    judge: ({ cluster }) => (cluster.State === 'INITIALIZED' ? [{ text: 'It has no admin.' }] : []),
  },
  'hsm-degraded': {
    kind: 'fault',
    title: 'a degraded HSM',
    harm: 'It serves no clients, and one whose creation has failed never recovers.',
    remedy: 'Add another HSM, and then delete this one.',
    source: "a user's report",
    exempt: (given) => given.cluster.State !== 'DEGRADED' && unlessHsms(given),
    *judge({ cluster }) {
      const degraded = cluster.Hsms.filter(({ State }) => State === 'DEGRADED');
      for (const { HsmId } of degraded) yield { about: HsmId, text: `${HsmId} is DEGRADED.` };
      if (cluster.State === 'DEGRADED') yield { text: 'The cluster is DEGRADED.' };
    },
  },
  'one-zone': {
    kind: 'advice',
    title: 'all HSMs in one zone',
    harm: "That zone's outage stops every client.",
    remedy: 'Add HSMs in another zone.',
    source: guide('bp-cluster-management'),
    exempt: unlessRunning,
    *judge({ cluster }) {
      const [zone, ...others] = countByZone(cluster).keys();
      if (zone === undefined) throw new Unchecked('no HSM is active');
      if (others.length === 0) yield { text: `All active HSMs are in ${zone}.` };
    },
  },
  'no-spare-hsm': {
    kind: 'advice',
    title: 'no spare HSM',
    harm: 'With fewer than two HSMs, clients that start cannot use keys.',
    remedy: 'Have one HSM in each of three zones, or two in each of two.',
    source: `${guide('troubleshoot-key-availability-check')}, and users' measurements`,
    exempt: unlessRunning,
    *judge({ cluster }) {
      const counts = [...countByZone(cluster).values()];
      const left = counts.reduce((sum, one) => sum + one, 0) - Math.max(0, ...counts);
      if (left < 2) yield { text: `Losing one zone would leave ${left ? 'one HSM' : 'no HSM'}.` };
    },
  },
  'certificate-expiry': {
    kind: 'advice',
    title: 'a certificate that expires within a year',
    harm: 'A cluster is initialized only once. This is a fault once it has expired.',
    remedy:
      'Before initialization, sign it for ten years. Afterwards, plan the move to a new cluster.',
    source: "inferred, because AWS's reaction is unknown",
    exempt: unlessHsms,
    judge: judgeExpiry,
  },
  'hsm-identity': {
    kind: 'fault',
    title: 'an HSM that cannot be verified',
    harm: 'You would entrust your keys to something that may not be a genuine HSM.',
    remedy: "Download the roots for this HSM type again. If it still fails, ask AWS's support.",
    source: guide('verify-hsm-identity'),
    exempt: unlessUninitialized,
    judge: judgeIdentity,
  },
  'invalid-claim': {
    kind: 'fault',
    title: 'certificates that cannot initialize the cluster',
    harm: 'InitializeCluster refuses them, or clients do afterwards.',
    remedy: "Sign this cluster's CSR again, with a valid CA.",
    source: guide('initialize-cluster'),
    exempt: unlessUninitialized,
    judge: judgeClaim,
  },
} satisfies Record<string, ReviewRule>;
