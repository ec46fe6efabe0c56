import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  flag,
  int,
  list,
  named,
  nullable,
  object,
  oneOf,
  optional,
  text,
  type Infer,
  type Schema,
} from '../../protocol/schema.js';
import type { Entry } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import { lastPart } from '../../core/arn.js';
import { findKind, type Kind } from './kinds.js';

/** The records of EC2's resources in the store, one per resource. */
const VERSION = 1;
const name = named<string>();
const description = text({ min: 0, max: 255 });
/** a port, or an ICMP type or code; -1 for all */
const port = int({ min: -1, max: 65_535 });

const tag = object({ key: text({ max: 128 }), value: text({ min: 0, max: 256 }) });
export type Tag = Infer<typeof tag>;

const common = {
  v: optional(oneOf(VERSION)),
  id: name,
  tags: list(tag, { max: LIMITS.ec2_tags_max }),
  /** the client token of the request that created it, and a digest of that request */
  request: optional(object({ token: name, digest: name })),
};
const inVpc = { ...common, vpcId: name };

/** links a subnet or a VPC to a route table or a network ACL */
const association = object({ id: name, to: name });

const route = object({
  /** an IPv4 or IPv6 block */
  destination: name,
  /** the id of a gateway or an interface, which may have been deleted since */
  target: name,
});
export type Route = Infer<typeof route>;

const aclEntry = object({
  number: int({ min: 1, max: 32_766 }),
  isEgress: flag,
  action: oneOf('allow', 'deny'),
  /** a number */
  protocol: name,
  /** an IPv4 or IPv6 block */
  block: name,
  ports: optional(object({ from: port, to: port })),
  icmp: optional(object({ type: port, code: port })),
});
export type AclEntry = Infer<typeof aclEntry>;

const SCHEMAS = {
  vpc: object({
    ...inVpc,
    /** the primary block comes first */
    blocks: list(object({ id: name, cidr: name }), { min: 1, max: LIMITS.vpc_blocks_max }),
    tenancy: oneOf('default', 'dedicated'),
    isDefault: flag,
    enableDnsSupport: flag,
    enableDnsHostnames: flag,
    enableNetworkAddressUsageMetrics: flag,
    mainRouteTable: association,
    defaultAcl: name,
    defaultGroup: name,
  }),
  subnet: object({
    ...inVpc,
    cidr: name,
    zone: name,
    isDefault: flag,
    mapPublicIpOnLaunch: flag,
    hostnameType: oneOf('ip-name', 'resource-name'),
    hasDnsARecord: flag,
    /** null if it uses the main route table */
    routeTable: nullable(association),
    acl: association,
  }),
  'security-group': object({
    ...inVpc,
    name,
    description,
    /** the cluster that created it and will delete it */
    cluster: optional(name),
  }),
  'security-group-rule': object({
    ...inVpc,
    groupId: name,
    isEgress: flag,
    /** `tcp`, `udp`, `icmp`, `icmpv6`, another protocol's number, or `-1` for all */
    protocol: name,
    fromPort: port,
    toPort: port,
    /** an IPv4 or IPv6 block, or the id of a group or a prefix list */
    peer: name,
    description: optional(description),
  }),
  'network-interface': object({
    ...inVpc,
    subnetId: name,
    /** the primary address comes first */
    addresses: list(name, { min: 1, max: LIMITS.vpc_addresses_per_interface_max }),
    groupIds: list(name, { max: LIMITS.vpc_groups_per_interface_max }),
    description,
    sourceDestCheck: flag,
    /** the cluster, NAT gateway or VPC endpoint that created it and will delete it */
    owner: optional(name),
  }),
  'internet-gateway': object({ ...common, vpcId: nullable(name) }),
  'route-table': object({
    ...inVpc,
    /** without the local routes, which follow from the VPC's blocks */
    routes: list(route, { max: LIMITS.vpc_routes_per_table_max }),
  }),
  'network-acl': object({
    ...inVpc,
    /** without the final rules that deny everything */
    entries: list(aclEntry, { max: 2 * LIMITS.vpc_rules_per_acl_max }),
  }),
  'elastic-ip': object({
    ...common,
    /** the VPC of the NAT gateway that uses it */
    vpcId: nullable(name),
    address: name,
    /** with the gateway's interface */
    association: nullable(association),
  }),
  natgateway: object({
    ...inVpc,
    subnetId: name,
    interfaceId: name,
    /** null for a private gateway */
    allocationId: nullable(name),
    /** simulated time, in milliseconds since 1970 */
    createdMs: int({ min: 0 }),
  }),
  'vpc-endpoint': object({
    ...inVpc,
    type: oneOf('Gateway', 'Interface'),
    serviceName: name,
    /** the account that offers the service; absent for AWS's services */
    serviceOwner: optional(name),
    /** whether the service required acceptance when the endpoint was created */
    needsAcceptance: flag,
    /** absent for the policy that allows everything */
    policy: optional(text({ max: LIMITS.vpc_endpoint_policy_max_chars })),
    /** of a gateway endpoint; they may have been deleted since */
    routeTableIds: list(name, { max: LIMITS.vpc_route_tables_max }),
    /** of an interface endpoint, whose subnets are those of the interfaces that it owns */
    groupIds: list(name, { max: LIMITS.vpc_groups_per_interface_max }),
    hasPrivateDns: flag,
    isDnsInboundOnly: flag,
    createdMs: int({ min: 0 }),
  }),
  'vpc-endpoint-service': object({
    ...common,
    vpcId: oneOf(null),
    loadBalancers: list(name, { min: 1, max: LIMITS.vpc_load_balancers_per_service_max }),
    acceptanceRequired: flag,
    privateDns: optional(object({ name, isVerified: flag })),
    principals: list(text({ max: 1_024 }), { max: LIMITS.vpc_principals_per_service_max }),
    /** kept here, because the endpoints may belong to other accounts */
    decisions: list(object({ endpoint: name, isAccepted: flag }), {
      max: LIMITS.vpc_decisions_per_service_max,
    }),
  }),
} satisfies Record<Kind, Schema<unknown>>;

export type Resource<K extends Kind = Kind> = Infer<(typeof SCHEMAS)[K]>;
export type Vpc = Resource<'vpc'>;
export type Subnet = Resource<'subnet'>;
export type SecurityGroup = Resource<'security-group'>;
export type GroupRule = Resource<'security-group-rule'>;
export type NetworkInterface = Resource<'network-interface'>;
export type Endpoint = Resource<'vpc-endpoint'>;
export type EndpointService = Resource<'vpc-endpoint-service'>;

function getSchema(id: string): Schema<Resource> {
  const kind = findKind(id);
  if (kind) return SCHEMAS[kind];
  throw new KeyspanError('StoreCorrupt', `${id} is not the id of an EC2 resource`);
}

/** Validates too, because a record that cannot be read would break every list that includes it. */
export function encodeResource(resource: Resource): Uint8Array {
  getSchema(resource.id)(resource);
  const fields = Object.entries(resource).filter(([, value]) => value !== undefined);
  return encodeValue(VERSION, Object.fromEntries(fields));
}

/** @throws KeyspanError StoreCorrupt */
export const decodeResource = ({ key, value }: Pick<Entry, 'key' | 'value'>): Resource =>
  decodeValue(value, getSchema(lastPart(key)));
