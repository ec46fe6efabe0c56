import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { newId } from '../../cluster/vpc/kinds.js';
import { requireRoom, requireUnused, type Network } from '../../cluster/vpc/network.js';
import type { Resource, Subnet } from '../../cluster/vpc/records.js';
import { describeEntries } from './acl-entries.js';
import {
  action,
  associationNotFound,
  CLIENT_TOKEN,
  createOnce,
  ID,
  requireSameVpc,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { describeAction } from './describe.js';

type Acl = Resource<'network-acl'>;

const listSubnets = (network: Network, { id, vpcId }: Acl): Subnet[] =>
  network.where('subnet', 'vpcId', vpcId).filter(({ acl }) => acl.to === id);

const isDefault = (network: Network, { id, vpcId }: Acl): boolean =>
  network.require('vpc', vpcId).defaultAcl === id;

const describeAcl = (acl: Acl, network: Network): Ec2Result => ({
  networkAclId: acl.id,
  vpcId: acl.vpcId,
  ownerId: network.account,
  default: isDefault(network, acl),
  entrySet: describeEntries(acl),
  associationSet: listSubnets(network, acl).map((subnet) => ({
    networkAclAssociationId: subnet.acl.id,
    networkAclId: acl.id,
    subnetId: subnet.id,
  })),
  tagSet: acl.tags,
});

export const ACL_ACTIONS: Ec2Actions = {
  CreateNetworkAcl: action({
    request: { VpcId: ID, ClientToken: CLIENT_TOKEN },
    access: { creates: 'network-acl' },
    run: (context, params) => {
      const { network } = context;
      const { id: vpcId } = network.require('vpc', params.VpcId);
      const acl = createOnce('network-acl', params, context, () => {
        const quota = { code: 'NetworkAclLimitExceeded', what: 'network ACLs' } as const;
        requireRoom(network.where('network-acl', 'vpcId', vpcId), LIMITS.vpc_acls_max, quota);
        return { id: newId('acl'), vpcId, tags: [], entries: [] };
      });
      return { networkAcl: describeAcl(acl, network), clientToken: params.ClientToken };
    },
  }),
  DeleteNetworkAcl: action({
    request: { NetworkAclId: ID },
    run: ({ network }, { NetworkAclId }) => {
      const acl = network.require('network-acl', NetworkAclId);
      if (isDefault(network, acl)) {
        throw new KeyspanError(
          'InvalidParameterValue',
          `cannot delete default network ACL ${acl.id}`,
        );
      }
      requireUnused(acl, listSubnets(network, acl));
      network.delete(acl);
    },
  }),
  DescribeNetworkAcls: describeAction('network-acl', {
    ids: 'NetworkAclId',
    element: 'networkAclSet',
    describe: describeAcl,
    filters: `association.association-id=association.networkAclAssociationId
      association.network-acl-id association.subnet-id default entry.cidr=entry.cidrBlock
      entry.egress entry.icmp.code=entry.icmpTypeCode.code entry.icmp.type=entry.icmpTypeCode.type
      entry.ipv6-cidr=entry.ipv6CidrBlock entry.port-range.from entry.port-range.to entry.protocol
      entry.rule-action entry.rule-number network-acl-id owner-id vpc-id`,
  }),
  ReplaceNetworkAclAssociation: action({
    request: { AssociationId: ID, NetworkAclId: ID },
    run: ({ network }, { AssociationId, NetworkAclId }) => {
      const subnet = network.list('subnet').find(({ acl }) => acl.id === AssociationId);
      if (!subnet) throw associationNotFound(AssociationId);
      requireSameVpc(network.require('network-acl', NetworkAclId), subnet);
      const acl = { id: newId('aclassoc'), to: NetworkAclId };
      network.put({ ...subnet, acl });
      return { newAssociationId: acl.id };
    },
  }),
};
