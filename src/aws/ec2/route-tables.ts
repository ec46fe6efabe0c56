import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { newId } from '../../cluster/vpc/kinds.js';
import { requireRoom, requireUnused, type Network } from '../../cluster/vpc/network.js';
import type { Resource, Subnet, Vpc } from '../../cluster/vpc/records.js';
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
import { describeRoutes } from './routes.js';

type RouteTable = Resource<'route-table'>;

const associationState = { state: 'associated' };

const getAssociation = (user: Subnet | Vpc): Subnet['routeTable'] =>
  'mainRouteTable' in user ? user.mainRouteTable : user.routeTable;

/** The subnets that are associated with a table, and the VPC if it is the main table. */
const listUsers = (network: Network, { id, vpcId }: RouteTable): (Subnet | Vpc)[] =>
  [network.require('vpc', vpcId), ...network.where('subnet', 'vpcId', vpcId)].filter(
    (user) => getAssociation(user)?.to === id,
  );

const findUser = (network: Network, associationId: string): Subnet | Vpc | undefined =>
  [...network.list('vpc'), ...network.list('subnet')].find(
    (user) => getAssociation(user)?.id === associationId,
  );

function requireUser(network: Network, associationId: string): Subnet | Vpc {
  const user = findUser(network, associationId);
  if (user) return user;
  throw associationNotFound(associationId);
}

/** @returns the id of the new association */
function associate(network: Network, user: Subnet | Vpc, tableId: string): string {
  requireSameVpc(network.require('route-table', tableId), user);
  const link = { id: newId('rtbassoc'), to: tableId };
  network.put(
    'mainRouteTable' in user ? { ...user, mainRouteTable: link } : { ...user, routeTable: link },
  );
  return link.id;
}

const describeTable = (table: RouteTable, network: Network): Ec2Result => ({
  routeTableId: table.id,
  vpcId: table.vpcId,
  ownerId: network.account,
  routeSet: describeRoutes(table, network),
  associationSet: listUsers(network, table).map((user) => ({
    routeTableAssociationId: getAssociation(user)?.id,
    routeTableId: table.id,
    subnetId: 'mainRouteTable' in user ? undefined : user.id,
    main: 'mainRouteTable' in user,
    associationState,
  })),
  propagatingVgwSet: [],
  tagSet: table.tags,
});

export const ROUTE_TABLE_ACTIONS: Ec2Actions = {
  CreateRouteTable: action({
    request: { VpcId: ID, ClientToken: CLIENT_TOKEN },
    access: { creates: 'route-table' },
    run: (context, params) => {
      const { network } = context;
      const { id: vpcId } = network.require('vpc', params.VpcId);
      const table = createOnce('route-table', params, context, () => {
        const quota = { code: 'RouteTableLimitExceeded', what: 'route tables' } as const;
        requireRoom(
          network.where('route-table', 'vpcId', vpcId),
          LIMITS.vpc_route_tables_max,
          quota,
        );
        return { id: newId('rtb'), vpcId, tags: [], routes: [] };
      });
      return { routeTable: describeTable(table, network), clientToken: params.ClientToken };
    },
  }),
  DeleteRouteTable: action({
    request: { RouteTableId: ID },
    run: ({ network }, { RouteTableId }) => {
      const table = network.require('route-table', RouteTableId);
      requireUnused(table, listUsers(network, table));
      network.delete(table);
    },
  }),
  DescribeRouteTables: describeAction('route-table', {
    ids: 'RouteTableId',
    element: 'routeTableSet',
    describe: describeTable,
    filters: `association.gateway-id association.main association.route-table-association-id
      association.route-table-id association.subnet-id owner-id route-table-id
      route.destination-cidr-block route.destination-ipv6-cidr-block
      route.destination-prefix-list-id route.egress-only-internet-gateway-id route.gateway-id
      route.instance-id route.nat-gateway-id route.origin route.state route.transit-gateway-id
      route.vpc-peering-connection-id vpc-id`,
  }),
  AssociateRouteTable: action({
    request: { RouteTableId: ID, SubnetId: ID },
    run: ({ network }, { RouteTableId, SubnetId }) => {
      const subnet = network.require('subnet', SubnetId);
      const { routeTable: existing } = subnet;
      if (existing && existing.to !== RouteTableId) {
        const message = `${SubnetId} is already associated with ${existing.to}`;
        throw new KeyspanError('Resource.AlreadyAssociated', message);
      }
      const associationId = existing?.id ?? associate(network, subnet, RouteTableId);
      return { associationId, associationState };
    },
  }),
  DisassociateRouteTable: action({
    request: { AssociationId: ID },
    access: {
      subjects: ({ AssociationId }, network) => {
        const user = findUser(network, AssociationId);
        return user ? [getAssociation(user)?.to, user.id] : [];
      },
    },
    run: ({ network }, { AssociationId }) => {
      const user = requireUser(network, AssociationId);
      if ('mainRouteTable' in user) {
        const message = `cannot disassociate the main route table association ${AssociationId}`;
        throw new KeyspanError('InvalidParameterValue', message);
      }
      network.put({ ...user, routeTable: null });
    },
  }),
  ReplaceRouteTableAssociation: action({
    request: { AssociationId: ID, RouteTableId: ID },
    run: ({ network }, { AssociationId, RouteTableId }) => ({
      newAssociationId: associate(network, requireUser(network, AssociationId), RouteTableId),
      associationState,
    }),
  }),
};
