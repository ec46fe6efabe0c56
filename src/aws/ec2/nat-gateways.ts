import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { missingParameter } from '../codecs/ec2-query.js';
import { oneOf, type ParamsOf } from '../../protocol/aws/shapes.js';
import { createInterface } from '../../cluster/vpc/interfaces.js';
import { newId } from '../../cluster/vpc/kinds.js';
import { requireRoom, type Network } from '../../cluster/vpc/network.js';
import type { NetworkInterface, Resource } from '../../cluster/vpc/records.js';
import {
  action,
  CLIENT_TOKEN,
  createOnce,
  ID,
  TEXT,
  type ActionContext,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { describeAction } from './describe.js';

type NatGateway = Resource<'natgateway'>;

const NEW_GATEWAY = {
  SubnetId: ID,
  AllocationId: TEXT,
  ConnectivityType: oneOf('public', 'private'),
  AvailabilityMode: oneOf('zonal'),
  PrivateIpAddress: TEXT,
  ClientToken: CLIENT_TOKEN,
};

function createGateway(
  params: ParamsOf<typeof NEW_GATEWAY>,
  { network, nowMs }: ActionContext,
): NatGateway {
  const { AllocationId: allocationId = null, ConnectivityType = 'public' } = params;
  if (ConnectivityType === 'public' && allocationId === null)
    throw missingParameter('AllocationId');
  if (ConnectivityType === 'private' && allocationId !== null) {
    throw new KeyspanError(
      'InvalidParameterCombination',
      'A private NAT gateway has no AllocationId.',
    );
  }
  const subnet = network.require('subnet', params.SubnetId);
  const inZone = network
    .list('natgateway')
    .filter(({ subnetId }) => network.find('subnet', subnetId)?.zone === subnet.zone);
  const quota = { code: 'NatGatewayLimitExceeded', what: 'NAT gateways per zone' } as const;
  requireRoom(inZone, LIMITS.vpc_nat_gateways_per_zone_max, quota);
  const id = newId('nat');
  const description = `Interface for NAT Gateway ${id}`;
  const addresses = [params.PrivateIpAddress];
  const eni = createInterface(network, { subnet, addresses, groupIds: [], description, owner: id });
  if (allocationId !== null) associate(network, allocationId, eni);
  const { vpcId, subnetId, id: interfaceId } = eni;
  return { id, tags: [], vpcId, subnetId, interfaceId, allocationId, createdMs: Math.floor(nowMs) };
}

function associate(network: Network, allocationId: string, eni: NetworkInterface): void {
  const ip = network.require('elastic-ip', allocationId);
  if (ip.association) {
    const message = `Elastic IP address [${allocationId}] is already associated`;
    throw new KeyspanError('Resource.AlreadyAssociated', message);
  }
  network.put({ ...ip, vpcId: eni.vpcId, association: { id: newId('eipassoc'), to: eni.id } });
}

function describeGateway(gateway: NatGateway, network: Network): Ec2Result {
  const ip = network.find('elastic-ip', gateway.allocationId ?? '');
  const address = {
    allocationId: ip?.id,
    associationId: ip?.association?.id,
    publicIp: ip?.address,
    networkInterfaceId: gateway.interfaceId,
    privateIp: network.find('network-interface', gateway.interfaceId)?.addresses[0],
    isPrimary: true,
    status: 'succeeded',
  };
  return {
    natGatewayId: gateway.id,
    vpcId: gateway.vpcId,
    subnetId: gateway.subnetId,
    state: 'available',
    createTime: new Date(gateway.createdMs),
    connectivityType: ip ? 'public' : 'private',
    availabilityMode: 'zonal',
    natGatewayAddressSet: [address],
    tagSet: gateway.tags,
  };
}

export const NAT_GATEWAY_ACTIONS: Ec2Actions = {
  CreateNatGateway: action({
    request: NEW_GATEWAY,
    access: { creates: 'natgateway' },
    run: (context, params) => {
      const gateway = createOnce('natgateway', params, context, () =>
        createGateway(params, context),
      );
      return {
        natGateway: describeGateway(gateway, context.network),
        clientToken: params.ClientToken,
      };
    },
  }),
  DeleteNatGateway: action({
    request: { NatGatewayId: ID },
    run: ({ network }, { NatGatewayId }) => {
      const gateway = network.require('natgateway', NatGatewayId);
      const ip = network.find('elastic-ip', gateway.allocationId ?? '');
      if (ip) network.put({ ...ip, vpcId: null, association: null });
      network.delete({ id: gateway.interfaceId });
      network.delete(gateway);
      return { natGatewayId: gateway.id };
    },
  }),
  DescribeNatGateways: describeAction('natgateway', {
    ids: 'NatGatewayId',
    element: 'natGatewaySet',
    describe: describeGateway,
    filters: 'nat-gateway-id state subnet-id vpc-id',
  }),
};
