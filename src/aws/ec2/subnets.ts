import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { invalidValue, noIpv6 } from '../codecs/ec2-query.js';
import { BOOLEAN, oneOf } from '../../protocol/aws/shapes.js';
import { contains, hasAllowedSize, overlaps, parseCidr } from '../../cluster/vpc/cidr.js';
import { countFreeAddresses } from '../../cluster/vpc/interfaces.js';
import { newId } from '../../cluster/vpc/kinds.js';
import { requireRoom, requireUnused, type Network } from '../../cluster/vpc/network.js';
import type { Subnet, Vpc } from '../../cluster/vpc/records.js';
import { getZoneId, listZones } from '../../cluster/vpc/regions.js';
import {
  action,
  describeTags,
  formatArn,
  ID,
  requireOne,
  SWITCH,
  TEXT,
  type ActionContext,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { describeAction } from './describe.js';

export function createSubnet(
  { network, tags }: ActionContext,
  vpc: Vpc,
  { cidr, zone }: Pick<Subnet, 'cidr' | 'zone'>,
): Subnet {
  const block = parseCidr(cidr);
  if (!hasAllowedSize(block) || !vpc.blocks.some((one) => contains(parseCidr(one.cidr), block))) {
    throw new KeyspanError('InvalidSubnet.Range', `The CIDR '${cidr}' is invalid.`);
  }
  const others = network.where('subnet', 'vpcId', vpc.id);
  if (others.some((other) => overlaps(parseCidr(other.cidr), block))) {
    const message = `The CIDR '${cidr}' conflicts with another subnet`;
    throw new KeyspanError('InvalidSubnet.Conflict', message);
  }
  requireRoom(others, LIMITS.vpc_subnets_max, { code: 'SubnetLimitExceeded', what: 'subnets' });
  return network.put<Subnet>({
    id: network.newSubnetId(),
    vpcId: vpc.id,
    tags,
    cidr: block.text,
    zone,
    isDefault: false,
    mapPublicIpOnLaunch: false,
    hostnameType: 'ip-name',
    hasDnsARecord: false,
    routeTable: null,
    acl: { id: newId('aclassoc'), to: vpc.defaultAcl },
  });
}

/** Without a zone, picks the one with the fewest subnets, since a cluster needs different ones. */
function chooseZone(
  network: Network,
  params: { VpcId: string; AvailabilityZone?: string; AvailabilityZoneId?: string },
): string {
  if ((params.AvailabilityZone ?? params.AvailabilityZoneId) !== undefined) {
    return requireZone(network, params);
  }
  const subnets = network.where('subnet', 'vpcId', params.VpcId);
  const count = (name: string): number => subnets.filter(({ zone }) => zone === name).length;
  const names = listZones(network.region).map(({ name }) => name);
  return names.reduce((a, b) => (count(b) < count(a) ? b : a));
}

/** Returns the name of the zone that a request names in one of two ways. */
export function requireZone(
  network: Network,
  params: { AvailabilityZone?: string; AvailabilityZoneId?: string },
): string {
  const zones = listZones(network.region);
  const wanted = requireOne(params, ['AvailabilityZone', 'AvailabilityZoneId']);
  const field = params.AvailabilityZone === undefined ? 'id' : 'name';
  const found = zones.find((zone) => zone[field] === wanted);
  if (found) return found.name;
  const known = zones.map((zone) => zone[field]).join(', ');
  const why = `Subnets can only be created in the following availability zones: ${known}.`;
  throw invalidValue(field === 'id' ? 'availabilityZoneId' : 'availabilityZone', wanted, why);
}

export const describeSubnet = (subnet: Subnet, network: Network): Ec2Result => ({
  subnetId: subnet.id,
  subnetArn: formatArn(network, subnet.id),
  ownerId: network.account,
  state: 'available',
  vpcId: subnet.vpcId,
  cidrBlock: subnet.cidr,
  availableIpAddressCount: countFreeAddresses(network, subnet),
  availabilityZone: subnet.zone,
  availabilityZoneId: getZoneId(network.region, subnet.zone),
  defaultForAz: subnet.isDefault,
  mapPublicIpOnLaunch: subnet.mapPublicIpOnLaunch,
  mapCustomerOwnedIpOnLaunch: false,
  assignIpv6AddressOnCreation: false,
  ipv6CidrBlockAssociationSet: [],
  ipv6Native: false,
  enableDns64: false,
  privateDnsNameOptionsOnLaunch: {
    hostnameType: subnet.hostnameType,
    enableResourceNameDnsARecord: subnet.hasDnsARecord,
    enableResourceNameDnsAAAARecord: false,
  },
  tagSet: describeTags(subnet),
});

/** These can only be switched off. */
const IPV6_ATTRIBUTES = {
  AssignIpv6AddressOnCreation: SWITCH,
  EnableDns64: SWITCH,
  EnableResourceNameDnsAAAARecordOnLaunch: SWITCH,
};
const ATTRIBUTES = {
  MapPublicIpOnLaunch: SWITCH,
  PrivateDnsHostnameTypeOnLaunch: oneOf('ip-name', 'resource-name'),
  EnableResourceNameDnsARecordOnLaunch: SWITCH,
  ...IPV6_ATTRIBUTES,
};
const listNames = <T extends object>(fields: T): (keyof T & string)[] =>
  Object.keys(fields) as (keyof T & string)[];

export const SUBNET_ACTIONS: Ec2Actions = {
  CreateSubnet: action({
    request: {
      VpcId: ID,
      CidrBlock: ID,
      AvailabilityZone: TEXT,
      AvailabilityZoneId: TEXT,
      Ipv6Native: BOOLEAN,
    },
    access: { creates: 'subnet' },
    run: (context, params) => {
      const { network } = context;
      if (params.Ipv6Native) throw noIpv6('Ipv6Native');
      const vpc = network.require('vpc', params.VpcId);
      const wanted = { cidr: params.CidrBlock, zone: chooseZone(network, params) };
      return { subnet: describeSubnet(createSubnet(context, vpc, wanted), network) };
    },
  }),
  DeleteSubnet: action({
    request: { SubnetId: ID },
    run: ({ network }, { SubnetId }) => {
      const subnet = network.require('subnet', SubnetId);
      requireUnused(subnet, network.where('network-interface', 'subnetId', SubnetId));
      network.delete(subnet);
    },
  }),
  DescribeSubnets: describeAction('subnet', {
    ids: 'SubnetId',
    element: 'subnetSet',
    describe: describeSubnet,
    filters: `availability-zone availabilityZone availability-zone-id availabilityZoneId
      available-ip-address-count cidr=cidrBlock cidr-block cidrBlock customer-owned-ipv4-pool
      default-for-az defaultForAz enable-dns64 enable-lni-at-device-index
      ipv6-cidr-block-association.association-id ipv6-cidr-block-association.ipv6-cidr-block
      ipv6-cidr-block-association.state ipv6-native map-customer-owned-ip-on-launch
      map-public-ip-on-launch outpost-arn owner-id private-dns-name-options-on-launch.hostname-type
      private-dns-name-options-on-launch.enable-resource-name-dns-a-record
      state subnet-arn subnet-id vpc-id`,
  }),
  ModifySubnetAttribute: action({
    request: { SubnetId: ID, ...ATTRIBUTES },
    run: ({ network }, params) => {
      const subnet = network.require('subnet', params.SubnetId);
      requireOne(params, listNames(ATTRIBUTES));
      for (const name of listNames(IPV6_ATTRIBUTES)) if (params[name]?.Value) throw noIpv6(name);
      network.put({
        ...subnet,
        mapPublicIpOnLaunch: params.MapPublicIpOnLaunch?.Value ?? subnet.mapPublicIpOnLaunch,
        hostnameType: params.PrivateDnsHostnameTypeOnLaunch ?? subnet.hostnameType,
        hasDnsARecord: params.EnableResourceNameDnsARecordOnLaunch?.Value ?? subnet.hasDnsARecord,
      });
    },
  }),
};
