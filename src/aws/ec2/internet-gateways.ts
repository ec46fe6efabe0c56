import { KeyspanError } from '../../core/errors.js';
import { newId } from '../../cluster/vpc/kinds.js';
import { requireRoom, requireUnused, type Network } from '../../cluster/vpc/network.js';
import type { Resource } from '../../cluster/vpc/records.js';
import { action, ID, type ActionContext, type Ec2Actions, type Ec2Result } from './action.js';
import { describeAction } from './describe.js';

type Gateway = Resource<'internet-gateway'>;

/** As on AWS, an account may have as many gateways as VPCs. */
export function createInternetGateway({ network, tags, vpcsPerRegion }: ActionContext): Gateway {
  const quota = { code: 'InternetGatewayLimitExceeded', what: 'internet gateways' } as const;
  requireRoom(network.list('internet-gateway'), vpcsPerRegion, quota);
  return network.put({ id: newId('igw'), tags, vpcId: null });
}

const describeGateway = ({ id, vpcId, tags }: Gateway, { account }: Network): Ec2Result => ({
  internetGatewayId: id,
  ownerId: account,
  attachmentSet: vpcId === null ? [] : [{ vpcId, state: 'available' }],
  tagSet: tags,
});

const ATTACHMENT = { InternetGatewayId: ID, VpcId: ID };

export const INTERNET_GATEWAY_ACTIONS: Ec2Actions = {
  CreateInternetGateway: action({
    request: {},
    access: { creates: 'internet-gateway' },
    run: (context) => ({
      internetGateway: describeGateway(createInternetGateway(context), context.network),
    }),
  }),
  DeleteInternetGateway: action({
    request: { InternetGatewayId: ID },
    run: ({ network }, { InternetGatewayId }) => {
      const gateway = network.require('internet-gateway', InternetGatewayId);
      requireUnused(gateway, gateway.vpcId === null ? [] : [{ id: gateway.vpcId }]);
      network.delete(gateway);
    },
  }),
  DescribeInternetGateways: describeAction('internet-gateway', {
    ids: 'InternetGatewayId',
    element: 'internetGatewaySet',
    describe: describeGateway,
    filters: 'attachment.state attachment.vpc-id internet-gateway-id owner-id',
  }),
  AttachInternetGateway: action({
    request: ATTACHMENT,
    run: ({ network }, { InternetGatewayId, VpcId }) => {
      const gateway = network.require('internet-gateway', InternetGatewayId);
      const { id: vpcId } = network.require('vpc', VpcId);
      const [attached = gateway] = network.where('internet-gateway', 'vpcId', vpcId);
      if (attached.vpcId !== null) {
        const message = `resource ${attached.id} is already attached to network ${attached.vpcId}`;
        throw new KeyspanError('Resource.AlreadyAssociated', message);
      }
      network.put({ ...gateway, vpcId });
    },
  }),
  DetachInternetGateway: action({
    request: ATTACHMENT,
    run: ({ network }, { InternetGatewayId, VpcId }) => {
      const gateway = network.require('internet-gateway', InternetGatewayId);
      if (gateway.vpcId !== VpcId) {
        const message = `resource ${gateway.id} is not attached to network ${VpcId}`;
        throw new KeyspanError('Gateway.NotAttached', message);
      }
      if (network.where('elastic-ip', 'vpcId', VpcId).length > 0) {
        const message = `Network ${VpcId} has public addresses. Delete its NAT gateways first.`;
        throw new KeyspanError('DependencyViolation', message);
      }
      network.put({ ...gateway, vpcId: null });
    },
  }),
};
