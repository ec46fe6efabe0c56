import type { Clusters, ClusterSet } from '../cluster/clusters.js';
import type { ServedCluster } from '../cluster/served-cluster.js';
import { describeCertificates } from '../cluster/trust/certificate-status.js';
import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import { formatAddress, toLocalHost } from '../core/network/server.js';
import type { CertificateStatus } from '../protocol/keyspan/credential-actions.js';
import type { ClusterEndpoints } from '../protocol/keyspan/operator.js';
import type { OperatorHandlers } from './server.js';

/**
 * The cluster that backs KMS.
 * @throws KeyspanError KeyspanRefused if there is none
 */
export function requireOwnCluster<C extends ServedCluster>({ own }: ClusterSet<C>): C {
  if (own) return own;
  throw new KeyspanError(
    'KeyspanRefused',
    'This installation has no cluster of its own.',
    withKind('no-default-cluster'),
  );
}

/**
 * The cluster that `--cluster` names, or else the one that backs KMS.
 * @throws KeyspanError KeyspanUsage for an unknown id, KeyspanRefused without a default cluster
 */
export function selectCluster<C extends ServedCluster>(
  clusters: ClusterSet<C>,
  id: string | undefined,
): C {
  const found = id === undefined ? requireOwnCluster(clusters) : clusters.get(id);
  if (found) return found;
  throw new KeyspanError('KeyspanUsage', `there is no cluster ${id}`, withKind('unknown-cluster'));
}

/** Finds the host of an HSM's ENI, if there are several machines. */
type Locate = (member: ServedCluster['members'][number]) => { readonly host: string };

/** @throws KeyspanError KeyspanRefused if the cluster accepts no clients yet */
function describeEndpoints(
  { id, record, members }: ServedCluster,
  locate: Locate | undefined,
): ClusterEndpoints {
  const { region, origin, trustAnchor } = record;
  if (trustAnchor === null || members.length === 0) {
    const why = trustAnchor === null ? 'is not initialized' : 'has no HSMs';
    throw new KeyspanError(
      'KeyspanRefused',
      `${id} ${why}, so it accepts no clients.`,
      withKind('cluster-state'),
    );
  }
  const websocket = members.map((member) => {
    const host = toLocalHost(locate?.(member).host ?? member.record.eniIp);
    return `wss://${formatAddress(host, member.record.eniPort)}/v1/${region}`;
  });
  return { region, websocket, trustAnchor: origin === 'caller' ? trustAnchor : undefined };
}

function listCertificates({ record, mtls }: ServedCluster): CertificateStatus[] {
  const describe = (role: CertificateStatus['role'], pem: string | null): CertificateStatus[] =>
    pem === null ? [] : describeCertificates(role, pem, Date.now());
  return [
    ...describe('cluster', record.certificate),
    ...describe('ca', record.trustAnchor),
    ...mtls.policy.anchors.flatMap(({ certificate }) => describe('mtls-ca', certificate)),
  ];
}

/** The actions that describe a cluster. */
export function clusterHandlers(clusters: Clusters, locate?: Locate) {
  return {
    ClusterCertificates: async ({ cluster }) => ({
      certificates: listCertificates(selectCluster(clusters, cluster)),
    }),
    ClusterEndpoints: async ({ cluster }) =>
      describeEndpoints(selectCluster(clusters, cluster), locate),
  } satisfies Partial<OperatorHandlers>;
}
