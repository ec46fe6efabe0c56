import { SUBNETS } from '../aws/cloudhsm-account.js';
import { OpensslAuthorities } from '../cryptography/openssl-authorities.js';
import type { Answer, Endpoints } from './endpoints.js';

/** @returns the id of a new cluster without HSMs */
export async function createCluster(endpoints: Endpoints): Promise<string> {
  const params = { HsmType: 'hsm2m.medium', Mode: 'FIPS', SubnetIds: SUBNETS };
  return (await endpoints.cloudhsm('CreateCluster', params)).Cluster.ClusterId;
}

export async function describeCluster(endpoints: Endpoints, id: string): Promise<Answer> {
  const { Clusters } = await endpoints.cloudhsm('DescribeClusters', {
    Filters: { clusterIds: [id] },
  });
  return Clusters[0];
}

/**
 * Gives a new cluster its first HSM, and initializes and activates it.
 * @returns its trust anchor
 */
export async function activateCluster(
  endpoints: Endpoints,
  cluster: string,
  password: string,
): Promise<string> {
  await endpoints.operate('HsmAdd', { cluster });
  const { Certificates } = await describeCluster(endpoints, cluster);
  using authorities = new OpensslAuthorities();
  const TrustAnchor = authorities.certify('operator', { key: 'P-256' });
  const SignedCert = authorities.signRequest(Certificates.ClusterCsr, 'operator');
  await endpoints.cloudhsm('InitializeCluster', { ClusterId: cluster, SignedCert, TrustAnchor });
  await endpoints.operate('ClusterActivate', { cluster, password });
  return TrustAnchor;
}
