// The rules about a cluster's state, its HSMs and its certificates.
import { isChained, readRequest } from '../core/cryptography/hsm-identity.js';
import { checkClaim } from '../protocol/cloudhsm/trust-anchor.js';
import { isKeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { Unchecked } from './evidence.js';
import { countByZone, countSurvivors, findExpiry, parseCertificates, type Case } from './case.js';
import { expiresSoon, listExpiries } from './expiry.js';
import { activate, prepareForExpiry, signAgain, verifyAgain } from './remedies/certificates.js';
import { replaceHsm, watchDegradedCluster } from './remedies/hsms.js';
import type { Plan } from './remedies/plan.js';
import { addSecondZone, addSpareHsms, startAgain } from './remedies/zones.js';
import { guide, unlessHsms, unlessRunning, type Issue, type ReviewRule } from './rule.js';

function replaceCertificate(plan: Plan): void {
  const { cluster, certificates, atMs } = plan.given;
  if (cluster.State !== 'UNINITIALIZED') return prepareForExpiry(plan);
  signAgain(plan, { needsNewCa: expiresSoon(certificates.trustAnchor, atMs) });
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
  const repair = verifyAgain;
  const [hsm] = parseCertificates(cluster.Certificates?.HsmCertificate);
  if (!csr?.isSigned || !hsm?.publicKey.equals(csr.key))
    yield {
      about: 'CSR',
      text: "The CSR is not made with the key of the HSM's certificate.",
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
    yield { text: error.message, repair: replaceCertificate };
  }
}

function* judgeExpiry({ cluster, certificates, atMs }: Case): Iterable<Issue> {
  const own = cluster.Certificates?.ClusterCertificate ?? certificates.signedCert;
  const chains = { signedCert: own, trustAnchor: certificates.trustAnchor };
  for (const { about, text, hasExpired } of listExpiries(chains, atMs)) {
    yield { about, text, isFault: hasExpired, repair: replaceCertificate };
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
    judge: ({ cluster }) =>
      cluster.State === 'INITIALIZED' ? [{ text: 'It has no admin.', repair: activate }] : [],
  },
  'hsm-degraded': {
    kind: 'fault',
    title: 'a degraded HSM',
    harm: 'It serves no clients, and one whose creation has failed never recovers.',
    remedy:
      'Unless AWS is replacing it, add another HSM, and then delete it. Never delete the last one.',
    source: "a user's report",
    exempt: (given) => given.cluster.State !== 'DEGRADED' && unlessHsms(given),
    *judge({ cluster }) {
      const degraded = cluster.Hsms.filter(({ State }) => State === 'DEGRADED');
      for (const hsm of degraded) {
        yield {
          about: hsm.HsmId,
          text: `${hsm.HsmId} is DEGRADED.`,
          repair: (plan) => replaceHsm(plan, hsm),
        };
      }
      if (cluster.State === 'DEGRADED')
        yield { text: 'The cluster is DEGRADED.', repair: watchDegradedCluster };
    },
  },
  'one-zone': {
    kind: 'advice',
    title: 'all HSMs in one zone',
    harm: "That zone's outage stops every client.",
    remedy:
      'Add an HSM in another zone. A cluster with one subnet must be replaced, best before ' +
      'initialization.',
    source: guide('bp-cluster-management'),
    exempt: (given) => given.cluster.State !== 'UNINITIALIZED' && unlessRunning(given),
    judge: judgeZones,
  },
  'no-spare-hsm': {
    kind: 'advice',
    title: 'no spare HSM',
    harm: 'With fewer than two HSMs, clients that start cannot use keys.',
    remedy: 'Have one HSM in each of three zones, or two in each of two.',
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
    title: 'a certificate that expires within a year',
    harm: 'A cluster is initialized only once, so an expired certificate is a lasting fault.',
    remedy: "Before initialization, sign it for ten years. Afterwards, ask AWS's support.",
    source: "inferred, because AWS's reaction is unknown",
    exempt: unlessHsms,
    judge: judgeExpiry,
  },
  'hsm-identity': {
    kind: 'fault',
    title: 'an HSM that cannot be verified',
    harm: 'You would entrust your keys to something that may not be a genuine HSM.',
    remedy:
      "Do not initialize it. Download the roots for this HSM type again, or ask AWS's support.",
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
