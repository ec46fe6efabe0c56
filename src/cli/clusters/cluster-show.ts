import { KeyspanError } from '../../core/errors.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { CertificateStatus } from '../../protocol/keyspan/credential-actions.js';
import type { ClusterStatus, InstallationStatus } from '../../protocol/keyspan/operator.js';
import { findCluster } from '../../installation/cluster-selection.js';
import { callOperator } from '../../installation/operator-client.js';
import { withHint } from '../../terminal/error-text.js';
import { printResult, table } from '../../terminal/output.js';
import { formatClusterHeading, hsmTable } from '../status-text.js';
import { CERTIFICATE_TITLES, judgeCertificate } from './certificate-findings.js';
import { noteNextSteps } from './cluster-list.js';
import { findNamedCluster, type NamedClusterOptions } from './named-cluster.js';
import { addHome } from '../../terminal/advised-home.js';

export async function showCluster(options: NamedClusterOptions): Promise<number> {
  const id = findNamedCluster(options);
  const home = findHome(options.home);
  const status = await callOperator(home, 'Status');
  const cluster = id === undefined ? findUsual(status) : findCluster(status, id);
  const { certificates } = await callOperator(home, 'ClusterCertificates', { cluster: cluster.id });
  const findings = certificates.flatMap((one) => judgeCertificate(cluster.id, one));
  const paragraphs = [
    formatClusterHeading(cluster),
    cluster.hsms.length === 0 ? 'It has no HSMs.' : hsmTable(cluster.hsms),
    certificateTable(certificates),
    ...findings.map(
      ({ what, advice = '' }) => line`Warning: ${what}.` + '\n' + line`${addHome(advice)}`,
    ),
  ];
  const warnings = findings.map(({ what }) => what);
  const result = { ...cluster, own: cluster === status.cluster, certificates, warnings };
  const code = printResult(options, result, paragraphs.join('\n\n'));
  if (!options.json) noteNextSteps([cluster]);
  return code;
}

/** The default cluster, or else the only one. */
export function findUsual({ cluster, clusters }: InstallationStatus): ClusterStatus {
  const found = cluster ?? (clusters.length === 1 ? clusters[0] : undefined);
  if (found) return found;
  const error = new KeyspanError('KeyspanUsage', 'There is no default cluster, so give an id.');
  throw withHint(error, '`keyspan cluster list` shows the clusters.');
}

function certificateTable(certificates: readonly CertificateStatus[]): string {
  if (certificates.length === 0) return 'It has no certificate until it is initialized.';
  return table(
    ['CERTIFICATE', 'EXPIRES', 'STATE', 'SUBJECT'],
    certificates.map(({ role, notAfter, validity, subject }) => [
      role === 'cluster' ? role : CERTIFICATE_TITLES[role],
      notAfter,
      validity,
      subject,
    ]),
  );
}
