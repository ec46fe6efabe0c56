import { findRevival, type Revival } from '../../core/advice.js';
import { rootArn } from '../../core/arn.js';
import type { NextStep } from '../keyspan/operator.js';

export interface ClusterProgress {
  readonly id: string;
  /** as CloudHSM's API shows it */
  readonly state: string;
  readonly region: string;
  /** only if it is not the installation's account */
  readonly otherAccount?: string | undefined;
  /** the zones of its subnets */
  readonly zones: readonly string[];
  readonly hsms: readonly { readonly id: string; readonly state: string }[];
  /** whether DescribeClusters shows the CSR */
  readonly hasCsr: boolean;
  /** whether the admin has set a password, which the API shows only after a delay */
  readonly isActivated: boolean;
}

/** @returns how to bring one of the HSMs back, if the operator took them all down */
export function findOnlyRevival(hsms: ClusterProgress['hsms']): Revival | undefined {
  const revivals = hsms.map(findRevival);
  return revivals.includes(undefined) ? undefined : revivals[0];
}

const wait = (until: string): NextStep => ({ step: 'wait', text: `Wait ${until}.`, commands: [] });

/** @returns undefined for a cluster that is active, being changed or being deleted */
export function findNextStep(cluster: ClusterProgress): NextStep | undefined {
  const { state, hsms } = cluster;
  if (state === 'CREATE_IN_PROGRESS') return wait('until the cluster has been created');
  if (state === 'INITIALIZE_IN_PROGRESS') return wait('until the cluster is INITIALIZED');
  if (state !== 'UNINITIALIZED' && state !== 'INITIALIZED') return undefined;
  if (cluster.isActivated) return wait('until the activation is complete');
  const [first] = hsms;
  if (!first) return createHsm(cluster);
  const revival = findOnlyRevival(hsms);
  if (revival) {
    const text = `Its only HSM is ${first.state}, so ${revival.verb} it.`;
    return { step: 'start-hsm', text, commands: [revival.command] };
  }
  if (first.state !== 'ACTIVE') return wait(`until ${first.id} is ACTIVE`);
  if (state === 'INITIALIZED') return activate(cluster);
  return cluster.hasCsr ? initialize(cluster) : wait("until the HSM has made the cluster's CSR");
}

function formatCall({ region, otherAccount }: ClusterProgress, words: string): string {
  const caller = otherAccount === undefined ? '' : ` --as ${rootArn(otherAccount)}`;
  return `keyspan aws${caller} cloudhsmv2 ${words} --region ${region}`;
}

function createHsm(cluster: ClusterProgress): NextStep {
  const words = `create-hsm --cluster-id ${cluster.id} --availability-zone ${cluster.zones[0]}`;
  const commands = [formatCall(cluster, words)];
  return { step: 'create-hsm', text: 'Create its first HSM.', commands };
}

/**
 * The options with which `openssl req -x509` creates a CA that strict TLS clients accept. The
 * system's openssl.cnf is ignored, because it may lack an extension, or add it a second time.
 */
export const CA_OPTIONS =
  '-config /dev/null -addext basicConstraints=critical,CA:TRUE ' +
  '-addext keyUsage=critical,keyCertSign,cRLSign';

/** The files are named after the cluster, so that the commands overwrite no other CA's key. */
function initialize(cluster: ClusterProgress): NextStep {
  const { id } = cluster;
  const query = "--query 'Clusters[0].Certificates.ClusterCsr' --output text";
  const certificates = `--signed-cert file://${id}.crt --trust-anchor file://${id}-ca.crt`;
  const commands = [
    `${formatCall(cluster, `describe-clusters --filters clusterIds=${id} ${query}`)} > ${id}.csr`,
    `openssl req -x509 -newkey rsa:2048 -nodes -keyout ${id}-ca.key -subj /CN=operator ` +
      `-days 3652 ${CA_OPTIONS} -out ${id}-ca.crt`,
    `openssl x509 -req -in ${id}.csr -CA ${id}-ca.crt -CAkey ${id}-ca.key -CAcreateserial ` +
      `-days 3652 -out ${id}.crt`,
    formatCall(cluster, `initialize-cluster --cluster-id ${id} ${certificates}`),
  ];
  return {
    step: 'initialize',
    text: 'Sign its CSR with a CA of yours, and initialize it.',
    commands,
  };
}

const activate = ({ id }: ClusterProgress): NextStep => ({
  step: 'activate',
  text: "Activate it by setting the admin's password.",
  commands: [`keyspan cloudhsm-cli cluster activate --cluster-id ${id}`],
});
