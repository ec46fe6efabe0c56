// The endpoint services that an account offers.
import { createHash } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { formatArn, localizeArn } from '../../../core/arn.js';
import { noIpv6 } from '../../codecs/ec2-query.js';
import {
  BOOLEAN,
  list,
  oneOf,
  required,
  string,
  type ParamsOf,
} from '../../../protocol/aws/shapes.js';
import { formatServiceName, getEndpointState } from '../../../cluster/vpc/endpoint-services.js';
import { newId } from '../../../cluster/vpc/kinds.js';
import { requireRoom, type Network } from '../../../cluster/vpc/network.js';
import type { EndpointService } from '../../../cluster/vpc/records.js';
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
import { describeOffer, formatVerification, offerService } from './catalog.js';
import { listConnections } from './connections.js';
import { requireOwnRegion } from './endpoints.js';
import { actOnEach, changeList, invalidParameter } from './list-changes.js';

const IP_TYPES = list(oneOf('ipv4', 'ipv6'));
const SETTINGS = { AcceptanceRequired: BOOLEAN, PrivateDnsName: string({ min: 1, max: 253 }) };
const NEW_SERVICE = {
  ...SETTINGS,
  NetworkLoadBalancerArn: list(TEXT),
  SupportedIpAddressType: IP_TYPES,
  SupportedRegion: list(TEXT),
  ClientToken: CLIENT_TOKEN,
};
const CHANGES = {
  ...SETTINGS,
  RemovePrivateDnsName: BOOLEAN,
  AddNetworkLoadBalancerArn: list(TEXT),
  RemoveNetworkLoadBalancerArn: list(TEXT),
  AddSupportedIpAddressType: IP_TYPES,
  AddSupportedRegion: list(TEXT),
};
type Changes = { [K in keyof typeof CHANGES]?: ParamsOf<typeof CHANGES>[K] | undefined };

const LOAD_BALANCER = /^loadbalancer\/net\/[a-zA-Z0-9-]{1,32}\/[0-9a-f]{16}$/;
const DNS_NAME = /^(?:\*\.)?(?:[a-z0-9-]{1,63}\.)+[a-z0-9-]{1,63}$/i;

/** Keyspan has no load balancers, so it accepts the ARN of any that the account could have. */
function changeLoadBalancers(
  network: Network,
  service: EndpointService,
  params: Changes,
): string[] {
  const { AddNetworkLoadBalancerArn: add, RemoveNetworkLoadBalancerArn: remove } = params;
  const arns = changeList(service.loadBalancers, { add, remove });
  const max = LIMITS.vpc_load_balancers_per_service_max;
  if (arns.length === 0 || arns.length > max) {
    throw invalidParameter(`A service must have 1 to ${max} Network Load Balancers.`);
  }
  const start = formatArn('elasticloadbalancing', network.region, network.account, '');
  const others = network.list('vpc-endpoint-service').filter(({ id }) => id !== service.id);
  for (const arn of arns) {
    const local = localizeArn(arn);
    if (!local.startsWith(start) || !LOAD_BALANCER.test(local.slice(start.length))) {
      const example = `${start}loadbalancer/net/NAME/0123456789abcdef`;
      throw invalidParameter(`${arn} is not the ARN of a load balancer, such as ${example}.`);
    }
    const user = others.find(({ loadBalancers }) => loadBalancers.includes(arn));
    if (user) throw invalidParameter(`${arn} is already associated with ${user.id}.`);
  }
  return arns;
}

function changePrivateDns(
  { privateDns }: EndpointService,
  params: Changes,
): EndpointService['privateDns'] {
  const { PrivateDnsName: name, RemovePrivateDnsName: isRemoved } = params;
  if (name === undefined) return isRemoved ? undefined : privateDns;
  if (isRemoved) throw invalidParameter('RemovePrivateDnsName cannot be used with a name.');
  if (!DNS_NAME.test(name)) throw invalidParameter(`${name} is not a valid private DNS name.`);
  return name === privateDns?.name ? privateDns : { name, isVerified: false };
}

function applyChanges(
  network: Network,
  service: EndpointService,
  params: Changes,
): EndpointService {
  if (params.AddSupportedIpAddressType?.includes('ipv6')) throw noIpv6('The address type ipv6');
  requireOwnRegion(network, params.AddSupportedRegion ?? []);
  return {
    ...service,
    loadBalancers: changeLoadBalancers(network, service, params),
    privateDns: changePrivateDns(service, params),
    acceptanceRequired: params.AcceptanceRequired ?? service.acceptanceRequired,
  };
}

function createService(network: Network, params: ParamsOf<typeof NEW_SERVICE>): EndpointService {
  const quota = { code: 'VpcEndpointLimitExceeded', what: 'endpoint services' } as const;
  requireRoom(
    network.list('vpc-endpoint-service'),
    LIMITS.vpc_endpoint_services_per_region_max,
    quota,
  );
  const lists = { tags: [], loadBalancers: [], principals: [], decisions: [] };
  const service = { id: newId('vpce-svc'), vpcId: null, acceptanceRequired: true, ...lists };
  return applyChanges(network, service, {
    ...params,
    AddNetworkLoadBalancerArn: params.NetworkLoadBalancerArn,
    AddSupportedIpAddressType: params.SupportedIpAddressType,
    AddSupportedRegion: params.SupportedRegion,
  });
}

function deleteService({ network, keyStoreServices }: ActionContext, id: string): void {
  const service = network.require('vpc-endpoint-service', id);
  const active = listConnections(network, service).find(
    ({ endpoint }) => getEndpointState(network, endpoint) !== 'rejected',
  );
  const user = active?.endpoint.id ?? keyStoreServices?.().get(formatServiceName(network, service));
  if (user === undefined) return network.delete(service);
  const message = `Service has existing active VPC Endpoint connections: ${user}`;
  throw new KeyspanError('ExistingVpcEndpointConnections', message);
}

function describeConfiguration(service: EndpointService, network: Network): Ec2Result {
  const offer = offerService(service, network);
  const state = formatVerification(offer);
  const digest = createHash('sha256')
    .update(`${service.id} ${service.privateDns?.name}`)
    .digest('hex');
  const record = {
    type: 'TXT',
    name: `_${digest.slice(0, 20)}`,
    value: `vpce:${digest.slice(-20)}`,
  };
  return {
    ...describeOffer(offer, network),
    serviceState: 'Available',
    networkLoadBalancerArnSet: service.loadBalancers,
    privateDnsNameConfiguration: state && { state, ...record },
    supportedRegionSet: [{ region: network.region, serviceState: 'Available' }],
    remoteAccessEnabled: false,
  };
}

export const SERVICE_ACTIONS: Ec2Actions = {
  CreateVpcEndpointServiceConfiguration: action({
    request: NEW_SERVICE,
    access: { creates: 'vpc-endpoint-service' },
    run: (context, params) => {
      const { network } = context;
      const service = createOnce('vpc-endpoint-service', params, context, () =>
        createService(network, params),
      );
      return {
        serviceConfiguration: describeConfiguration(service, network),
        clientToken: params.ClientToken,
      };
    },
  }),
  ModifyVpcEndpointServiceConfiguration: action({
    request: { ServiceId: ID, ...CHANGES },
    run: ({ network }, params) => {
      const service = network.require('vpc-endpoint-service', params.ServiceId);
      network.put(applyChanges(network, service, params));
    },
  }),
  // succeeds without a look at DNS
  StartVpcEndpointServicePrivateDnsVerification: action({
    request: { ServiceId: ID },
    run: ({ network }, { ServiceId }) => {
      const service = network.require('vpc-endpoint-service', ServiceId);
      if (!service.privateDns) throw invalidParameter(`${ServiceId} has no private DNS name.`);
      network.put({ ...service, privateDns: { ...service.privateDns, isVerified: true } });
    },
  }),
  DeleteVpcEndpointServiceConfigurations: action({
    request: { ServiceId: required(list(TEXT)) },
    run: (context, { ServiceId }) => actOnEach(ServiceId, (id) => deleteService(context, id)),
  }),
  DescribeVpcEndpointServiceConfigurations: describeAction('vpc-endpoint-service', {
    ids: 'ServiceId',
    element: 'serviceConfigurationSet',
    fields: PAGING,
    describe: describeConfiguration,
    filters:
      'service-id service-name service-state supported-ip-address-types=supportedIpAddressType',
  }),
};
