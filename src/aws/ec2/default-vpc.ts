// Configurations written for AWS count on the default VPC that every account has there. Keyspan
// creates it when a request asks for it, so that accounts that do not use it stay empty.
import { KeyspanError } from '../../core/errors.js';
import { noIpv6 } from '../codecs/ec2-query.js';
import { BOOLEAN, type ValueOf } from '../../protocol/aws/shapes.js';
import { overlaps, parseCidr } from '../../cluster/vpc/cidr.js';
import type { Subnet, Vpc } from '../../cluster/vpc/records.js';
import { listZones } from '../../cluster/vpc/regions.js';
import { action, TEXT, type ActionContext, type Ec2Actions } from './action.js';
import type { FILTERS } from './filters.js';
import { createInternetGateway } from './internet-gateways.js';
import { createSubnet, describeSubnet, requireZone } from './subnets.js';
import { createVpc, describeVpc, findDefaultVpc } from './vpcs.js';

const DEFAULT_FILTERS = new Set(['is-default', 'isDefault', 'default-for-az', 'defaultForAz']);

/** Whether a request looks for the default VPC or its parts, or puts something into it. */
export function asksForDefaultVpc(name: string, params: object): boolean {
  if (name === 'CreateDefaultSubnet') return true;
  if (name === 'CreateSecurityGroup') return (params as { VpcId?: string }).VpcId === undefined;
  const named = params as { AttributeName?: string[]; GroupName?: string[] };
  if (name === 'DescribeAccountAttributes') return !!named.AttributeName?.includes('default-vpc');
  if (name === 'DescribeSecurityGroups') return !!named.GroupName?.includes('default');
  if (name !== 'DescribeVpcs' && name !== 'DescribeSubnets') return false;
  const { Filter = [] } = params as { Filter?: ValueOf<typeof FILTERS> };
  return Filter.some(({ Name, Value }) => DEFAULT_FILTERS.has(Name) && Value?.includes('true'));
}

/** Creates the default VPC, unless it exists or the account has no room for another VPC. */
export function provideDefaultVpc(context: ActionContext): void {
  const { network, vpcsPerRegion } = context;
  const kinds = ['vpc', 'internet-gateway'] as const;
  const hasRoom = kinds.every((kind) => network.list(kind).length < vpcsPerRegion);
  // the request's tags are meant for its own resource
  if (hasRoom && !findDefaultVpc(network)) createDefaultVpc({ ...context, tags: [] });
}

function createDefaultVpc(context: ActionContext): Vpc {
  const { network } = context;
  const created = createVpc(context, '172.31.0.0/16');
  const vpc = network.put({ ...created, isDefault: true, enableDnsHostnames: true });
  for (const { name } of listZones(network.region)) createDefaultSubnet(context, vpc, name);
  const gateway = network.put({ ...createInternetGateway(context), vpcId: vpc.id });
  const table = network.require('route-table', vpc.mainRouteTable.to);
  network.put({ ...table, routes: [{ destination: '0.0.0.0/0', target: gateway.id }] });
  return vpc;
}

/** A default subnet gets the first free /20 of the VPC. */
function createDefaultSubnet(context: ActionContext, vpc: Vpc, zone: string): Subnet {
  const others = context.network.where('subnet', 'vpcId', vpc.id);
  const existing = others.find((one) => one.isDefault && one.zone === zone);
  if (existing) {
    const message = `'${existing.id}' is already the default subnet in ${zone}.`;
    throw new KeyspanError('DefaultSubnetAlreadyExistsInAvailabilityZone', message);
  }
  const cidr = Array.from({ length: 16 }, (_, at) => `172.31.${16 * at}.0/20`).find(
    (block) => !others.some((one) => overlaps(parseCidr(one.cidr), parseCidr(block))),
  );
  if (cidr === undefined) {
    throw new KeyspanError('InvalidSubnet.Conflict', 'The default VPC has no free /20 block.');
  }
  const subnet = createSubnet(context, vpc, { cidr, zone });
  return context.network.put({ ...subnet, isDefault: true, mapPublicIpOnLaunch: true });
}

export const DEFAULT_VPC_ACTIONS: Ec2Actions = {
  CreateDefaultSubnet: action({
    request: { AvailabilityZone: TEXT, AvailabilityZoneId: TEXT, Ipv6Native: BOOLEAN },
    run: (context, params) => {
      const { network } = context;
      if (params.Ipv6Native) throw noIpv6('Ipv6Native');
      const [zone, vpc] = [requireZone(network, params), findDefaultVpc(network)];
      if (!vpc) throw new KeyspanError('DefaultVpcDoesNotExist');
      return { subnet: describeSubnet(createDefaultSubnet(context, vpc, zone), network) };
    },
  }),
  CreateDefaultVpc: action({
    request: {},
    run: (context) => {
      if (findDefaultVpc(context.network)) {
        const message = 'A Default VPC already exists for this account in this region.';
        throw new KeyspanError('DefaultVpcAlreadyExists', message);
      }
      return { vpc: describeVpc(createDefaultVpc(context), context.network) };
    },
  }),
};
