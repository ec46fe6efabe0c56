// The network that DescribeClusters reports for the default cluster. None of it is stored.
import { isIPv4 } from 'node:net';
import type { CloudHsmCluster } from '../../protocol/aws/cloudhsm.js';
import { parseCidr } from './cidr.js';
import { describeClusterGroup, describeHsmInterface, HSM_TRAFFIC } from './cluster-network.js';
import { Network, type Scope } from './network.js';
import type { NetworkInterface, Subnet, Vpc } from './records.js';

const NOTHING_STORED = { get: () => undefined, entries: () => [] };

/** Builds a network of its own, so that the account's lists and quotas do not include it. */
export function deriveNetwork(scope: Scope, cluster: CloudHsmCluster): Network {
  const { ClusterId: owner = '', VpcId: vpcId = '', SecurityGroup: groupId = '' } = cluster;
  const network = new Network(scope, NOTHING_STORED, '');
  const inVpc = { vpcId, tags: [] };
  const subnets = listSubnets(cluster);
  network.put(deriveVpc(vpcId, subnets));
  for (const subnet of subnets) network.put(deriveSubnet(vpcId, subnet));
  network.put({ ...inVpc, id: groupId, ...describeClusterGroup(owner) });
  for (const [at, isEgress] of [false, true].entries()) {
    network.put({
      ...inVpc,
      id: `sgr-${at}${groupId.slice(-16)}`,
      groupId,
      ...HSM_TRAFFIC,
      isEgress,
      peer: groupId,
    });
  }
  for (const { EniId: id = '', SubnetId: subnetId = '', EniIp = '' } of cluster.Hsms ?? []) {
    network.put<NetworkInterface>({
      ...inVpc,
      id,
      subnetId,
      addresses: [EniIp],
      groupIds: [groupId],
      sourceDestCheck: true,
      ...describeHsmInterface(owner),
    });
  }
  return network;
}

type SubnetPlace = Pick<Subnet, 'id' | 'zone' | 'cidr'>;

/** An HSM that was added in another zone has a subnet that the cluster's mapping lacks. */
function listSubnets({ SubnetMapping = {}, Hsms = [] }: CloudHsmCluster): SubnetPlace[] {
  const zones = new Map(Object.entries(SubnetMapping).map(([zone, id]) => [id, zone]));
  for (const { SubnetId = '', AvailabilityZone = '' } of Hsms)
    zones.set(SubnetId, AvailabilityZone);
  const withIpv4 = Hsms.filter(({ EniIp = '' }) => isIPv4(EniIp));
  return Array.from(zones, ([id, zone]) => {
    const hsm = withIpv4.find(({ SubnetId }) => SubnetId === id) ?? withIpv4[0];
    return { id, zone, cidr: parseCidr(`${hsm?.EniIp ?? '127.0.0.1'}/24`).text };
  });
}

/** No response shows the ids of route tables and ACLs, which this network does not have. */
const NO_ASSOCIATION = { id: '', to: '' };

function deriveVpc(id: string, subnets: readonly SubnetPlace[]): Vpc {
  const cidrs = new Set(subnets.map(({ cidr }) => parseCidr(cidr.replace('/24', '/16')).text));
  return {
    id,
    vpcId: id,
    tags: [],
    blocks: Array.from(cidrs, (cidr, at) => ({
      id: `vpc-cidr-assoc-${at.toString(16)}${id.slice(-16)}`,
      cidr,
    })),
    tenancy: 'default',
    isDefault: false,
    enableDnsSupport: true,
    enableDnsHostnames: false,
    enableNetworkAddressUsageMetrics: false,
    mainRouteTable: NO_ASSOCIATION,
    defaultAcl: '',
    defaultGroup: '',
  };
}

const deriveSubnet = (vpcId: string, place: SubnetPlace): Subnet => ({
  ...place,
  vpcId,
  tags: [],
  isDefault: false,
  mapPublicIpOnLaunch: false,
  hostnameType: 'ip-name',
  hasDnsARecord: false,
  routeTable: null,
  acl: NO_ASSOCIATION,
});
