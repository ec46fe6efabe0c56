import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { newId } from './kinds.js';
import { requireRoom, type Network } from './network.js';
import type { GroupRule, Resource, SecurityGroup } from './records.js';

/** What a rule allows. No two rules of a group may agree in all of this. */
export type Traffic = Pick<GroupRule, 'isEgress' | 'protocol' | 'fromPort' | 'toPort' | 'peer'>;
export type NewRule = Traffic & Pick<GroupRule, 'description'>;

export const ALL_TRAFFIC = { protocol: '-1', fromPort: -1, toPort: -1 } as const;
/** the rule that a new group starts with */
export const ALL_OUTBOUND: Traffic = { ...ALL_TRAFFIC, isEgress: true, peer: '0.0.0.0/0' };

/**
 * Creates a group without rules.
 * @throws KeyspanError InvalidGroup.Duplicate, SecurityGroupLimitExceeded
 */
export function createGroup(
  network: Network,
  group: Pick<SecurityGroup, 'vpcId' | 'name' | 'description' | 'cluster'>,
): SecurityGroup {
  const quota = { code: 'SecurityGroupLimitExceeded', what: 'security groups' } as const;
  requireRoom(network.list('security-group'), LIMITS.vpc_groups_per_region_max, quota);
  const { vpcId, name } = group;
  if (findGroupByName(network, vpcId, name)) {
    const message = `The security group '${name}' already exists for VPC '${vpcId}'`;
    throw new KeyspanError('InvalidGroup.Duplicate', message);
  }
  return network.put({ id: newId('sg'), tags: [], ...group });
}

export const findGroupByName = (
  network: Network,
  vpcId: string,
  wanted: string,
): SecurityGroup | undefined =>
  network
    .where('security-group', 'vpcId', vpcId)
    .find(({ name }) => name.toLowerCase() === wanted.toLowerCase());

export const listRules = (network: Network, { id }: SecurityGroup): readonly GroupRule[] =>
  network.where('security-group-rule', 'groupId', id);

export const findRule = (
  network: Network,
  group: SecurityGroup,
  traffic: Traffic,
): GroupRule | undefined =>
  listRules(network, group).find((rule) => formatTraffic(rule) === formatTraffic(traffic));

/**
 * @param identity for a rule that replaces a deleted one
 * @throws KeyspanError InvalidPermission.Duplicate, RulesPerSecurityGroupLimitExceeded
 */
export function addRule(
  network: Network,
  group: SecurityGroup,
  rule: NewRule,
  { id, tags }: Pick<GroupRule, 'id' | 'tags'> = { id: newId('sgr'), tags: [] },
): GroupRule {
  if (findRule(network, group, rule)) {
    const message = `the specified rule "${formatTraffic(rule)}" already exists`;
    throw new KeyspanError('InvalidPermission.Duplicate', message);
  }
  const others = listRules(network, group).filter(({ isEgress }) => isEgress === rule.isEgress);
  const quota = { code: 'RulesPerSecurityGroupLimitExceeded', what: 'rules per group' } as const;
  requireRoom(others, LIMITS.vpc_rules_per_group_max, quota);
  return network.put({ id, tags, vpcId: group.vpcId, groupId: group.id, ...rule });
}

const formatTraffic = ({ isEgress, peer, protocol, fromPort, toPort }: Traffic): string =>
  `${isEgress ? 'to' : 'from'} peer: ${peer}, ${protocol === '-1' ? 'ALL' : protocol}, ` +
  `from port: ${fromPort}, to port: ${toPort}`;

/** The interfaces in a group, and the other groups whose rules refer to it. */
export function listGroupUsers(
  network: Network,
  { id, vpcId }: SecurityGroup,
): Pick<Resource, 'id'>[] {
  const interfaces = network.where('network-interface', 'vpcId', vpcId);
  const endpoints = network.where('vpc-endpoint', 'vpcId', vpcId);
  const rules = network.where('security-group-rule', 'peer', id);
  return [
    ...[...endpoints, ...interfaces].filter(({ groupIds }) => groupIds.includes(id)),
    ...rules.flatMap(({ groupId }) => (groupId === id ? [] : { id: groupId })),
  ];
}

export function deleteGroup(network: Network, group: SecurityGroup): void {
  for (const rule of listRules(network, group)) network.delete(rule);
  network.delete(group);
}
