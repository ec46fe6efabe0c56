// What the evidence says about the cluster's security group and subnets.
import type { Case } from './case.js';
import { Unchecked } from './evidence.js';
import type { Item } from './outputs.js';

export type Permission = Item<'groups'>['IpPermissions'][number];

const PORTS = [2_223, 2_224, 2_225];

function coversPort(
  { IpProtocol, FromPort = 0, ToPort = 65_535 }: Permission,
  port: number,
): boolean {
  if (IpProtocol === '-1') return true;
  return /^(?:tcp|6)$/.test(IpProtocol) && FromPort <= port && port <= ToPort;
}

export const reachesHsms = (permission: Permission): boolean =>
  PORTS.some((port) => coversPort(permission, port));

export const findGroup = ({ evidence, cluster }: Case): Item<'groups'> | undefined =>
  evidence.listKnown('groups').find(({ GroupId }) => GroupId === cluster.SecurityGroup);

/** For an empty list of security groups or route tables, because every VPC has both. */
export const UNKNOWN_VPC =
  "EC2 lists nothing for the cluster's VPC. On AWS, check the account and the region. " +
  'In Keyspan, create a cluster in subnets from `aws ec2 create-subnet`';

/** @throws Unchecked */
export function needGroup(given: Case): Item<'groups'> {
  const group = findGroup(given);
  if (group) return group;
  if (given.evidence.find('groups')?.length === 0) throw new Unchecked(UNKNOWN_VPC);
  throw new Unchecked("it needs describe-security-groups with the cluster's group");
}

/** The directions in which the group has lost the rule for its own members. */
export function listLostRules(given: Case): string[] {
  const group = findGroup(given);
  if (!group) return [];
  const namesItself = ({ UserIdGroupPairs }: Permission): boolean =>
    UserIdGroupPairs.some(({ GroupId }) => GroupId === group.GroupId);
  const isWhole = (permissions: readonly Permission[]): boolean =>
    PORTS.every((port) => permissions.some((rule) => namesItself(rule) && coversPort(rule, port)));
  const directions = { ingress: group.IpPermissions, egress: group.IpPermissionsEgress };
  return Object.entries(directions).flatMap(([name, rules]) => (isWhole(rules) ? [] : name));
}

type Subnet = readonly [zone: string, id: string];

export function listDeletedSubnets(given: Case): Subnet[] {
  const present = given.evidence.find('subnets')?.map(({ SubnetId }) => SubnetId);
  // without the group, this may be the network of another account or region
  if (!present || !findGroup(given)) return [];
  return Object.entries(given.cluster.SubnetMapping).filter(([, id]) => !present.includes(id));
}

export function listFullSubnets({ evidence, cluster }: Case): Subnet[] {
  const full = evidence
    .listKnown('subnets')
    .filter((subnet) => subnet.AvailableIpAddressCount === 0);
  return Object.entries(cluster.SubnetMapping).filter(([, id]) =>
    full.some(({ SubnetId }) => SubnetId === id),
  );
}

interface RoutedSubnet {
  readonly zone: string;
  readonly id: string;
  readonly table: Item<'routeTables'>;
}

/** The cluster's subnets whose route table is known. */
export function listRoutedSubnets({ evidence, cluster }: Case): RoutedSubnet[] {
  const tables = evidence.listKnown('routeTables', () => true);
  // a subnet is known to use the main table only if no other table is missing or unread
  const findMain = (): Item<'routeTables'> | undefined =>
    evidence
      .find('routeTables')
      ?.find(
        ({ VpcId, Associations }) =>
          VpcId === cluster.VpcId && Associations.some(({ Main }) => Main),
      );
  return Object.entries(cluster.SubnetMapping).flatMap(([zone, id]) => {
    const own = tables.find(({ Associations }) =>
      Associations.some(({ SubnetId }) => SubnetId === id),
    );
    const table = own ?? findMain();
    return table ? { zone, id, table } : [];
  });
}

export const listPublicSubnets = (given: Case): RoutedSubnet[] =>
  listRoutedSubnets(given).filter(({ table }) =>
    table.Routes.some(
      ({ GatewayId, State }) => GatewayId?.startsWith('igw-') && State !== 'blackhole',
    ),
  );
