// Configurations written for AWS count on the default VPC that every account has there. Keyspan
// creates it when a request asks for it, so that accounts that do not use it stay empty.
import { KeyspanError } from '../../core/errors.js';
import type { ValueOf } from '../../protocol/aws/shapes.js';
import type { Vpc } from '../../cluster/vpc/records.js';
import { listZones } from '../../cluster/vpc/regions.js';
import { action, type ActionContext, type Ec2Actions } from './action.js';
import type { FILTERS } from './filters.js';
import { createInternetGateway } from './internet-gateways.js';
import { createSubnet } from './subnets.js';
import { createVpc, describeVpc, findDefaultVpc } from './vpcs.js';

const DEFAULT_FILTERS = new Set(['is-default', 'isDefault', 'default-for-az', 'defaultForAz']);

/** Whether a request filters for the default VPC or its subnets, or puts a group into it. */
export function asksForDefaultVpc(name: string, params: object): boolean {
  if (name === 'CreateSecurityGroup') return (params as { VpcId?: string }).VpcId === undefined;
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
  for (const [at, { name: zone }] of listZones(network.region).entries()) {
    const subnet = createSubnet(context, vpc, { cidr: `172.31.${16 * at}.0/20`, zone });
    network.put({ ...subnet, isDefault: true, mapPublicIpOnLaunch: true });
  }
  const gateway = network.put({ ...createInternetGateway(context), vpcId: vpc.id });
  const table = network.require('route-table', vpc.mainRouteTable.to);
  network.put({ ...table, routes: [{ destination: '0.0.0.0/0', target: gateway.id }] });
  return vpc;
}

export const DEFAULT_VPC_ACTIONS: Ec2Actions = {
  CreateDefaultVpc: action(
    {},
    {
      run: (_, context) => {
        if (findDefaultVpc(context.network)) {
          const message = 'A Default VPC already exists for this account in this region.';
          throw new KeyspanError('DefaultVpcAlreadyExists', message);
        }
        return { vpc: describeVpc(createDefaultVpc(context), context.network) };
      },
    },
  ),
};
