import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ParamsOf } from '../../protocol/aws/shapes.js';
import { contains, parseCidr } from '../../cluster/vpc/cidr.js';
import { findKind, type Kind } from '../../cluster/vpc/kinds.js';
import { requireRoom, type Network } from '../../cluster/vpc/network.js';
import type { Resource, Route } from '../../cluster/vpc/records.js';
import {
  action,
  ID,
  requireOne,
  requireSameVpc,
  TEXT,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { getPrefixListId } from './endpoints/prefix-lists.js';
import { isIpv6Block, readEitherBlock } from './traffic.js';

type RouteTable = Resource<'route-table'>;

const DESTINATION = {
  RouteTableId: ID,
  DestinationCidrBlock: TEXT,
  DestinationIpv6CidrBlock: TEXT,
};
const ROUTE = { ...DESTINATION, GatewayId: TEXT, NatGatewayId: TEXT, NetworkInterfaceId: TEXT };

/** The kinds of target, with their elements in a route's description. */
const TARGETS: Partial<Record<Kind, string>> = {
  'internet-gateway': 'gatewayId',
  natgateway: 'natGatewayId',
  'network-interface': 'networkInterfaceId',
};

function findTarget(network: Network, id: string): Resource | undefined {
  const kind = findKind(id);
  return kind && TARGETS[kind] ? network.find(kind, id) : undefined;
}

export function describeRoutes({ id, vpcId, routes }: RouteTable, network: Network): Ec2Result[] {
  const local = network.require('vpc', vpcId).blocks.map(({ cidr }) => ({
    destinationCidrBlock: cidr,
    gatewayId: 'local',
    origin: 'CreateRouteTable',
    state: 'active',
  }));
  const added = routes.map(({ destination, target }) => ({
    [isIpv6Block(destination) ? 'destinationIpv6CidrBlock' : 'destinationCidrBlock']: destination,
    [TARGETS[findKind(target) ?? 'internet-gateway'] ?? '']: target,
    origin: 'CreateRoute',
    state: findTarget(network, target)?.vpcId === vpcId ? 'active' : 'blackhole',
  }));
  const toEndpoints = network
    .where('vpc-endpoint', 'vpcId', vpcId)
    .filter(({ routeTableIds }) => routeTableIds.includes(id))
    .map((endpoint) => ({
      destinationPrefixListId: getPrefixListId(endpoint.serviceName),
      gatewayId: endpoint.id,
      origin: 'CreateRoute',
      state: 'active',
    }));
  return [...local, ...added, ...toEndpoints];
}

/** Finds the table, and splits its routes into the one to this destination and the others. */
function locate(network: Network, params: ParamsOf<typeof DESTINATION>) {
  const table = network.require('route-table', params.RouteTableId);
  requireOne(params, ['DestinationCidrBlock', 'DestinationIpv6CidrBlock']);
  const destination = readEitherBlock(params.DestinationCidrBlock, params.DestinationIpv6CidrBlock);
  const { blocks } = network.require('vpc', table.vpcId);
  const isLocal = ({ cidr }: { cidr: string }): boolean =>
    contains(parseCidr(cidr), parseCidr(destination));
  if (!isIpv6Block(destination) && blocks.some(isLocal)) {
    const message = `${destination} is inside the VPC, whose local route cannot change.`;
    throw new KeyspanError('InvalidParameterValue', message);
  }
  const others = table.routes.filter((route) => route.destination !== destination);
  return { table, destination, others, exists: others.length < table.routes.length };
}

function locateExisting(
  network: Network,
  params: ParamsOf<typeof DESTINATION>,
): ReturnType<typeof locate> {
  const found = locate(network, params);
  if (found.exists) return found;
  const message = `no route with destination ${found.destination} in route table ${found.table.id}`;
  throw new KeyspanError('InvalidRoute.NotFound', message);
}

function readTarget(
  network: Network,
  table: RouteTable,
  params: ParamsOf<typeof ROUTE>,
): Route['target'] {
  const id = requireOne(params, ['GatewayId', 'NatGatewayId', 'NetworkInterfaceId']);
  const target = findTarget(network, id);
  if (!target)
    throw new KeyspanError('InvalidGatewayID.NotFound', `The gateway ID '${id}' does not exist`);
  requireSameVpc(table, target);
  return id;
}

const subjects = ({ RouteTableId }: { readonly RouteTableId: string }): string[] => [RouteTableId];

export const ROUTE_ACTIONS: Ec2Actions = {
  CreateRoute: action({
    request: ROUTE,
    access: { subjects },
    run: ({ network }, params) => {
      const { table, destination, others, exists } = locate(network, params);
      const target = readTarget(network, table, params);
      if (table.routes.some((one) => one.destination === destination && one.target === target))
        return;
      if (exists) {
        const message = `The route identified by ${destination} already exists.`;
        throw new KeyspanError('RouteAlreadyExists', message);
      }
      requireRoom(others, LIMITS.vpc_routes_per_table_max, {
        code: 'RouteLimitExceeded',
        what: 'routes',
      });
      network.put({ ...table, routes: [...others, { destination, target }] });
    },
  }),
  ReplaceRoute: action({
    request: ROUTE,
    access: { subjects },
    run: ({ network }, params) => {
      const { table, destination, others } = locateExisting(network, params);
      const target = readTarget(network, table, params);
      network.put({ ...table, routes: [...others, { destination, target }] });
    },
  }),
  DeleteRoute: action({
    request: DESTINATION,
    run: ({ network }, params) => {
      const { table, others } = locateExisting(network, params);
      network.put({ ...table, routes: others });
    },
  }),
};
