import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { list, oneOf, required, type ParamsOf } from '../../../protocol/aws/shapes.js';
import { findService, getEndpointState } from '../../../cluster/vpc/endpoint-services.js';
import { newId } from '../../../cluster/vpc/kinds.js';
import { requireRoom, type Network } from '../../../cluster/vpc/network.js';
import type { Endpoint } from '../../../cluster/vpc/records.js';
import {
  action,
  CLIENT_TOKEN,
  createOnce,
  ID,
  TEXT,
  type ActionContext,
  type Ec2Actions,
  type Ec2Result,
} from '../action.js';
import { describeAction, PAGING } from '../describe.js';
import { listAwsOffers, listOffers, offerService, unknownService, type Offer } from './catalog.js';
import {
  applyChanges,
  CHANGES,
  listInterfaces,
  listRouteTables,
  SETTINGS,
} from './endpoint-changes.js';
import { actOnEach, invalidParameter } from './list-changes.js';

const NEW_ENDPOINT = {
  ...SETTINGS,
  VpcId: ID,
  ServiceName: ID,
  ServiceRegion: TEXT,
  VpcEndpointType: oneOf('Gateway', 'Interface'),
  RouteTableId: list(TEXT),
  SubnetId: list(TEXT),
  SecurityGroupId: list(TEXT),
  ClientToken: CLIENT_TOKEN,
};

const FULL_ACCESS = JSON.stringify({
  Version: '2008-10-17',
  Statement: [{ Effect: 'Allow', Principal: '*', Action: '*', Resource: '*' }],
});
/** made up, because there is no Route 53 */
const HOSTED_ZONE = 'Z00000000000000000000';

export function requireOwnRegion(
  { region }: Network,
  regions: readonly (string | undefined)[],
): void {
  if (regions.every((one) => one === undefined || one === region)) return;
  throw new KeyspanError('Unsupported', 'Keyspan has no VPC endpoints across regions.');
}

function requireOffer(context: ActionContext, name: string, type: Endpoint['type']): Offer {
  const named = listOffers(context).filter((offer) => offer.name === name);
  if (named.length === 0) throw unknownService(name);
  const offer = named.find((one) => one.type === type);
  if (offer) return offer;
  const available = named.map((one) => one.type).join(', ');
  throw invalidParameter(
    `Endpoint type (${type}) does not match available service types ([${available}]).`,
  );
}

/** Finds an endpoint's service, even if that no longer allows the endpoint's account. */
function findOffer(
  context: ActionContext,
  { serviceName, serviceOwner, type }: Endpoint,
): Offer | undefined {
  if (serviceOwner === undefined) {
    return listAwsOffers(context).find((one) => one.name === serviceName && one.type === type);
  }
  const owner = context.network.ofAccount(serviceOwner);
  const service = findService(owner, serviceName);
  return service && offerService(service, owner);
}

function requireQuota(network: Network, vpcId: string, type: Endpoint['type']): void {
  const same = network.list('vpc-endpoint').filter((one) => one.type === type);
  const [counted, max] =
    type === 'Gateway'
      ? [same, LIMITS.vpc_gateway_endpoints_per_region_max]
      : [same.filter((one) => one.vpcId === vpcId), LIMITS.vpc_interface_endpoints_max];
  requireRoom(counted, max, { code: 'VpcEndpointLimitExceeded', what: `${type} endpoints` });
}

function createEndpoint(given: ParamsOf<typeof NEW_ENDPOINT>, context: ActionContext): Endpoint {
  const { network, nowMs } = context;
  const { VpcEndpointType: type = 'Gateway' } = given;
  const { id: vpcId } = network.require('vpc', given.VpcId);
  requireOwnRegion(network, [given.ServiceRegion]);
  const offer = requireOffer(context, given.ServiceName, type);
  requireQuota(network, vpcId, type);
  const endpoint: Endpoint = {
    id: newId('vpce'),
    tags: [],
    vpcId,
    type,
    serviceName: offer.name,
    serviceOwner: offer.owner,
    needsAcceptance: offer.acceptanceRequired,
    routeTableIds: [],
    groupIds: [],
    hasPrivateDns: false,
    isDnsInboundOnly: false,
    createdMs: Math.floor(nowMs),
  };
  const isDnsUsual = !offer.owner && offer.privateDns !== undefined && !offer.name.endsWith('.s3');
  const params = {
    ...given,
    PrivateDnsEnabled: given.PrivateDnsEnabled ?? isDnsUsual,
    AddRouteTableId: given.RouteTableId,
    AddSubnetId: given.SubnetId ?? given.SubnetConfiguration?.map(({ SubnetId }) => SubnetId),
    AddSecurityGroupId: given.SecurityGroupId,
  };
  return applyChanges({ network, endpoint, offer, params });
}

/** The regional name comes first, then one for each zone, and then the private name. */
export function listDnsEntries(endpoint: Endpoint, context: ActionContext): Ec2Result[] {
  const offer = endpoint.type === 'Interface' ? findOffer(context, endpoint) : undefined;
  if (!offer) return [];
  const { network } = context;
  const zones = listInterfaces(network, endpoint).map(
    ({ subnetId }) => `-${network.require('subnet', subnetId).zone}`,
  );
  const host = `${endpoint.id}-${endpoint.id.slice(-8)}`;
  const names = ['', ...zones.sort()].map((zone) => `${host}${zone}.${offer.baseDnsName}`);
  if (endpoint.hasPrivateDns && offer.privateDns) names.push(offer.privateDns.name);
  return names.map((dnsName) => ({ dnsName, hostedZoneId: HOSTED_ZONE }));
}

function describeEndpoint(endpoint: Endpoint, network: Network, context: ActionContext): Ec2Result {
  const interfaces = listInterfaces(network, endpoint);
  return {
    vpcEndpointId: endpoint.id,
    vpcEndpointType: endpoint.type,
    vpcId: endpoint.vpcId,
    ownerId: network.account,
    serviceName: endpoint.serviceName,
    serviceRegion: network.region,
    state: getEndpointState(network, endpoint),
    policyDocument: endpoint.policy ?? FULL_ACCESS,
    routeTableIdSet: listRouteTables(network, endpoint),
    subnetIdSet: interfaces.map(({ subnetId }) => subnetId),
    networkInterfaceIdSet: interfaces.map(({ id }) => id),
    groupSet: endpoint.groupIds.map((groupId) => ({
      groupId,
      groupName: network.find('security-group', groupId)?.name,
    })),
    ipAddressType: 'ipv4',
    privateDnsEnabled: endpoint.hasPrivateDns,
    dnsOptions: {
      dnsRecordIpType: endpoint.type === 'Gateway' ? 'service-defined' : 'ipv4',
      privateDnsOnlyForInboundResolverEndpoint: endpoint.isDnsInboundOnly,
    },
    dnsEntrySet: listDnsEntries(endpoint, context),
    requesterManaged: false,
    creationTimestamp: new Date(endpoint.createdMs),
    tagSet: endpoint.tags,
  };
}

/** Leaves room for the guard in one etcd transaction. */
const DELETIONS_MAX = 120;

function deleteEndpoints(network: Network, ids: readonly string[]): Ec2Result {
  let count = 0;
  return actOnEach(ids, (id) => {
    const endpoint = network.require('vpc-endpoint', id);
    const records = [endpoint, ...listInterfaces(network, endpoint)];
    count += records.length;
    if (count > DELETIONS_MAX) {
      throw invalidParameter('The endpoints have too many interfaces for one request. Repeat it.');
    }
    for (const record of records) network.delete(record);
  });
}

export const ENDPOINT_ACTIONS: Ec2Actions = {
  CreateVpcEndpoint: action({
    request: NEW_ENDPOINT,
    access: { creates: 'vpc-endpoint' },
    run: (context, params) => {
      const endpoint = createOnce('vpc-endpoint', params, context, () =>
        createEndpoint(params, context),
      );
      return {
        vpcEndpoint: describeEndpoint(endpoint, context.network, context),
        clientToken: params.ClientToken,
      };
    },
  }),
  ModifyVpcEndpoint: action({
    request: { VpcEndpointId: ID, ...CHANGES },
    run: (context, params) => {
      const { network } = context;
      const endpoint = network.require('vpc-endpoint', params.VpcEndpointId);
      const offer = findOffer(context, endpoint);
      if (!offer) throw unknownService(endpoint.serviceName);
      network.put(applyChanges({ network, endpoint, offer, params }));
    },
  }),
  DeleteVpcEndpoints: action({
    request: { VpcEndpointId: required(list(TEXT)) },
    run: ({ network }, { VpcEndpointId }) => deleteEndpoints(network, VpcEndpointId),
  }),
  DescribeVpcEndpoints: describeAction('vpc-endpoint', {
    ids: 'VpcEndpointId',
    element: 'vpcEndpointSet',
    fields: PAGING,
    describe: describeEndpoint,
    filters: `ip-address-type service-name service-region vpc-endpoint-id vpc-endpoint-state=state
      vpc-endpoint-type vpc-id`,
  }),
};
