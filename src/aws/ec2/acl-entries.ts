import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { missingParameter } from '../codecs/ec2-query.js';
import {
  BOOLEAN,
  integer,
  oneOf,
  required,
  structure,
  type ParamsOf,
} from '../../protocol/aws/shapes.js';
import { requireRoom, type Network } from '../../cluster/vpc/network.js';
import type { AclEntry, Resource } from '../../cluster/vpc/records.js';
import { action, ID, requireOne, TEXT, type Ec2Actions, type Ec2Result } from './action.js';
import { isIpv6Block, PORT, readEitherBlock, readPorts, toProtocolNumber } from './traffic.js';

type Acl = Resource<'network-acl'>;

/** the last rule in each direction, which cannot be changed */
const DENY_ALL = { number: 32_767, action: 'deny', protocol: '-1', block: '0.0.0.0/0' } as const;

const POSITION = {
  NetworkAclId: ID,
  RuleNumber: required(integer({ min: 1, max: DENY_ALL.number - 1 })),
  Egress: required(BOOLEAN),
};
const ENTRY = {
  ...POSITION,
  Protocol: ID,
  RuleAction: required(oneOf('allow', 'deny', 'Allow', 'Deny', 'ALLOW', 'DENY')),
  CidrBlock: TEXT,
  Ipv6CidrBlock: TEXT,
  PortRange: structure({ From: PORT, To: PORT }),
  Icmp: structure({ Type: PORT, Code: PORT }),
};

function readEntry(params: ParamsOf<typeof ENTRY>): AclEntry {
  requireOne(params, ['CidrBlock', 'Ipv6CidrBlock']);
  const protocol = toProtocolNumber(params.Protocol);
  return {
    number: params.RuleNumber,
    isEgress: params.Egress,
    action: params.RuleAction.toLowerCase() === 'allow' ? 'allow' : 'deny',
    protocol,
    block: readEitherBlock(params.CidrBlock, params.Ipv6CidrBlock),
    ...readDetails(protocol, params),
  };
}

/** Like EC2, drops the ports or the ICMP type for protocols that have none. */
function readDetails(
  IpProtocol: string,
  { PortRange, Icmp }: ParamsOf<typeof ENTRY>,
): Pick<AclEntry, 'ports' | 'icmp'> {
  if (IpProtocol === '6' || IpProtocol === '17') {
    if (!PortRange) throw missingParameter('PortRange');
    const range = readPorts({ IpProtocol, FromPort: PortRange.From, ToPort: PortRange.To });
    return { ports: { from: range.fromPort, to: range.toPort } };
  }
  if (IpProtocol !== '1' && IpProtocol !== '58') return {};
  const { fromPort, toPort } = readPorts({ IpProtocol, FromPort: Icmp?.Type, ToPort: Icmp?.Code });
  return { icmp: { type: fromPort, code: toPort } };
}

export function describeEntries({ entries }: Acl): Ec2Result[] {
  const last: AclEntry[] = [true, false].map((isEgress) => ({ ...DENY_ALL, isEgress }));
  return [...entries, ...last]
    .sort((a, b) => Number(b.isEgress) - Number(a.isEgress) || a.number - b.number)
    .map((entry) => ({
      ruleNumber: entry.number,
      egress: entry.isEgress,
      ruleAction: entry.action,
      protocol: entry.protocol,
      [isIpv6Block(entry.block) ? 'ipv6CidrBlock' : 'cidrBlock']: entry.block,
      portRange: entry.ports,
      icmpTypeCode: entry.icmp,
    }));
}

/** Finds the ACL, and its entries other than the one at this position. */
function locate(network: Network, { NetworkAclId, RuleNumber, Egress }: ParamsOf<typeof POSITION>) {
  const acl = network.require('network-acl', NetworkAclId);
  const others = acl.entries.filter((one) => one.number !== RuleNumber || one.isEgress !== Egress);
  return { acl, others, exists: others.length < acl.entries.length };
}

function replaceEntry(
  network: Network,
  params: ParamsOf<typeof POSITION>,
  added: readonly AclEntry[],
): void {
  const { acl, others, exists } = locate(network, params);
  if (!exists) {
    const message = `no entry with number ${params.RuleNumber} in network ACL ${acl.id}`;
    throw new KeyspanError('InvalidNetworkAclEntry.NotFound', message);
  }
  network.put({ ...acl, entries: [...others, ...added] });
}

export const ACL_ENTRY_ACTIONS: Ec2Actions = {
  CreateNetworkAclEntry: action({
    request: ENTRY,
    run: ({ network }, params) => {
      const { acl, others, exists } = locate(network, params);
      if (exists) {
        const message = `The network acl entry identified by ${params.RuleNumber} already exists.`;
        throw new KeyspanError('NetworkAclEntryAlreadyExists', message);
      }
      const alike = others.filter(({ isEgress }) => isEgress === params.Egress);
      const quota = { code: 'NetworkAclEntryLimitExceeded', what: 'network ACL entries' } as const;
      requireRoom(alike, LIMITS.vpc_rules_per_acl_max, quota);
      network.put({ ...acl, entries: [...others, readEntry(params)] });
    },
  }),
  ReplaceNetworkAclEntry: action({
    request: ENTRY,
    run: ({ network }, params) => replaceEntry(network, params, [readEntry(params)]),
  }),
  DeleteNetworkAclEntry: action({
    request: POSITION,
    run: ({ network }, params) => replaceEntry(network, params, []),
  }),
};
