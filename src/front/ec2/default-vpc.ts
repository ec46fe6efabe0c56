import { KeyspanError } from '../../core/errors.js';
import { listZones } from '../../cluster/vpc/regions.js';
import { action, type Ec2Actions } from './action.js';
import { createInternetGateway } from './internet-gateways.js';
import { createSubnet } from './subnets.js';
import { createVpc, describeVpc, findDefaultVpc } from './vpcs.js';

/** An account starts without a default VPC. This action creates the one that AWS would have. */
export const DEFAULT_VPC_ACTIONS: Ec2Actions = {
  CreateDefaultVpc: action(
    {},
    {
      run: (_, context) => {
        const { network } = context;
        if (findDefaultVpc(network)) {
          const message = 'A Default VPC already exists for this account in this region.';
          throw new KeyspanError('DefaultVpcAlreadyExists', message);
        }
        const created = createVpc(context, '172.31.0.0/16');
        const vpc = network.put({ ...created, isDefault: true, enableDnsHostnames: true });
        for (const [at, { name: zone }] of listZones(network.region).entries()) {
          const subnet = createSubnet(context, vpc, { cidr: `172.31.${16 * at}.0/20`, zone });
          network.put({ ...subnet, isDefault: true, mapPublicIpOnLaunch: true });
        }
        const gateway = network.put({ ...createInternetGateway(context), vpcId: vpc.id });
        const table = network.require('route-table', vpc.mainRouteTable.to);
        network.put({ ...table, routes: [{ destination: '0.0.0.0/0', target: gateway.id }] });
        return { vpc: describeVpc(vpc, network) };
      },
    },
  ),
};
