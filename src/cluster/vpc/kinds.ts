import { randomBytes } from 'node:crypto';
import { noteChosenId } from '../../core/ids.js';
import type { ErrorCode } from '../../core/errors.js';

interface KindInfo {
  /** what its ids begin with, before the hyphen */
  readonly prefix: string;
  /** its name in EC2's messages */
  readonly noun: string;
  readonly notFound: ErrorCode;
  readonly malformed: ErrorCode;
}

/** The kinds of resource, under the names that ARNs and tag specifications use. */
export const KINDS = {
  vpc: {
    prefix: 'vpc',
    noun: 'vpc ID',
    notFound: 'InvalidVpcID.NotFound',
    malformed: 'InvalidVpcID.Malformed',
  },
  subnet: {
    prefix: 'subnet',
    noun: 'subnet ID',
    notFound: 'InvalidSubnetID.NotFound',
    malformed: 'InvalidSubnetID.Malformed',
  },
  'security-group': {
    prefix: 'sg',
    noun: 'security group',
    notFound: 'InvalidGroup.NotFound',
    malformed: 'InvalidGroupId.Malformed',
  },
  'security-group-rule': {
    prefix: 'sgr',
    noun: 'security group rule ID',
    notFound: 'InvalidSecurityGroupRuleId.NotFound',
    malformed: 'InvalidSecurityGroupRuleId.Malformed',
  },
  'network-interface': {
    prefix: 'eni',
    noun: 'networkInterface ID',
    notFound: 'InvalidNetworkInterfaceID.NotFound',
    malformed: 'InvalidNetworkInterfaceId.Malformed',
  },
  'internet-gateway': {
    prefix: 'igw',
    noun: 'internetGateway ID',
    notFound: 'InvalidInternetGatewayID.NotFound',
    malformed: 'InvalidInternetGatewayId.Malformed',
  },
  'route-table': {
    prefix: 'rtb',
    noun: 'routeTable ID',
    notFound: 'InvalidRouteTableID.NotFound',
    malformed: 'InvalidRouteTableId.Malformed',
  },
  'network-acl': {
    prefix: 'acl',
    noun: 'networkAcl ID',
    notFound: 'InvalidNetworkAclID.NotFound',
    malformed: 'InvalidNetworkAclId.Malformed',
  },
  'elastic-ip': {
    prefix: 'eipalloc',
    noun: 'allocation ID',
    notFound: 'InvalidAllocationID.NotFound',
    malformed: 'InvalidAllocationID.NotFound',
  },
  natgateway: {
    prefix: 'nat',
    noun: 'NAT gateway',
    notFound: 'NatGatewayNotFound',
    malformed: 'NatGatewayMalformed',
  },
  'vpc-endpoint': {
    prefix: 'vpce',
    noun: 'Vpc Endpoint Id',
    notFound: 'InvalidVpcEndpointId.NotFound',
    malformed: 'InvalidVpcEndpointId.Malformed',
  },
  'vpc-endpoint-service': {
    prefix: 'vpce-svc',
    noun: 'VpcEndpointService Id',
    notFound: 'InvalidVpcEndpointServiceId.NotFound',
    malformed: 'InvalidVpcEndpointServiceId.Malformed',
  },
} as const satisfies Record<string, KindInfo>;
export type Kind = keyof typeof KINDS;

export const ALL_KINDS = Object.keys(KINDS) as readonly Kind[];
const BY_PREFIX = new Map<string, Kind>(ALL_KINDS.map((kind) => [KINDS[kind].prefix, kind]));

/** The kind of resource that an id stands for; undefined if it is malformed. */
export const findKind = (id: string): Kind | undefined =>
  BY_PREFIX.get(/^([a-z-]+)-[0-9a-f]{1,17}$/.exec(id)?.[1] ?? '');

/** An id of a resource or an association: the prefix and 17 hex digits. */
export const newId = (prefix: string): string =>
  noteChosenId(`${prefix}-0${randomBytes(8).toString('hex')}`);
