// What `cluster show`, `status` and `doctor` say about a cluster's certificates.
import type { Home } from '../../core/home-paths.js';
import { referToTroubleshooting } from '../../core/troubleshooting.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { callOperator } from '../../installation/operator-client.js';
import type { CertificateStatus } from '../../protocol/keyspan/credential-actions.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { warning, wrong, type Finding } from '../finding.js';

export const CERTIFICATE_TITLES = {
  cluster: 'certificate',
  ca: 'CA',
  'mtls-ca': 'CA for mutual TLS',
} as const;

export async function judgeClusterCertificates(
  home: Home,
  status: InstallationStatus,
  judge = judgeCertificate,
): Promise<Finding[]> {
  const findings = listClusters(status).map(async ({ id }) => {
    // the daemon may have another version, or the cluster may be gone by now
    const found = await callOperator(home, 'ClusterCertificates', { cluster: id }).catch(() => {});
    return found?.certificates.flatMap((certificate) => judge(id, certificate)) ?? [];
  });
  return (await Promise.all(findings)).flat();
}

/** Like `judgeCertificate`, but only by the dates. */
export const judgeValidity = (cluster: string, certificate: CertificateStatus): Finding[] =>
  judgeCertificate(cluster, { ...certificate, strictProblems: [] });

export function judgeCertificate(cluster: string, certificate: CertificateStatus): Finding[] {
  const { role, subject, notBefore, notAfter, validity, strictProblems } = certificate;
  const name = `the ${CERTIFICATE_TITLES[role]} of ${cluster} (${subject})`;
  const more = referToTroubleshooting('A client refuses the certificate');
  const advice =
    role === 'mtls-ca'
      ? 'Register a new one with cloudhsm-cli cluster mtls register-trust-anchor.'
      : `A cluster cannot be initialized again. ${more}`;
  // clients may have certificates from another of the CAs for mutual TLS
  const expired = role === 'mtls-ca' ? warning : wrong;
  const findings = {
    valid: [],
    expiring: [warning(`${name} expires at ${notAfter}`, advice)],
    expired: [expired(`${name} expired at ${notAfter}`, advice)],
    'not-yet-valid': [warning(`${name} is not valid before ${notBefore}`, 'Check your clock.')],
  }[validity];
  if (strictProblems.length === 0) return findings;
  const what = `strict TLS clients, such as Python 3.13, refuse ${name}`;
  return [...findings, warning(`${what}: ${strictProblems.join(', and ')}`, advice)];
}
