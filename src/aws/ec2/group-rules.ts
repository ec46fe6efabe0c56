import { KeyspanError } from '../../core/errors.js';
import { missingParameter } from '../codecs/ec2-query.js';
import { list, required, structure, type ParamsOf } from '../../protocol/aws/shapes.js';
import type { Network } from '../../cluster/vpc/network.js';
import type { GroupRule, SecurityGroup } from '../../cluster/vpc/records.js';
import { addRule, findRule, type Traffic } from '../../cluster/vpc/security-groups.js';
import {
  action,
  describeTags,
  formatArn,
  ID,
  requireOne,
  TEXT,
  type Ec2Action,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { describeAction } from './describe.js';
import { requirePrefixList } from './endpoints/prefix-lists.js';
import { PERMISSIONS, readRules, requirePeerGroup, type Direction } from './permissions.js';
import { DESCRIPTION, findGroupId, GROUP, requireGroup, splitPeer } from './security-groups.js';
import { PORT, readEitherBlock, readPorts } from './traffic.js';

function describeRule(rule: GroupRule, network: Network): Ec2Result {
  const { ipv4, ipv6, group, prefixList } = splitPeer(rule);
  return {
    securityGroupRuleId: rule.id,
    securityGroupRuleArn: formatArn(network, rule.id),
    groupId: rule.groupId,
    groupOwnerId: network.account,
    isEgress: rule.isEgress,
    ipProtocol: rule.protocol,
    fromPort: rule.fromPort,
    toPort: rule.toPort,
    cidrIpv4: ipv4,
    cidrIpv6: ipv6,
    prefixListId: prefixList,
    referencedGroupInfo: group && { groupId: group, userId: network.account },
    description: rule.description,
    tagSet: describeTags(rule),
  };
}

function requireMatch({ network, group }: Direction, traffic: Traffic): GroupRule {
  const rule = findRule(network, group, traffic);
  if (rule) return rule;
  const message = 'The specified rule does not exist in this security group.';
  throw new KeyspanError('InvalidPermission.NotFound', message);
}

/** @param isEgress the direction that the rule must have, if any */
function requireRule(
  network: Network,
  group: SecurityGroup,
  id: string,
  isEgress?: boolean,
): GroupRule {
  const rule = network.require('security-group-rule', id);
  if (rule.groupId === group.id && rule.isEgress === (isEgress ?? rule.isEgress)) return rule;
  const message = `The security group rule ID '${id}' does not exist in this security group`;
  throw new KeyspanError('InvalidSecurityGroupRuleId.NotFound', message);
}

function requireSome<T>(rules: readonly T[]): readonly T[] {
  if (rules.length === 0) throw missingParameter('IpPermissions with a source or a destination');
  return rules;
}

const authorize = (isEgress: boolean): Ec2Action =>
  action({
    request: { ...GROUP, ...PERMISSIONS },
    access: { creates: 'security-group-rule', subjects: findGroupId },
    run: ({ network, tags }, params) => {
      const group = requireGroup(network, params);
      const wanted = requireSome(readRules(params, { network, group, isEgress }));
      const rules = wanted.map((rule) => network.put({ ...addRule(network, group, rule), tags }));
      return {
        return: true,
        securityGroupRuleSet: rules.map((one) => describeRule(one, network)),
      };
    },
  });

const revoke = (isEgress: boolean): Ec2Action =>
  action({
    request: { ...GROUP, ...PERMISSIONS, SecurityGroupRuleId: list(TEXT) },
    access: { subjects: findGroupId },
    run: ({ network }, { SecurityGroupRuleId: ids = [], ...params }) => {
      const direction = { network, group: requireGroup(network, params), isEgress };
      const rules = requireSome([
        ...ids.map((id) => requireRule(network, direction.group, id, isEgress)),
        ...readRules(params, direction).map((traffic) => requireMatch(direction, traffic)),
      ]);
      for (const rule of rules) network.delete(rule);
      const revoked = rules.map((rule) => describeRule(rule, network));
      return { return: true, revokedSecurityGroupRuleSet: revoked };
    },
  });

const updateDescriptions = (isEgress: boolean): Ec2Action =>
  action({
    request: {
      ...GROUP,
      IpPermissions: PERMISSIONS.IpPermissions,
      SecurityGroupRuleDescription: list(
        structure({ SecurityGroupRuleId: ID, Description: DESCRIPTION }),
      ),
    },
    access: { subjects: findGroupId },
    run: ({ network }, params) => {
      const direction = { network, group: requireGroup(network, params), isEgress };
      requireOne(params, ['IpPermissions', 'SecurityGroupRuleDescription']);
      for (const wanted of readRules(params, direction)) {
        network.put({ ...requireMatch(direction, wanted), description: wanted.description });
      }
      for (const { SecurityGroupRuleId: id, Description } of params.SecurityGroupRuleDescription ??
        []) {
        const rule = requireRule(network, direction.group, id, isEgress);
        network.put({ ...rule, description: Description || undefined });
      }
    },
  });

const RULE = {
  IpProtocol: ID,
  FromPort: PORT,
  ToPort: PORT,
  CidrIpv4: TEXT,
  CidrIpv6: TEXT,
  ReferencedGroupId: TEXT,
  PrefixListId: TEXT,
  Description: DESCRIPTION,
};

function readPeer(given: ParamsOf<typeof RULE>, direction: Direction): string {
  const { CidrIpv4, CidrIpv6, ReferencedGroupId: GroupId, PrefixListId } = given;
  requireOne(given, ['CidrIpv4', 'CidrIpv6', 'ReferencedGroupId', 'PrefixListId']);
  if (PrefixListId !== undefined) return requirePrefixList(direction.network, PrefixListId);
  if (GroupId !== undefined) return requirePeerGroup({ GroupId }, direction);
  return readEitherBlock(CidrIpv4, CidrIpv6);
}

function replaceRule(direction: Direction, old: GroupRule, given: ParamsOf<typeof RULE>): void {
  const { network, group, isEgress } = direction;
  const peer = readPeer(given, direction);
  const description = given.Description || undefined;
  network.delete(old);
  addRule(network, group, { ...readPorts(given), isEgress, peer, description }, old);
}

const CHANGE = structure({ SecurityGroupRuleId: ID, SecurityGroupRule: required(structure(RULE)) });

export const RULE_ACTIONS: Ec2Actions = {
  AuthorizeSecurityGroupIngress: authorize(false),
  AuthorizeSecurityGroupEgress: authorize(true),
  RevokeSecurityGroupIngress: revoke(false),
  RevokeSecurityGroupEgress: revoke(true),
  UpdateSecurityGroupRuleDescriptionsIngress: updateDescriptions(false),
  UpdateSecurityGroupRuleDescriptionsEgress: updateDescriptions(true),
  ModifySecurityGroupRules: action({
    request: { GroupId: ID, SecurityGroupRule: required(list(CHANGE)) },
    run: ({ network }, { GroupId, SecurityGroupRule: changes }) => {
      const group = network.require('security-group', GroupId);
      for (const { SecurityGroupRuleId: id, SecurityGroupRule: given } of changes) {
        const old = requireRule(network, group, id);
        replaceRule({ network, group, isEgress: old.isEgress }, old, given);
      }
    },
  }),
  DescribeSecurityGroupRules: describeAction('security-group-rule', {
    ids: 'SecurityGroupRuleId',
    element: 'securityGroupRuleSet',
    describe: describeRule,
    filters: 'group-id security-group-rule-id',
  }),
};
