import { KeyspanError } from '../../core/errors.js';
import { invalidValue } from '../codecs/ec2-query.js';
import { pattern, required, string } from '../../protocol/aws/shapes.js';
import { findKind } from '../../cluster/vpc/kinds.js';
import { requireUnused, type Network } from '../../cluster/vpc/network.js';
import type { GroupRule, SecurityGroup, Vpc } from '../../cluster/vpc/records.js';
import {
  addRule,
  ALL_OUTBOUND,
  createGroup,
  deleteGroup,
  findGroupByName,
  listGroupUsers,
  listRules,
} from '../../cluster/vpc/security-groups.js';
import {
  action,
  describeTags,
  formatArn,
  requireOne,
  TEXT,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { describeAction } from './describe.js';
import { isIpv6Block } from './traffic.js';
import { findDefaultVpc } from './vpcs.js';

const CHARACTERS = pattern(
  '[\\w .:/()#,@\\[\\]+=&;{}!$*-]*',
  'Only letters, digits, spaces and ._-:/()#,@[]+=&;{}!$* are allowed.',
);
export const DESCRIPTION = string({ max: 255, pattern: CHARACTERS });
const NAME = required({ ...DESCRIPTION, min: 1 });

/** The parameters that name a group. A name works only in the default VPC. */
export const GROUP = { GroupId: TEXT, GroupName: TEXT };
interface GroupReference {
  readonly GroupId?: string | undefined;
  readonly GroupName?: string | undefined;
}

function requireDefaultVpc(network: Network): Vpc {
  const vpc = findDefaultVpc(network);
  if (vpc) return vpc;
  throw new KeyspanError('VPCIdNotSpecified', 'No default VPC for this user');
}

function requireGroupNamed(network: Network, name: string): SecurityGroup {
  const { id } = requireDefaultVpc(network);
  const group = findGroupByName(network, id, name);
  if (group) return group;
  const message = `The security group '${name}' does not exist in default VPC '${id}'`;
  throw new KeyspanError('InvalidGroup.NotFound', message);
}

export const requireGroup = (network: Network, reference: GroupReference): SecurityGroup =>
  reference.GroupId === undefined
    ? requireGroupNamed(network, requireOne(reference, ['GroupId', 'GroupName']))
    : network.require('security-group', reference.GroupId);

/** The `subjects` of an action on one group. */
export function findGroupId(reference: GroupReference, network: Network): (string | undefined)[] {
  const { GroupId, GroupName = '' } = reference;
  return [GroupId ?? findGroupByName(network, findDefaultVpc(network)?.id ?? '', GroupName)?.id];
}

/** A rule's peer, under the one name that fits it. */
export function splitPeer({
  peer,
}: GroupRule): Partial<Record<'ipv4' | 'ipv6' | 'group' | 'prefixList', string>> {
  if (peer.startsWith('pl-')) return { prefixList: peer };
  if (findKind(peer)) return { group: peer };
  return isIpv6Block(peer) ? { ipv6: peer } : { ipv4: peer };
}

/** Describes rules as EC2's permissions, which combine all peers with the same ports. */
function describePermissions(rules: readonly GroupRule[], userId: string): Ec2Result[] {
  const formatPorts = (rule: GroupRule): string =>
    `${rule.protocol} ${rule.fromPort} ${rule.toPort}`;
  const samples = new Map(rules.map((rule) => [formatPorts(rule), rule]));
  return Array.from(samples, ([ports, { protocol, fromPort, toPort }]) => {
    const peers = rules
      .filter((rule) => formatPorts(rule) === ports)
      .map((rule) => ({ ...splitPeer(rule), description: rule.description }));
    return {
      ipProtocol: protocol,
      // protocols that are shown as numbers have no ports
      ...(Number.isNaN(Number(protocol)) && { fromPort, toPort }),
      groups: peers.flatMap(({ group, description }) =>
        group ? { userId, groupId: group, description } : [],
      ),
      ipRanges: peers.flatMap(({ ipv4, description }) =>
        ipv4 ? { cidrIp: ipv4, description } : [],
      ),
      ipv6Ranges: peers.flatMap(({ ipv6, description }) =>
        ipv6 ? { cidrIpv6: ipv6, description } : [],
      ),
      prefixListIds: peers.flatMap(({ prefixList, description }) =>
        prefixList ? { prefixListId: prefixList, description } : [],
      ),
    };
  });
}

function describeGroup(group: SecurityGroup, network: Network): Ec2Result {
  const describe = (isEgress: boolean): Ec2Result[] =>
    describePermissions(
      listRules(network, group).filter((rule) => rule.isEgress === isEgress),
      network.account,
    );
  return {
    groupId: group.id,
    securityGroupArn: formatArn(network, group.id),
    ownerId: network.account,
    groupName: group.name,
    groupDescription: group.description,
    vpcId: group.vpcId,
    ipPermissions: describe(false),
    ipPermissionsEgress: describe(true),
    tagSet: describeTags(group),
  };
}

const PERMISSION_FILTERS = [
  'cidr=ipRanges.cidrIp from-port=fromPort group-id=groups.groupId group-name=groups.groupName',
  'ipv6-cidr=ipv6Ranges.cidrIpv6 prefix-list-id=prefixListIds protocol=ipProtocol to-port=toPort',
  'user-id=groups.userId',
].join(' ');
const permissionFilters = (name: string, path: string): string =>
  PERMISSION_FILTERS.replaceAll(/(\S+)=/g, `${name}.$1=${path}.`);

export const GROUP_ACTIONS: Ec2Actions = {
  CreateSecurityGroup: action({
    request: { GroupName: NAME, GroupDescription: NAME, VpcId: TEXT },
    access: {
      creates: 'security-group',
      subjects: ({ VpcId }, network) => [VpcId ?? findDefaultVpc(network)?.id],
    },
    run: ({ network, tags }, { GroupName: name, GroupDescription: description, VpcId }) => {
      if (/^(?:sg-|default$)/i.test(name)) {
        throw invalidValue('GroupName', name, "A name cannot be 'default' or begin with 'sg-'.");
      }
      const vpc = VpcId === undefined ? requireDefaultVpc(network) : network.require('vpc', VpcId);
      const created = createGroup(network, { vpcId: vpc.id, name, description });
      const group = network.put({ ...created, tags });
      addRule(network, group, ALL_OUTBOUND);
      const securityGroupArn = formatArn(network, group.id);
      return { groupId: group.id, securityGroupArn, tagSet: describeTags(group) };
    },
  }),
  DeleteSecurityGroup: action({
    request: GROUP,
    access: { subjects: findGroupId },
    run: ({ network }, params) => {
      const group = requireGroup(network, params);
      if (group.name === 'default') {
        const message = `The default group ${group.id} cannot be deleted by a user.`;
        throw new KeyspanError('CannotDelete', message);
      }
      const { cluster: id } = group;
      requireUnused(group, id === undefined ? listGroupUsers(network, group) : [{ id }]);
      deleteGroup(network, group);
      return { return: true, groupId: group.id };
    },
  }),
  DescribeSecurityGroups: describeAction('security-group', {
    ids: 'GroupId',
    names: { GroupName: requireGroupNamed },
    element: 'securityGroupInfo',
    describe: describeGroup,
    filters: `description=groupDescription group-id group-name owner-id vpc-id
      ${permissionFilters('ip-permission', 'ipPermissions')}
      ${permissionFilters('egress.ip-permission', 'ipPermissionsEgress')}`,
  }),
};
