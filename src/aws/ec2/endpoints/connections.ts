// Who may connect to an endpoint service, and the endpoints that do.
import { createHash } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { readPrincipal } from '../../../auth/principal.js';
import { list, required } from '../../../protocol/aws/shapes.js';
import { formatServiceName, getEndpointState } from '../../../cluster/vpc/endpoint-services.js';
import { requireRoom, type Network } from '../../../cluster/vpc/network.js';
import type { Endpoint, EndpointService } from '../../../cluster/vpc/records.js';
import {
  action,
  ID,
  TEXT,
  type ActionContext,
  type Ec2Action,
  type Ec2Actions,
  type Ec2Result,
} from '../action.js';
import { paginate, PAGING } from '../describe.js';
import { FILTERS, filterTable, readFilters } from '../filters.js';
import { listDnsEntries } from './endpoints.js';
import { actOnEach, changeList, invalidParameter } from './list-changes.js';

interface Connection {
  readonly endpoint: Endpoint;
  /** the network of the endpoint's account */
  readonly consumer: Network;
}

export const listConnections = (network: Network, service: EndpointService): Connection[] =>
  network
    .ofAllAccounts()
    .flatMap((consumer) =>
      consumer
        .where('vpc-endpoint', 'serviceName', formatServiceName(network, service))
        .map((endpoint) => ({ endpoint, consumer })),
    );

const describeConnection = (
  service: EndpointService,
  { endpoint, consumer }: Connection,
  context: ActionContext,
): Ec2Result => ({
  vpcEndpointConnectionId: endpoint.id.replace('vpce', 'vpce-con'),
  serviceId: service.id,
  vpcEndpointId: endpoint.id,
  vpcEndpointOwner: consumer.account,
  vpcEndpointRegion: consumer.region,
  vpcEndpointState: getEndpointState(consumer, endpoint),
  creationTimestamp: new Date(endpoint.createdMs),
  dnsEntrySet: listDnsEntries(endpoint, { ...context, network: consumer }),
  networkLoadBalancerArnSet: service.loadBalancers,
  ipAddressType: 'ipv4',
});

/** Defines the action that accepts or rejects connections. */
const deciding = ({ isAccepted }: { readonly isAccepted: boolean }): Ec2Action =>
  action({
    request: { ServiceId: ID, VpcEndpointId: required(list(TEXT)) },
    access: { subjects: ({ ServiceId }) => [ServiceId] },
    run: ({ network }, { ServiceId, VpcEndpointId }) => {
      const service = network.require('vpc-endpoint-service', ServiceId);
      const ids = new Set(listConnections(network, service).map(({ endpoint }) => endpoint.id));
      let decisions = service.decisions.filter(({ endpoint }) => ids.has(endpoint));
      const result = actOnEach(VpcEndpointId, (endpoint) => {
        if (!ids.has(endpoint)) {
          const message = `The service ${ServiceId} has no endpoint '${endpoint}'`;
          throw new KeyspanError('InvalidVpcEndpointId.NotFound', message);
        }
        const others = decisions.filter((one) => one.endpoint !== endpoint);
        const quota = { code: 'VpcEndpointLimitExceeded', what: 'connections' } as const;
        requireRoom(others, LIMITS.vpc_decisions_per_service_max, quota);
        decisions = [...others, { endpoint, isAccepted }];
      });
      network.put({ ...service, decisions });
      return result;
    },
  });

/** @throws KeyspanError InvalidPrincipal */
function readPrincipalType(principal: string): string {
  if (principal === '*') return 'All';
  if (/^[a-z0-9.-]+\.amazonaws\.com$/.test(principal)) return 'Service';
  const type = readPrincipal(principal)?.type;
  if (type !== undefined && type !== 'AssumedRole') return type;
  throw new KeyspanError('InvalidPrincipal', `Invalid Principal: '${principal}'`);
}

function describePermission(serviceId: string, principal: string): Ec2Result {
  const digest = createHash('sha256').update(`${serviceId} ${principal}`).digest('hex');
  const servicePermissionId = `vpce-perm-${digest.slice(0, 17)}`;
  return { principalType: readPrincipalType(principal), principal, servicePermissionId, serviceId };
}

const PERMISSION_FILTERS = filterTable('principal principal-type');
const CONNECTION_FILTERS = filterTable(`ip-address-type service-id vpc-endpoint-id
  vpc-endpoint-owner vpc-endpoint-region vpc-endpoint-state`);

export const CONNECTION_ACTIONS: Ec2Actions = {
  ModifyVpcEndpointServicePermissions: action({
    request: {
      ServiceId: ID,
      AddAllowedPrincipals: list(TEXT),
      RemoveAllowedPrincipals: list(TEXT),
    },
    run: (
      { network },
      { ServiceId, AddAllowedPrincipals: add, RemoveAllowedPrincipals: remove },
    ) => {
      const service = network.require('vpc-endpoint-service', ServiceId);
      const addedPrincipalSet = add?.map((one) => describePermission(ServiceId, one));
      const principals = changeList(service.principals, { add, remove });
      const max = LIMITS.vpc_principals_per_service_max;
      if (principals.length > max)
        throw invalidParameter(`A service can allow at most ${max} principals.`);
      network.put({ ...service, principals });
      return { addedPrincipalSet, return: true };
    },
  }),
  DescribeVpcEndpointServicePermissions: action({
    request: { ServiceId: ID, Filter: FILTERS, ...PAGING },
    run: ({ network }, params) => {
      const isWanted = readFilters(PERMISSION_FILTERS, params.Filter);
      const { id, principals } = network.require('vpc-endpoint-service', params.ServiceId);
      const all = principals.map((one) => [one, describePermission(id, one)] as const);
      return paginate(
        'allowedPrincipals',
        all.filter(([, item]) => isWanted(item)),
        params,
      );
    },
  }),
  AcceptVpcEndpointConnections: deciding({ isAccepted: true }),
  RejectVpcEndpointConnections: deciding({ isAccepted: false }),
  DescribeVpcEndpointConnections: action({
    request: { Filter: FILTERS, ...PAGING },
    run: (context, params) => {
      const isWanted = readFilters(CONNECTION_FILTERS, params.Filter);
      const all = context.network
        .list('vpc-endpoint-service')
        .flatMap((service) =>
          listConnections(context.network, service).map(
            (one) => [one.endpoint.id, describeConnection(service, one, context)] as const,
          ),
        );
      return paginate(
        'vpcEndpointConnectionSet',
        all.filter(([, item]) => isWanted(item)),
        params,
      );
    },
  }),
};
