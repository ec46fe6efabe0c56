// The rules about a cluster's network.
import { Unchecked } from './evidence.js';
import type { Case } from './case.js';
import {
  listPublicSubnets,
  listRoutedSubnets,
  needGroup,
  reachesHsms,
  UNKNOWN_VPC,
  type Permission,
} from './network.js';
import { closeGroup, makePrivate, restoreOwnRules } from './remedies/network.js';
import { guide, unlessHsms, type Issue, type ReviewRule } from './rule.js';
import { findOwnStore } from './stores.js';

/** Each list covers all addresses. */
const EVERYONE = [['0.0.0.0/0'], ['::/0'], ['0.0.0.0/1', '128.0.0.0/1'], ['::/1', '8000::/1']];

const listRanges = ({ IpRanges, Ipv6Ranges }: Permission): string[] => [
  ...IpRanges.map(({ CidrIp }) => CidrIp),
  ...Ipv6Ranges.map(({ CidrIpv6 }) => CidrIpv6),
];

/** The part of a rule that admits one range, as EC2 takes it for revoking. */
function narrowRule(
  { IpProtocol, FromPort, ToPort }: Permission,
  range: string,
): Partial<Permission> {
  const ranges = range.includes(':')
    ? { Ipv6Ranges: [{ CidrIpv6: range }] }
    : { IpRanges: [{ CidrIp: range }] };
  return { IpProtocol, FromPort, ToPort, ...ranges };
}

const CLOSED_GROUP = {
  problem: "The cluster's security group admits nobody",
  harm: 'No client can reach an HSM, so nobody can use the keys or manage the users.',
};

function* judgeGroup(given: Case): Iterable<Issue> {
  const { GroupId, IpPermissions } = needGroup(given);
  const rules = IpPermissions.filter(reachesHsms);
  // key-store-unfit reports the same for a cluster with a store of its own
  if (rules.length === 0 && !findOwnStore(given)) {
    const text = `${GroupId} has no inbound rule for the HSMs' ports, not even for its members.`;
    yield { about: 'nobody', text, wording: CLOSED_GROUP, repair: restoreOwnRules };
  }
  const ranges = rules.flatMap(listRanges);
  const open = EVERYONE.filter((parts) => parts.every((part) => ranges.includes(part))).flat();
  if (open.length === 0) return;
  const revoked = rules.flatMap((rule) =>
    listRanges(rule)
      .filter((range) => open.includes(range))
      .map((range) => narrowRule(rule, range)),
  );
  yield {
    text: `${GroupId} opens the HSMs' ports to ${open.join(' and ')}.`,
    repair: (plan) => closeGroup(plan, revoked),
  };
}

export const NETWORK_RULES = {
  'open-group': {
    kind: 'fault',
    title: 'a security group that admits every address, or nobody',
    problem: "The cluster's security group admits every IP address",
    expectation: "The security group opens the HSMs' ports to some hosts, but not to every address",
    harm:
      'Any host that can reach an HSM can lock out HSM users by trying wrong passwords. It can ' +
      'also erase the HSM without logging in.',
    example:
      'the security group opens port 2223 to 0.0.0.0/0. The review also reports the opposite ' +
      "problem: a group that admits nobody to the HSMs' ports.",
    fix: 'Let the security group admit its own members and your clients, and nobody else.',
    source: guide('configure-sg'),
    exempt: unlessHsms,
    judge: judgeGroup,
  },
  'public-subnet': {
    kind: 'advice',
    title: 'a subnet that routes to an internet gateway',
    problem: 'The cluster uses a public subnet',
    expectation: 'No subnet of the cluster routes to an internet gateway',
    harm:
      'The HSMs are more exposed than necessary, and KMS refuses to create a key store on this ' +
      'cluster.',
    fix: 'Move whatever needs the internet out of the subnet, and give it a private route table.',
    source: guide('bp-cluster-management'),
    exempt: unlessHsms,
    *judge(given) {
      const { evidence, cluster } = given;
      for (const { zone, id, table } of listPublicSubnets(given)) {
        yield {
          about: zone,
          text: `${id} in ${zone} routes to an internet gateway.`,
          repair: (plan) => makePrivate(plan, id, table),
        };
      }
      evidence.need('routeTables', () => true);
      const { length } = Object.keys(cluster.SubnetMapping);
      if (length > 0 && listRoutedSubnets(given).length === length) return;
      if (evidence.need('routeTables').length === 0) throw new Unchecked(UNKNOWN_VPC);
      throw new Unchecked("it needs describe-route-tables with the cluster's VPC");
    },
  },
} satisfies Record<string, ReviewRule>;
