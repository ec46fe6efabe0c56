// The rules about a cluster's state, its HSMs and its certificates.
import type { KeyObject } from 'node:crypto';
import { isChained, readRequest } from '../../core/cryptography/hsm-identity.js';
import { CLUSTER_STATES, HSM_STATES } from '../../protocol/aws/cloudhsm.js';
import { checkClaim } from '../../protocol/cloudhsm/trust-anchor.js';
import { isKeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { Unchecked, UnknownValue } from './evidence.js';
import {
  countByZone,
  countSurvivors,
  findExpiry,
  isDead,
  listDegraded,
  parseCertificates,
  type Case,
} from './case.js';
import { findAuthorities } from './certificates/authorities.js';
import { buildChain } from './certificates/chain.js';
import { listExpiries } from './certificates/expiry.js';
import { EXTENSION_RULE, needsNewCa } from './certificates/extension-rule.js';
import { LENGTH_RULE } from './certificates/length-rule.js';
import {
  activate,
  completeChain,
  orderChain,
  prepareForExpiry,
  signAgain,
  verifyAgain,
} from './remedies/certificates.js';
import { replaceHsm, watchDegradedCluster } from './remedies/degraded-hsms.js';
import type { Plan, Repair } from './remedies/plan.js';
import { addSecondZone, addSpareHsms, startAgain } from './remedies/zones.js';
import {
  guide,
  unlessHsms,
  unlessRunning,
  unlessUninitialized,
  type Issue,
  type ReviewRule,
} from './rule.js';

function replaceCertificate(plan: Plan): void {
  if (plan.given.cluster.State !== 'UNINITIALIZED') return prepareForExpiry(plan);
  signAgain(plan, { needsNewCa: needsNewCa(plan.given) });
}

function* judgeZones({ cluster }: Case): Iterable<Issue> {
  if (cluster.State === 'UNINITIALIZED') {
    const [zone, another] = Object.keys(cluster.SubnetMapping);
    if (zone === undefined) throw new Unchecked("it needs the cluster's subnets");
    const text = `The cluster's only subnet is in ${zone}, and no other can be added.`;
    if (another === undefined) yield { text, repair: startAgain };
    return;
  }
  const [zone, another] = countByZone(cluster).keys();
  if (zone === undefined) throw new Unchecked('no HSM is active');
  if (another === undefined)
    yield { text: `All active HSMs are in ${zone}.`, repair: addSecondZone };
}

function needRequest({ cluster }: Case): ReturnType<typeof readRequest> | undefined {
  const csr = cluster.Certificates?.ClusterCsr;
  if (!csr) throw new Unchecked('the cluster has no CSR yet');
  return tryOr(() => readRequest(csr), undefined);
}

function* judgeIdentity(given: Case): Iterable<Issue> {
  const { cluster, certificates, atMs } = given;
  const csr = needRequest(given);
  const repair = verifyAgain;
  const [hsm] = parseCertificates(cluster.Certificates?.HsmCertificate);
  if (!csr?.isSigned || !hsm?.publicKey.equals(csr.key))
    yield {
      about: 'CSR',
      text: "The CSR was not signed with the key of the HSM's certificate.",
      repair,
    };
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
    if (!root)
      yield { about, text: `The HSM's certificate does not chain to ${about} root.`, repair };
    else if ([hsm, hardware, root].some((one) => Date.parse(one?.validTo ?? '') < atMs))
      yield { about, text: `A certificate in the chain to ${about} root has expired.`, repair };
  }
  if (chains.some(([, named]) => named === undefined))
    throw new Unchecked('it needs --aws-root and --manufacturer-root');
}

/** A certificate for the cluster's key needs no new signature if only its chain is wrong. */
function chooseClaimRepair({ certificates }: Case, clusterKey: KeyObject): Repair {
  const [signed] = parseCertificates(certificates.signedCert);
  if (!signed || !tryOr(() => signed.publicKey.equals(clusterKey), false))
    return replaceCertificate;
  const anchors = parseCertificates(certificates.trustAnchor);
  const { authorities, looseEnd } = buildChain(signed, anchors);
  if (looseEnd) return (plan) => completeChain(plan, looseEnd);
  const isOrdered = anchors.every((ca, at) => ca === authorities[at]);
  return isOrdered ? replaceCertificate : (plan) => orderChain(plan, authorities);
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
    yield { text: error.message, repair: chooseClaimRepair(given, csr.key) };
  }
}

function* judgeExpiry(given: Case): Iterable<Issue> {
  const { cluster, certificates, atMs } = given;
  const own = cluster.Certificates?.ClusterCertificate ?? certificates.signedCert;
  const chains = {
    signedCert: own,
    trustAnchor: certificates.trustAnchor ?? findAuthorities(given),
  };
  for (const { about, text, hasExpired } of listExpiries(chains, atMs)) {
    yield { about, text, isFault: hasExpired, repair: replaceCertificate };
  }
  if (!own) throw new Unchecked("it needs the cluster's certificate");
  if (findExpiry(own) === undefined)
    throw new UnknownValue("the cluster's certificate cannot be read");
}

const isAmong = (known: readonly string[], state: string): boolean => known.includes(state);

const hasUnknownState = ({ cluster: { State, Hsms } }: Case): boolean =>
  !isAmong(CLUSTER_STATES, State) || Hsms.some((hsm) => !isAmong(HSM_STATES, hsm.State));

const ALL_DEGRADED = {
  problem: 'Every HSM of the cluster is degraded',
  harm: 'No key of the cluster works. Keys that no backup has are lost unless an HSM recovers.',
  fix: 'Keep the cluster, restore its latest backup into a new one, and move any key store there.',
};

export const CLUSTER_RULES = {
  'not-activated': {
    kind: 'fault',
    title: 'a cluster that is initialized, but not activated',
    problem: 'The cluster is initialized, but nobody has activated it',
    expectation: 'The cluster is not waiting for activation',
    harm: "Whoever connects first chooses the admin's password, and so controls the cluster.",
    fix: "Activate the cluster now, and store the admin's password safely.",
    source: `inferred from the ${guide('activate-cluster')}`,
    exempt: ({ cluster: { State } }) =>
      /^(?:UNINITIALIZED|CREATE_IN|INITIALIZE_IN)/.test(State) && `the cluster is ${State}`,
    judge: ({ cluster }) =>
      cluster.State === 'INITIALIZED'
        ? [
            {
              text: `${cluster.ClusterId} is INITIALIZED, so it has no admin yet.`,
              repair: activate,
            },
          ]
        : [],
  },
  'hsm-degraded': {
    kind: 'fault',
    title: 'a degraded HSM',
    problem: 'The cluster or one of its HSMs is degraded',
    expectation: 'Neither the cluster nor an HSM is degraded',
    harm: 'A degraded HSM serves no clients, and may never recover.',
    fix: 'Add an HSM, and delete the degraded one only when the others have all of its keys.',
    source: "a user's report",
    exempt: (given) =>
      given.cluster.State !== 'DEGRADED' && !hasUnknownState(given) && unlessHsms(given),
    *judge(given) {
      const { cluster } = given;
      const degraded = listDegraded(cluster);
      const wording = isDead(cluster) && { wording: ALL_DEGRADED };
      for (const hsm of degraded) {
        yield {
          about: hsm.HsmId,
          text: `${hsm.HsmId} is DEGRADED.`,
          repair: (plan) => replaceHsm(plan, hsm),
          ...wording,
        };
      }
      if (cluster.State === 'DEGRADED')
        yield { text: 'The cluster is DEGRADED.', repair: watchDegradedCluster, ...wording };
      if (hasUnknownState(given))
        throw new UnknownValue('the cluster or an HSM has an unknown state');
    },
  },
  'one-zone': {
    kind: 'advice',
    title: 'all HSMs in one zone',
    problem: 'The cluster depends on a single availability zone',
    expectation: 'The cluster spans at least two availability zones',
    harm: 'An outage of this zone stops every client.',
    fix: 'Add an HSM in a second zone. A cluster without a subnet there must be replaced.',
    source: guide('bp-cluster-management'),
    exempt: (given) => given.cluster.State !== 'UNINITIALIZED' && unlessRunning(given),
    judge: judgeZones,
  },
  'no-spare-hsm': {
    kind: 'advice',
    title: 'no spare HSM',
    problem: 'The cluster has no HSM to spare if a zone fails',
    expectation: 'Two HSMs remain if any one zone fails',
    harm:
      "By default, AWS's client uses a key only if two HSMs have it. A client that starts while " +
      'only one HSM is active cannot use keys.',
    example: 'with two HSMs in zone a and one HSM in zone b, an outage of zone a leaves one HSM.',
    fix: 'Run one HSM in each of three zones, or two in each of two.',
    source: `${guide('troubleshoot-key-availability-check')}, and users' measurements`,
    exempt: unlessRunning,
    *judge({ cluster }) {
      const left = countSurvivors(countByZone(cluster));
      const text = `Losing one zone would leave ${left ? 'one HSM' : 'no HSM'}.`;
      if (left < 2) yield { text, repair: addSpareHsms };
    },
  },
  'certificate-expiry': {
    kind: 'advice',
    hasFaults: true,
    title: 'a certificate that expires within a year',
    problem: 'A certificate of the cluster has expired, or expires within a year',
    expectation: "The cluster's certificate, and its CAs in the evidence, last another year",
    harm: 'A cluster is initialized only once, so its certificate cannot be replaced afterwards.',
    example:
      'the review gives advice if a certificate expires in 200 days, and reports a fault if it ' +
      'has expired. See also [Certificates](#certificates).',
    fix: "Before initialization, sign again. Afterwards, keep the cluster and ask AWS's support.",
    source: 'inferred. It is not known what AWS does when the certificate expires',
    exempt: unlessHsms,
    judge: judgeExpiry,
  },
  'certificate-extensions': EXTENSION_RULE,
  'long-trust-anchor': LENGTH_RULE,
  'hsm-identity': {
    kind: 'fault',
    title: 'an HSM that cannot be verified',
    problem: "The HSM's identity cannot be verified",
    expectation: "The HSM's certificate matches the CSR, and chains to both roots",
    harm: 'The device may not be a genuine HSM, so your keys may not be safe in it.',
    fix: 'Do not initialize the cluster until its HSM has been verified.',
    source: guide('verify-hsm-identity'),
    exempt: unlessUninitialized,
    judge: judgeIdentity,
  },
  'invalid-claim': {
    kind: 'fault',
    title: 'certificates that cannot initialize the cluster',
    problem: 'The given certificates cannot initialize the cluster',
    expectation: 'The given certificates can initialize the cluster',
    harm: 'Either InitializeCluster refuses these certificates, or clients refuse them afterwards.',
    example:
      "the certificate that you pass to `--signed-cert` was issued for another cluster's CSR.",
    fix: 'Correct the certificate or the trust anchor before you initialize the cluster.',
    source: guide('initialize-cluster'),
    exempt: unlessUninitialized,
    judge: judgeClaim,
  },
} satisfies Record<string, ReviewRule>;
