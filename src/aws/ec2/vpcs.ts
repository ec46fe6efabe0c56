import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { noIpv6 } from '../codecs/ec2-query.js';
import { BOOLEAN, oneOf, required } from '../../protocol/aws/shapes.js';
import {
  contains,
  hasAllowedSize,
  overlaps,
  parseCidr,
  type Cidr,
} from '../../cluster/vpc/cidr.js';
import { newId } from '../../cluster/vpc/kinds.js';
import { requireRoom, requireUnused, type Network } from '../../cluster/vpc/network.js';
import type { Vpc } from '../../cluster/vpc/records.js';
import {
  addRule,
  ALL_OUTBOUND,
  ALL_TRAFFIC,
  createGroup,
  deleteGroup,
} from '../../cluster/vpc/security-groups.js';
import {
  action,
  chooseNetwork,
  describeTags,
  ID,
  requireOne,
  SWITCH,
  type ActionContext,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { describeAction } from './describe.js';

const RESERVED = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3'].map((one) =>
  parseCidr(one),
);
const ALLOW_ALL = { number: 100, action: 'allow', protocol: '-1', block: '0.0.0.0/0' } as const;
const ATTRIBUTES = [
  'enableDnsSupport',
  'enableDnsHostnames',
  'enableNetworkAddressUsageMetrics',
] as const;
const BLOCK = { CidrBlock: ID, AmazonProvidedIpv6CidrBlock: BOOLEAN };

export const findDefaultVpc = (network: Network): Vpc | undefined =>
  network.list('vpc').find(({ isDefault }) => isDefault);

function readBlock(params: { CidrBlock: string; AmazonProvidedIpv6CidrBlock?: boolean }): Cidr {
  if (params.AmazonProvidedIpv6CidrBlock) throw noIpv6('AmazonProvidedIpv6CidrBlock');
  const block = parseCidr(params.CidrBlock);
  if (hasAllowedSize(block) && !RESERVED.some((one) => overlaps(one, block))) return block;
  throw new KeyspanError('InvalidVpc.Range', `The CIDR '${params.CidrBlock}' is invalid.`);
}

/** Creates a VPC with its default security group, main route table and default network ACL. */
export function createVpc({ network, tags, vpcsPerRegion }: ActionContext, cidr: string): Vpc {
  requireRoom(network.list('vpc'), vpcsPerRegion, { code: 'VpcLimitExceeded', what: 'VPCs' });
  const vpcId = newId('vpc');
  const description = 'default VPC security group';
  const group = createGroup(network, { vpcId, name: 'default', description });
  addRule(network, group, { ...ALL_TRAFFIC, isEgress: false, peer: group.id });
  addRule(network, group, ALL_OUTBOUND);
  const table = network.put({ id: newId('rtb'), vpcId, tags: [], routes: [] });
  const entries = [false, true].map((isEgress) => ({ ...ALLOW_ALL, isEgress }));
  const acl = network.put({ id: newId('acl'), vpcId, tags: [], entries });
  return network.put<Vpc>({
    id: vpcId,
    vpcId,
    tags,
    blocks: [{ id: newId('vpc-cidr-assoc'), cidr }],
    tenancy: 'default',
    isDefault: false,
    enableDnsSupport: true,
    enableDnsHostnames: false,
    enableNetworkAddressUsageMetrics: false,
    mainRouteTable: { id: newId('rtbassoc'), to: table.id },
    defaultAcl: acl.id,
    defaultGroup: group.id,
  });
}

function deleteVpc(network: Network, vpc: Vpc): void {
  const kinds = [
    'subnet',
    'internet-gateway',
    'security-group',
    'route-table',
    'network-acl',
    'vpc-endpoint',
  ] as const;
  const defaults = [vpc.defaultGroup, vpc.mainRouteTable.to, vpc.defaultAcl];
  const contents = kinds.flatMap((kind) => network.where(kind, 'vpcId', vpc.id));
  requireUnused(
    vpc,
    contents.filter(({ id }) => !defaults.includes(id)),
  );
  deleteGroup(network, network.require('security-group', vpc.defaultGroup));
  for (const id of [...defaults, vpc.id]) network.delete({ id });
}

const describeBlock = ({ id, cidr }: Vpc['blocks'][number], state = 'associated'): Ec2Result => ({
  associationId: id,
  cidrBlock: cidr,
  cidrBlockState: { state },
});

export const describeVpc = (vpc: Vpc, { account }: Network): Ec2Result => ({
  vpcId: vpc.id,
  ownerId: account,
  state: 'available',
  cidrBlock: vpc.blocks[0]?.cidr,
  cidrBlockAssociationSet: vpc.blocks.map((block) => describeBlock(block)),
  dhcpOptionsId: 'default',
  instanceTenancy: vpc.tenancy,
  isDefault: vpc.isDefault,
  tagSet: describeTags(vpc),
});

const findByBlock = (network: Network, associationId: string): Vpc | undefined =>
  network.list('vpc').find(({ blocks }) => blocks.some(({ id }) => id === associationId));

function removeBlock(network: Network, id: string): Ec2Result {
  const vpc = findByBlock(network, id);
  const block = vpc?.blocks.find((one) => one.id === id);
  if (!vpc || !block) {
    const message = `The vpc CIDR block association ID '${id}' does not exist`;
    throw new KeyspanError('InvalidVpcCidrBlockAssociationID.NotFound', message);
  }
  if (block === vpc.blocks[0]) {
    throw new KeyspanError('OperationNotPermitted', `${block.cidr} is the VPC's primary block.`);
  }
  const subnets = network.where('subnet', 'vpcId', vpc.id);
  requireUnused(
    block,
    subnets.filter(({ cidr }) => contains(parseCidr(block.cidr), parseCidr(cidr))),
  );
  network.put({ ...vpc, blocks: vpc.blocks.filter((one) => one !== block) });
  return { vpcId: vpc.id, cidrBlockAssociation: describeBlock(block, 'disassociating') };
}

export const VPC_ACTIONS: Ec2Actions = {
  CreateVpc: action({
    request: { ...BLOCK, InstanceTenancy: oneOf('default', 'dedicated') },
    access: { creates: 'vpc' },
    run: (context, params) => {
      const { network } = context;
      const vpc = createVpc(context, readBlock(params).text);
      const tenancy = params.InstanceTenancy ?? vpc.tenancy;
      return { vpc: describeVpc(network.put({ ...vpc, tenancy }), network) };
    },
  }),
  DeleteVpc: action({
    request: { VpcId: ID },
    run: ({ network }, { VpcId }) => deleteVpc(network, network.require('vpc', VpcId)),
  }),
  DescribeVpcs: describeAction('vpc', {
    ids: 'VpcId',
    element: 'vpcSet',
    describe: describeVpc,
    filters: `cidr=cidrBlock cidr-block cidrBlock cidr-block-association.association-id
      cidr-block-association.cidr-block
      cidr-block-association.state=cidrBlockAssociation.cidrBlockState.state
      dhcp-options-id instance-tenancy ipv6-cidr-block-association.association-id
      ipv6-cidr-block-association.ipv6-cidr-block ipv6-cidr-block-association.ipv6-pool
      ipv6-cidr-block-association.state is-default isDefault owner-id state vpc-id`,
  }),
  DescribeVpcAttribute: action({
    request: { VpcId: ID, Attribute: required(oneOf(...ATTRIBUTES)) },
    access: { subjects: ({ VpcId }) => [VpcId] },
    run: (context, { VpcId, Attribute }) => ({
      vpcId: VpcId,
      [Attribute]: { value: chooseNetwork(context, 'vpc', VpcId).require('vpc', VpcId)[Attribute] },
    }),
  }),
  ModifyVpcAttribute: action({
    request: {
      VpcId: ID,
      EnableDnsSupport: SWITCH,
      EnableDnsHostnames: SWITCH,
      EnableNetworkAddressUsageMetrics: SWITCH,
    },
    run: ({ network }, params) => {
      const vpc = network.require('vpc', params.VpcId);
      requireOne(params, [
        'EnableDnsSupport',
        'EnableDnsHostnames',
        'EnableNetworkAddressUsageMetrics',
      ]);
      network.put({
        ...vpc,
        enableDnsSupport: params.EnableDnsSupport?.Value ?? vpc.enableDnsSupport,
        enableDnsHostnames: params.EnableDnsHostnames?.Value ?? vpc.enableDnsHostnames,
        enableNetworkAddressUsageMetrics:
          params.EnableNetworkAddressUsageMetrics?.Value ?? vpc.enableNetworkAddressUsageMetrics,
      });
    },
  }),
  AssociateVpcCidrBlock: action({
    request: { VpcId: ID, ...BLOCK },
    run: ({ network }, params) => {
      const vpc = network.require('vpc', params.VpcId);
      const wanted = readBlock(params);
      if (vpc.blocks.some(({ cidr }) => overlaps(parseCidr(cidr), wanted))) {
        const message = `The CIDR '${wanted.text}' conflicts with another block of the VPC`;
        throw new KeyspanError('CidrConflict', message);
      }
      requireRoom(vpc.blocks, LIMITS.vpc_blocks_max, {
        code: 'CidrLimitExceeded',
        what: 'blocks',
      });
      const block = { id: newId('vpc-cidr-assoc'), cidr: wanted.text };
      network.put({ ...vpc, blocks: [...vpc.blocks, block] });
      return { vpcId: vpc.id, cidrBlockAssociation: describeBlock(block) };
    },
  }),
  DisassociateVpcCidrBlock: action({
    request: { AssociationId: ID },
    access: { subjects: ({ AssociationId }, network) => [findByBlock(network, AssociationId)?.id] },
    run: ({ network }, { AssociationId }) => removeBlock(network, AssociationId),
  }),
};
