// Reads EC2's permissions, each of which stands for one rule per peer.
import { KeyspanError } from '../../core/errors.js';
import { missingParameter } from '../codecs/ec2-query.js';
import { list, structure, type ParamsOf } from '../../protocol/aws/shapes.js';
import { parseCidr } from '../../cluster/vpc/cidr.js';
import type { Network } from '../../cluster/vpc/network.js';
import type { SecurityGroup } from '../../cluster/vpc/records.js';
import { findGroupByName, type NewRule } from '../../cluster/vpc/security-groups.js';
import { ID, TEXT } from './action.js';
import { requirePrefixList } from './endpoints/prefix-lists.js';
import { DESCRIPTION } from './security-groups.js';
import { PORT, readIpv6Block, readPorts } from './traffic.js';

const PEER_GROUP = { GroupId: TEXT, GroupName: TEXT, UserId: TEXT, VpcId: TEXT };
const PERMISSION = {
  IpProtocol: ID,
  FromPort: PORT,
  ToPort: PORT,
  IpRanges: list(structure({ CidrIp: ID, Description: DESCRIPTION })),
  Ipv6Ranges: list(structure({ CidrIpv6: ID, Description: DESCRIPTION })),
  Groups: list(structure({ ...PEER_GROUP, Description: DESCRIPTION })),
  PrefixListIds: list(structure({ PrefixListId: ID, Description: DESCRIPTION })),
};
type Permission = ParamsOf<typeof PERMISSION>;

/** A list of permissions, or the older parameters for a single one. */
export const PERMISSIONS = {
  IpPermissions: list(structure(PERMISSION)),
  IpProtocol: TEXT,
  FromPort: PORT,
  ToPort: PORT,
  CidrIp: TEXT,
  SourceSecurityGroupName: TEXT,
  SourceSecurityGroupOwnerId: TEXT,
};

/** The rules of one direction of a group. */
export interface Direction {
  readonly network: Network;
  readonly group: SecurityGroup;
  readonly isEgress: boolean;
}

export function readRules(params: ParamsOf<typeof PERMISSIONS>, direction: Direction): NewRule[] {
  const { IpPermissions = [], IpProtocol, CidrIp, SourceSecurityGroupName: GroupName } = params;
  if ((IpProtocol ?? CidrIp ?? GroupName ?? params.FromPort ?? params.ToPort) === undefined) {
    return IpPermissions.flatMap((permission) => readPermission(permission, direction));
  }
  if (IpPermissions.length > 0) {
    const message = 'IpPermissions cannot be used with the parameters for a single rule.';
    throw new KeyspanError('InvalidParameterCombination', message);
  }
  if (IpProtocol === undefined && GroupName === undefined) throw missingParameter('IpProtocol');
  const UserId = params.SourceSecurityGroupOwnerId ?? direction.network.account;
  const Groups = GroupName === undefined ? [] : [{ GroupName, UserId }];
  const IpRanges = CidrIp === undefined ? [] : [{ CidrIp }];
  return readPermission({ ...params, IpProtocol: IpProtocol ?? '-1', IpRanges, Groups }, direction);
}

function readPermission(permission: Permission, direction: Direction): NewRule[] {
  const { IpRanges = [], Ipv6Ranges = [], Groups = [], PrefixListIds = [] } = permission;
  const common = { ...readPorts(permission), isEgress: direction.isEgress };
  const toRule = (peer: string, { Description }: { Description?: string }): NewRule => ({
    ...common,
    peer,
    description: Description || undefined,
  });
  return [
    ...IpRanges.map((one) => toRule(parseCidr(one.CidrIp, 'cidrIp').text, one)),
    ...Ipv6Ranges.map((one) => toRule(readIpv6Block(one.CidrIpv6, 'cidrIpv6'), one)),
    ...Groups.map((one) => toRule(requirePeerGroup(one, direction), one)),
    ...PrefixListIds.map((one) =>
      toRule(requirePrefixList(direction.network, one.PrefixListId), one),
    ),
  ];
}

/** There is no VPC peering, so a rule can refer only to groups of its own VPC. */
export function requirePeerGroup(
  { GroupId, GroupName = '', UserId, VpcId }: ParamsOf<typeof PEER_GROUP>,
  { network, group: { vpcId } }: Direction,
): string {
  const peer =
    GroupId === undefined
      ? findGroupByName(network, vpcId, GroupName)
      : network.require('security-group', GroupId);
  const isOwn = (UserId || network.account) === network.account && (VpcId ?? vpcId) === vpcId;
  if (isOwn && peer?.vpcId === vpcId) return peer.id;
  const message = `The security group '${GroupId ?? GroupName}' does not exist in VPC '${vpcId}'`;
  throw new KeyspanError('InvalidGroup.NotFound', message);
}
