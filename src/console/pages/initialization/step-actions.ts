import type { CloudHsmCluster } from '../../../protocol/aws/cloudhsm.js';
import { BUILT_IN_SUBNETS } from '../../../protocol/rules/built-in-subnets.js';
import { CA_OPTIONS } from '../../../protocol/setup/next-step.js';
import type { SignedCsr } from '../../../protocol/keyspan/credential-actions.js';
import { waitFor } from '../../../protocol/setup/wait-for.js';
import { defineAction, type Action } from '../state/actions.js';
import { ApiError } from '../state/api.js';
import type { Place } from '../state/callers.js';
import { callCloudHsm, cloudHsmCommand } from '../state/cloudhsm.js';
import { clusters, installation, type Cluster } from '../state/live.js';
import { sh } from '../../../core/text/shell-words.js';

type Target = Pick<Cluster, 'id' | 'account' | 'region'>;

const callAws = (place: Place, words: string, action: string, params: object) =>
  callCloudHsm(place, cloudHsmCommand(place, words), action, params);

/** The action ends once a live frame has the new cluster, so that the page can show it. */
export function createCluster(place: Place, subnets: readonly string[]): Action<Cluster> {
  const ids = subnets.map((id) => sh`${id}`).join(' ');
  const words = `create-cluster --hsm-type hsm2m.medium --mode FIPS --subnet-ids ${ids}`;
  const params = { HsmType: 'hsm2m.medium', Mode: 'FIPS', SubnetIds: subnets };
  const { command, run } = callAws(place, words, 'CreateCluster', params);
  return {
    command,
    run: async () => {
      const id = ((await run()) as { Cluster: { ClusterId: string } }).Cluster.ClusterId;
      return await waitFor(id, async () => clusters.value.find((one) => one.id === id));
    },
  };
}

export function createHsm(cluster: Target, zone: string): Action {
  const words = sh`create-hsm --cluster-id ${cluster.id} --availability-zone ${zone}`;
  return callAws(cluster, words, 'CreateHsm', {
    ClusterId: cluster.id,
    AvailabilityZone: zone,
  });
}

/** The files have the names that the CloudHSM User Guide gives them. */
const download = (cluster: Target, name: string, extension = 'crt'): string =>
  cloudHsmCommand(cluster, `describe-clusters --filters clusterIds=${cluster.id}`) +
  ` \\\n  --output text --query 'Clusters[].Certificates.${name}'` +
  ` > ${cluster.id}_${name}.${extension}`;

export function verifyIdentity(cluster: Target) {
  const { id } = cluster;
  const verifyChain = (name: string, root: string): string[] => [
    download(cluster, name),
    `curl -fsS -O "$AWS_ENDPOINT_URL/public/${root}"`,
    `openssl verify -CAfile ${root} -untrusted ${id}_${name}.crt ${id}_HsmCertificate.crt`,
  ];
  const lines = [
    download(cluster, 'ClusterCsr', 'csr'),
    download(cluster, 'HsmCertificate'),
    ...verifyChain('AwsHardwareCertificate', 'AWS_CloudHSM_Root-G1.crt'),
    ...verifyChain('ManufacturerHardwareCertificate', 'liquid_security_certificate.crt'),
    // apart from -pubkey, because OpenSSL 3.5 prints the verdict on standard output too
    `openssl req -in ${id}_ClusterCsr.csr -verify -noout`,
    `diff <(openssl x509 -in ${id}_HsmCertificate.crt -pubkey -noout) \\`,
    `  <(openssl req -in ${id}_ClusterCsr.csr -pubkey -noout)`,
  ];
  return defineAction(lines.join('\n'), 'VerifyHsmIdentity', { cluster: id });
}

export const signCsr = ({ id }: Target) =>
  defineAction(sh`keyspan cert sign --cluster ${id}`, 'SignClusterCsr', { cluster: id });

/** The CA's files are named after the cluster, and a second run keeps them. */
export function signWithOwnCa(cluster: Target): string {
  const { id } = cluster;
  return [
    download(cluster, 'ClusterCsr', 'csr'),
    `test -e ${id}-ca.key || openssl req -x509 -newkey rsa:2048 -nodes -keyout ${id}-ca.key \\`,
    `  ${CA_OPTIONS} \\`,
    `  -subj /CN=operator -days 3652 -out ${id}-ca.crt`,
    `openssl x509 -req -days 3652 -in ${id}_ClusterCsr.csr -CA ${id}-ca.crt \\`,
    `  -CAkey ${id}-ca.key -CAcreateserial -out ${id}_CustomerHsmCertificate.crt`,
  ].join('\n');
}

/** Its result is the CSR. */
export function fetchCsr(cluster: Target): Action<string> {
  const params = { Filters: { clusterIds: [cluster.id] } };
  const command = download(cluster, 'ClusterCsr', 'csr');
  const { run } = callCloudHsm(cluster, command, 'DescribeClusters', params);
  const read = async (): Promise<string> => {
    const { Clusters } = (await run()) as { Clusters: CloudHsmCluster[] };
    const csr = Clusters[0]?.Certificates?.ClusterCsr;
    if (csr) return csr;
    throw new ApiError('KeyspanRefused', `${cluster.id} no longer has a CSR.`);
  };
  return { command, run: read };
}

export function initializeCluster(cluster: Target, { signedCert, trustAnchor }: SignedCsr): Action {
  const { id } = cluster;
  const signed = `--signed-cert file://${id}_CustomerHsmCertificate.crt`;
  const files = `${signed} --trust-anchor file://${id}-ca.crt`;
  const params = { ClusterId: id, SignedCert: signedCert, TrustAnchor: trustAnchor };
  return callAws(
    cluster,
    `initialize-cluster --cluster-id ${id} \\\n  ${files}`,
    'InitializeCluster',
    params,
  );
}

export const activateCluster = ({ id }: Target, password: string): Action =>
  defineAction(
    `keyspan cloudhsm-cli cluster activate --cluster-id ${id} --password "$ADMIN_PASSWORD"`,
    'ClusterActivate',
    { cluster: id, password },
  );

/** The command of each step, for those that are not the current one. */
export function listAwsCommands(cluster: Cluster | undefined): string[] {
  const target = cluster ?? { ...(installation.value as Place), id: 'CLUSTER_ID' };
  return [
    createCluster(target, BUILT_IN_SUBNETS).command,
    createHsm(target, cluster?.zones[0] ?? `${target.region}a`).command,
    verifyIdentity(target).command,
    signWithOwnCa(target),
    initializeCluster(target, { signedCert: '', trustAnchor: '' }).command,
    activateCluster(target, '').command,
  ];
}
