// The rules for a VPC endpoint's settings, which are the same when it is created and modified.
import { KeyspanError } from '../../../core/errors.js';
import { tryOr } from '../../../core/fallback.js';
import { LIMITS } from '../../../core/limits.js';
import { noIpv6 } from '../../codecs/ec2-query.js';
import {
  BOOLEAN,
  list,
  oneOf,
  string,
  structure,
  type ParamsOf,
} from '../../../protocol/aws/shapes.js';
import { createInterface } from '../../../cluster/vpc/interfaces.js';
import type { Network } from '../../../cluster/vpc/network.js';
import type { Endpoint, NetworkInterface } from '../../../cluster/vpc/records.js';
import { ID, requireSameVpc, TEXT } from '../action.js';
import { readGroups } from '../interfaces.js';
import type { Offer } from './catalog.js';
import { changeList, invalidParameter } from './list-changes.js';
import { getPrefixListId } from './prefix-lists.js';

const IP_TYPES = ['ipv4', 'dualstack', 'ipv6'] as const;

/** The parameters that both actions have. */
export const SETTINGS = {
  PolicyDocument: string({ max: LIMITS.vpc_endpoint_policy_max_chars }),
  PrivateDnsEnabled: BOOLEAN,
  IpAddressType: oneOf(...IP_TYPES),
  DnsOptions: structure({
    DnsRecordIpType: oneOf(...IP_TYPES, 'service-defined'),
    PrivateDnsOnlyForInboundResolverEndpoint: BOOLEAN,
  }),
  SubnetConfiguration: list(structure({ SubnetId: ID, Ipv4: TEXT })),
};

const IDS = list(TEXT);
export const CHANGES = {
  ...SETTINGS,
  ResetPolicy: BOOLEAN,
  AddRouteTableId: IDS,
  RemoveRouteTableId: IDS,
  AddSubnetId: IDS,
  RemoveSubnetId: IDS,
  AddSecurityGroupId: IDS,
  RemoveSecurityGroupId: IDS,
};
type Changes = { [K in keyof typeof CHANGES]?: ParamsOf<typeof CHANGES>[K] | undefined };

interface Change {
  readonly network: Network;
  readonly endpoint: Endpoint;
  readonly offer: Offer;
  readonly params: Changes;
}

export const listInterfaces = (network: Network, { id }: Endpoint): readonly NetworkInterface[] =>
  network.where('network-interface', 'owner', id);

export const listRouteTables = (network: Network, { routeTableIds }: Endpoint): string[] =>
  routeTableIds.filter((id) => network.find('route-table', id));

/** Changes an endpoint's interfaces, and returns its new record. */
export function applyChanges(change: Change): Endpoint {
  const { endpoint, params } = change;
  if (/dualstack|ipv6/.test(`${params.IpAddressType} ${params.DnsOptions?.DnsRecordIpType}`)) {
    throw noIpv6('A dual-stack or IPv6 endpoint');
  }
  const own = endpoint.type === 'Gateway' ? changeGateway(change) : changeInterface(change);
  return { ...endpoint, ...own, policy: readPolicy(change) };
}

function readPolicy({ endpoint, offer, params }: Change): string | undefined {
  const { PolicyDocument: text, ResetPolicy } = params;
  if (text === undefined) return ResetPolicy ? undefined : endpoint.policy;
  if (ResetPolicy) throw invalidParameter('ResetPolicy cannot be used with a PolicyDocument.');
  const parsed = tryOr(() => (JSON.parse(text) as { Statement?: unknown }).Statement, undefined);
  const statements = [parsed].flat() as (Readonly<Record<string, unknown>> | undefined)[];
  const isValid = statements.every(
    (one) =>
      (one?.['Effect'] === 'Allow' || one?.['Effect'] === 'Deny') &&
      ['Principal', 'Action', 'Resource'].every((name) => one[name] ?? one[`Not${name}`]),
  );
  if (!isValid || statements.length === 0) {
    const message =
      'The policy must be JSON, with an Effect, Principal, Action and Resource in each statement.';
    throw new KeyspanError('InvalidPolicyDocument', message);
  }
  const allowsAll = statements.every(
    (one) => one?.['Effect'] === 'Allow' && one['Action'] === '*' && !one['Condition'],
  );
  if (offer.owner === undefined || allowsAll) return text;
  throw invalidParameter(`Service ${offer.name} only supports the full-access endpoint policy.`);
}

function changeGateway({ network, endpoint, params }: Change): Pick<Endpoint, 'routeTableIds'> {
  const { AddRouteTableId: add, RemoveRouteTableId: remove } = params;
  if (params.AddSubnetId?.length || params.SubnetConfiguration?.length) {
    throw invalidParameter('Subnet IDs are only supported for Interface type VPC Endpoints.');
  }
  if (params.AddSecurityGroupId?.length || params.PrivateDnsEnabled) {
    throw invalidParameter('A Gateway endpoint has no security groups and no private DNS.');
  }
  const others = listSiblings(network, endpoint);
  for (const id of add ?? []) {
    requireSameVpc(network.require('route-table', id), { ...endpoint, id: endpoint.vpcId });
    if (!others.some(({ routeTableIds }) => routeTableIds.includes(id))) continue;
    const destination = `destination-prefix-list-id ${getPrefixListId(endpoint.serviceName)}`;
    const message = `route table ${id} already has a route with ${destination}`;
    throw new KeyspanError('RouteAlreadyExists', message);
  }
  return { routeTableIds: changeList(listRouteTables(network, endpoint), { add, remove }) };
}

/** The VPC's other endpoints for the same service. */
const listSiblings = (network: Network, { id, vpcId, serviceName }: Endpoint): Endpoint[] =>
  network
    .where('vpc-endpoint', 'vpcId', vpcId)
    .filter((one) => one.id !== id && one.serviceName === serviceName);

function changeInterface(change: Change): Partial<Endpoint> {
  const { network, endpoint, params } = change;
  if (params.AddRouteTableId?.length) {
    throw invalidParameter('Route table IDs are only supported for Gateway type VPC Endpoints.');
  }
  const { AddSecurityGroupId: add, RemoveSecurityGroupId: remove } = params;
  const wanted = changeList(endpoint.groupIds, { add, remove });
  if (wanted.length === 0 && endpoint.groupIds.length > 0) {
    throw invalidParameter('An Interface endpoint must have at least one security group.');
  }
  const groupIds = readGroups(network, network.require('vpc', endpoint.vpcId), wanted);
  changeSubnets(change, groupIds);
  return { groupIds, ...changeDns(change) };
}

/** Keeps one interface in each subnet. As on AWS, a new address means a new interface. */
function changeSubnets({ network, endpoint, offer, params }: Change, groupIds: string[]): void {
  const { SubnetConfiguration: configured = [], AddSubnetId: add, RemoveSubnetId: remove } = params;
  const present = listInterfaces(network, endpoint);
  const ids = changeList(
    present.map(({ subnetId }) => subnetId),
    { add, remove },
  );
  const stray = configured.find(({ SubnetId }) => !ids.includes(SubnetId));
  if (stray) throw invalidParameter(`${stray.SubnetId} is not among the endpoint's subnets.`);
  const subnets = ids.map((id) => network.require('subnet', id));
  if (new Set(subnets.map(({ zone }) => zone)).size < subnets.length) {
    const message = 'Found another VPC endpoint subnet in the same availability zone.';
    throw new KeyspanError('DuplicateSubnetsInSameZone', message);
  }
  for (const eni of present) network.delete(eni);
  for (const subnet of subnets) {
    requireSameVpc(subnet, { ...endpoint, id: endpoint.vpcId });
    const address = configured.find(({ SubnetId }) => SubnetId === subnet.id)?.Ipv4;
    const eni = present.find(({ subnetId }) => subnetId === subnet.id);
    if (eni && (address === undefined || address === eni.addresses[0])) {
      network.put({ ...eni, groupIds });
    } else if (offer.zones.includes(subnet.zone)) {
      const [owner, description] = [endpoint.id, `VPC Endpoint Interface ${endpoint.id}`];
      createInterface(network, { subnet, addresses: [address], groupIds, description, owner });
    } else {
      const what = `the availability zone of the subnet: ${subnet.id}`;
      throw invalidParameter(`The VPC endpoint service ${offer.name} does not support ${what}.`);
    }
  }
}

function changeDns(change: Change): Pick<Endpoint, 'hasPrivateDns' | 'isDnsInboundOnly'> {
  const { network, endpoint, offer, params } = change;
  const hasPrivateDns = params.PrivateDnsEnabled ?? endpoint.hasPrivateDns;
  const isTurnedOn = hasPrivateDns && !endpoint.hasPrivateDns;
  if (isTurnedOn) requirePrivateDns(change);
  const asked = params.DnsOptions?.PrivateDnsOnlyForInboundResolverEndpoint;
  // for S3, this is AWS's default
  const usual = isTurnedOn ? offer.name.endsWith('.s3') : endpoint.isDnsInboundOnly;
  const isDnsInboundOnly = hasPrivateDns && (asked ?? usual);
  if (isDnsInboundOnly && !listSiblings(network, endpoint).some(({ type }) => type === 'Gateway')) {
    throw invalidParameter(
      'To set PrivateDnsOnlyForInboundResolverEndpoint to true, ' +
        `the VPC ${endpoint.vpcId} must have a Gateway endpoint for the service.`,
    );
  }
  return { hasPrivateDns, isDnsInboundOnly };
}

function requirePrivateDns({ network, endpoint, offer: { name, privateDns } }: Change): void {
  const refuse = (why: string): KeyspanError =>
    invalidParameter(`Private DNS can't be enabled because ${why}.`);
  if (!privateDns) throw refuse(`the service ${name} does not provide a private DNS name`);
  if (!privateDns.isVerified) throw refuse(`the service ${name} has not verified its DNS name`);
  const { enableDnsSupport, enableDnsHostnames } = network.require('vpc', endpoint.vpcId);
  if (!enableDnsSupport || !enableDnsHostnames) {
    throw refuse(`${endpoint.vpcId} needs both enableDnsSupport and enableDnsHostnames`);
  }
  if (listSiblings(network, endpoint).some(({ hasPrivateDns }) => hasPrivateDns)) {
    throw refuse(`there is already a conflicting DNS domain for ${privateDns.name} in the VPC`);
  }
}
