// Steps that change a security group or a subnet's routes.
import { listLostRules, type Permission } from '../network.js';
import type { Item } from '../outputs.js';
import type { Plan } from './plan.js';
import { variable } from './shell.js';
import { sh, type Word } from '../../../core/text/shell-words.js';

const findGroupId = ({ given }: Plan): Word =>
  given.cluster.SecurityGroup ?? variable('CLUSTER_GROUP');

function admitGroup(plan: Plan, direction: string, peer: Word): string {
  return plan.aws(sh`ec2 authorize-security-group-${direction} --group-id ${findGroupId(plan)}
    --protocol tcp --port 2223-2225 --source-group ${peer}`);
}

export function restoreOwnRules(plan: Plan): void {
  const lost = listLostRules(plan.given);
  if (lost.length === 0 || !plan.begin('own rules')) return;
  plan.add(
    "Restore the group's rule for its own members, through which KMS and clients connect.",
    lost.map((direction) => admitGroup(plan, direction, findGroupId(plan))),
  );
}

/** @param open the rules to revoke, each with only its open ranges */
export function closeGroup(plan: Plan, open: readonly Partial<Permission>[]): void {
  const group = findGroupId(plan);
  plan.add(
    "Look up the group's members. Any other client relies on the open rule, and so may the " +
      "members' other ports, such as SSH.",
    [
      plan.query(
        sh`ec2 describe-network-interfaces --filters Name=group-id,Values=${group}`,
        'NetworkInterfaces[].[PrivateIpAddress,Description]',
      ),
    ],
  );
  restoreOwnRules(plan);
  plan.add('If some clients are not members, admit their security group first.', [
    admitGroup(plan, 'ingress', variable('CLIENT_GROUP')),
  ]);
  plan.add(
    "Revoke the open ranges. Keep the group's rule for its own members, through which KMS " +
      'connects.',
    [
      plan.aws(sh`ec2 revoke-security-group-ingress --group-id ${group}
      --ip-permissions ${JSON.stringify(open)}`),
    ],
  );
}

/** A route may also come from a VPC endpoint or a VPN, so no single command copies it. */
function copyRoutes(plan: Plan, { RouteTableId, Routes }: Item<'routeTables'>): void {
  const destinations = Routes.filter(
    ({ GatewayId = '' }) => !/^(?:local$|igw-)/.test(GatewayId),
  ).map(
    (route) =>
      route.DestinationCidrBlock ??
      route.DestinationIpv6CidrBlock ??
      route.DestinationPrefixListId ??
      'an unknown destination',
  );
  if (destinations.length === 0) return;
  plan.add(
    `Look up the present routes to ${destinations.join(', ')}. Go on only when the new table has ` +
      'them too, from create-route, a VPC endpoint or route propagation. Clients may rely on them.',
    [
      plan.aws(sh`ec2 describe-route-tables
        --route-table-ids ${RouteTableId ?? variable('OLD_TABLE')} ${variable('TABLE')}`),
    ],
  );
}

/** The subnet gets a new table, because other subnets may share the present one. */
export function makePrivate(plan: Plan, subnet: string, table: Item<'routeTables'>): void {
  if (!plan.begin(`private ${subnet}`)) return;
  plan.add(
    `Look up what else is in ${subnet}. Move whatever needs the internet, such as a NAT ` +
      'gateway or a bastion host, to another subnet.',
    [
      plan.query(
        sh`ec2 describe-network-interfaces --filters Name=subnet-id,Values=${subnet}`,
        'NetworkInterfaces[].[PrivateIpAddress,Association.PublicIp,Description]',
      ),
    ],
  );
  const create = sh`ec2 create-route-table --vpc-id ${plan.given.cluster.VpcId ?? variable('VPC')}`;
  plan.add('Create a route table.', [`TABLE=$(${plan.query(create, 'RouteTable.RouteTableId')})`]);
  copyRoutes(plan, table);
  const association = table.Associations.find(({ SubnetId }) => SubnetId === subnet);
  const associate = association
    ? sh`replace-route-table-association
      --association-id ${association.RouteTableAssociationId ?? variable('ASSOCIATION')}`
    : sh`associate-route-table --subnet-id ${subnet}`;
  plan.add(`Associate the new route table with ${subnet}.`, [
    plan.aws(`ec2 ${associate} ${sh`--route-table-id ${variable('TABLE')}`}`),
  ]);
}
