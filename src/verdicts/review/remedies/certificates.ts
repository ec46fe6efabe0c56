// Steps around a cluster's certificate, its initialization and its activation.
import type { X509Certificate } from 'node:crypto';
import { formatName } from '../../../core/x509.js';
import { formatDate } from '../case.js';
import type { Plan } from './plan.js';
import { variable } from './shell.js';
import { sh } from '../../../core/text/shell-words.js';

/** Never overwrites the key of an existing CA. */
export function createAuthority(
  plan: Plan,
  purpose: string,
): Record<'certificate' | 'key', string> {
  const name = `${purpose}-ca-${formatDate(plan.given.atMs)}`;
  const files = { certificate: `${name}.crt`, key: `${name}.key` };
  plan.add(
    `Create a CA for the ${purpose}, or use one of your own that lasts for years. Keep its ` +
      'key safe, and offline.',
    [
      sh`[ -e ${files.key} ] || openssl req -x509 -newkey rsa:2048 -nodes -days 3652
      -subj /CN=${name} -keyout ${files.key} -out ${files.certificate} -config /dev/null
      -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign`,
    ],
  );
  return files;
}

export function signAgain(plan: Plan, { needsNewCa }: { readonly needsNewCa: boolean }): void {
  if (!plan.begin('sign')) return;
  const csr = `${plan.clusterId}_ClusterCsr.csr`;
  const signed = `${plan.clusterId}_CustomerHsmCertificate.crt`;
  const fetchCsr = plan.describeCluster('Clusters[0].Certificates.ClusterCsr');
  plan.add('Do not initialize the cluster yet. Fetch its current CSR.', [
    `${fetchCsr} ${sh`> ${csr}`}`,
  ]);
  const ca = needsNewCa
    ? createAuthority(plan, 'cluster')
    : { certificate: variable('CLUSTER_CA'), key: variable('CLUSTER_CA_KEY') };
  plan.add(
    'Sign the CSR for ten years with your CA, and review the cluster again with these two ' +
      'certificates.',
    [
      sh`openssl x509 -req -days 3652 -in ${csr} -CA ${ca.certificate} -CAkey ${ca.key}
      -CAcreateserial -out ${signed}`,
      sh`openssl verify -purpose sslserver -CAfile ${ca.certificate} ${signed}`,
    ],
  );
}

const quoteName = (name: string): string => `"${formatName(name)}"`;

/** @param looseEnd the last certificate of the chain whose issuer is known only by its name */
export function completeChain(plan: Plan, { issuer, subject }: X509Certificate): void {
  plan.add(
    'Do not initialize the cluster yet. The trust anchor lacks the certificate of ' +
      `${quoteName(issuer)}, which has signed ${quoteName(subject)}. Get it from that CA's ` +
      'owner. Sign again only if you meant to use another CA.',
  );
  plan.add(
    "Put the whole chain into one file, from the CA that has signed the cluster's certificate to " +
      'the root. Review the cluster again with that file as --trust-anchor.',
  );
}

export function orderChain(plan: Plan, authorities: readonly X509Certificate[]): void {
  const names = authorities.map(({ subject }) => quoteName(subject)).join(', ');
  plan.add(
    'Do not initialize the cluster yet. Give the trust anchor only these certificates, in this ' +
      `order: ${names}. Then review the cluster again.`,
  );
}

export function shortenChain(plan: Plan): void {
  plan.add(
    'If this cluster will never back a KMS key store, accept this finding with --baseline. ' +
      'Otherwise do not initialize it yet.',
  );
  plan.add(
    'Have the CSR signed by a CA with a shorter chain, such as one that is directly below its ' +
      'root. Review the cluster again with that certificate and chain.',
  );
}

export function stripChain(plan: Plan): void {
  plan.add(
    "Remove the text around the certificates in the trust anchor's file. They are short enough " +
      'without it. Then review the cluster again.',
  );
}

export function prepareForExpiry(plan: Plan): void {
  plan.add(
    "Ask AWS's support what happens at the expiry, because its guide has no way to renew " +
      'the certificate. A restored cluster has the same certificate.',
  );
  plan.add(
    'Look up which keys are extractable. Only those keys can move to a newly initialized ' +
      'cluster, so keep this cluster.',
  );
}

export function verifyAgain(plan: Plan): void {
  if (!plan.begin('verify')) return;
  const type = plan.given.cluster.HsmType ?? 'this HSM type';
  plan.add('Do not initialize the cluster, because its HSM cannot be verified afterwards.');
  plan.add(
    "Download both roots again from the links in AWS's guide. The manufacturer's root must " +
      `be the root for ${type}.`,
  );
  plan.add("Collect the evidence again, and review it. If this finding stays, ask AWS's support.");
}

export function activate(plan: Plan): void {
  plan.add('On a client, as root, configure the CLI with the CA that signed the cluster.', [
    sh`configure-cli --cluster-id ${plan.clusterId} --region ${plan.region}
      --hsm-ca-cert ${variable('CLUSTER_CA')}`,
  ]);
  plan.add(
    "Activate the cluster now. Store the admin's password safely, because AWS cannot reset it.",
    [plan.cli('cluster activate'), plan.describeCluster('Clusters[0].State')],
    { until: 'ACTIVE', irreversible: true },
  );
}
