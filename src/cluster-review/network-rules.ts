// The rules about a cluster's network, and about the key store that depends on it.
import { isOtherUser, Unchecked } from './evidence.js';
import type { Item } from './outputs.js';
import {
  backsKeyStore,
  countByZone,
  hasStrategy,
  isLocked,
  listStores,
  type Case,
} from './case.js';
import {
  findGroup,
  listDeletedSubnets,
  listFullSubnets,
  listLostRules,
  reachesHsms,
  type Permission,
} from './network.js';
import { repairKeyStore } from './remedies/key-store.js';
import { closeGroup, makePrivate } from './remedies/network.js';
import { guide, unlessHsms, unlessRunning, type Issue, type ReviewRule } from './rule.js';

/** Each list covers all addresses. */
const EVERYONE = [['0.0.0.0/0'], ['::/0'], ['0.0.0.0/1', '128.0.0.0/1'], ['::/1', '8000::/1']];

/** For an empty list of security groups or route tables, because every VPC has both. */
const UNKNOWN_VPC =
  "EC2 lists nothing for the cluster's VPC. On AWS, check the account and the region. " +
  'In Keyspan, create a cluster in subnets from `aws ec2 create-subnet`';

function needGroup(given: Case): Item<'groups'> {
  const group = findGroup(given);
  if (group) return group;
  if (given.evidence.find('groups')?.length === 0) throw new Unchecked(UNKNOWN_VPC);
  throw new Unchecked("it needs describe-security-groups with the cluster's group");
}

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

function* judgeGroup(given: Case): Iterable<Issue> {
  const { GroupId, IpPermissions } = needGroup(given);
  const rules = IpPermissions.filter(reachesHsms);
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

/** Yields pairs of a short name and a sentence. */
function* findObstacles(given: Case): Iterable<readonly [string, string]> {
  const { evidence, cluster } = given;
  for (const { ConnectionState, ConnectionErrorCode = 'no error code' } of listStores(given))
    if (ConnectionState === 'FAILED')
      yield ['state', `The key store is FAILED with ${ConnectionErrorCode}.`];
  const isConnected = listStores(given).some((store) => store.ConnectionState === 'CONNECTED');
  if (isConnected && countByZone(cluster).size === 0)
    yield ['hsms', 'The key store is CONNECTED, but the cluster has no active HSM.'];
  if (evidence.find('enforcement')?.[0] === 'cluster')
    yield ['mtls', 'The cluster enforces mutual TLS, which KMS does not support.'];
  const users = evidence.find('users', isOtherUser('kmsuser'));
  const user = users?.find((one) => one.username === 'kmsuser' && one.role === 'crypto-user');
  if (users && !user)
    yield ['kmsuser', 'The crypto-user kmsuser is missing. KMS logs in as this user.'];
  if (user && isLocked(user))
    yield ['locked', 'The user kmsuser is locked. KMS logs in as this user.'];
  if (hasStrategy(user?.mfa))
    yield ['mfa', 'The user kmsuser needs a second factor, which KMS cannot give.'];
  if (listLostRules(given).length > 0)
    yield ['group', "The cluster's security group has lost a rule for its own members."];
  for (const [zone, id] of listDeletedSubnets(given)) yield [zone, `The subnet ${id} is gone.`];
  for (const [zone, id] of listFullSubnets(given))
    yield [`${zone} is full`, `The subnet ${id} has no free address.`];
}

function* judgeKeyStore(given: Case): Iterable<Issue> {
  const { evidence, cluster } = given;
  if (!backsKeyStore(given)) evidence.need('keyStores');
  for (const [about, text] of findObstacles(given)) yield { about, text, repair: repairKeyStore };
  for (const { ConnectionState: state } of listStores(given)) {
    if (state === 'CONNECTED' || state === 'FAILED') continue;
    throw new Unchecked(
      `the key store is ${state}, and only a connection shows whether its password is right`,
    );
  }
  evidence.need('users', isOtherUser('kmsuser'));
  evidence.need('subnets');
  if (cluster.HsmType !== 'hsm1.medium') evidence.need('enforcement');
  needGroup(given);
}

export const NETWORK_RULES = {
  'open-group': {
    kind: 'fault',
    title: 'a security group that admits every address',
    problem: "The cluster's security group admits every IP address",
    expectation: "The security group does not open the HSMs' ports to every address",
    harm:
      'Any host that can reach an HSM can lock its users with wrong passwords, or erase the HSM ' +
      'without logging in.',
    remedy:
      "Admit your clients, and revoke the open range. Keep the group's rule for its own members.",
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
      'The HSMs are more exposed than necessary, and KMS refuses such a cluster for a key ' +
      'store.',
    remedy:
      "Move the hosts that need the internet to another subnet. Then give the cluster's subnet " +
      'a route table without the gateway.',
    source: guide('bp-cluster-management'),
    exempt: unlessHsms,
    *judge({ evidence, cluster }) {
      const tables = evidence.need('routeTables', () => true);
      if (tables.length === 0 && evidence.find('routeTables')) throw new Unchecked(UNKNOWN_VPC);
      // an unread table may be the subnet's own
      const findMain = (): Item<'routeTables'> | undefined =>
        evidence
          .find('routeTables')
          ?.find(
            ({ VpcId, Associations }) =>
              VpcId === cluster.VpcId && Associations.some((one) => one.Main),
          );
      const used = Object.entries(cluster.SubnetMapping).map(([zone, id]) => {
        const own = tables.find((one) => one.Associations.some(({ SubnetId }) => SubnetId === id));
        return { zone, id, table: own ?? findMain() };
      });
      for (const { zone, id, table } of used) {
        if (
          table?.Routes.some(
            (one) => one.GatewayId?.startsWith('igw-') && one.State !== 'blackhole',
          )
        )
          yield {
            about: zone,
            text: `${id} in ${zone} routes to an internet gateway.`,
            repair: (plan) => makePrivate(plan, id, table),
          };
      }
      if (used.length === 0 || used.some(({ table }) => !table))
        throw new Unchecked("it needs describe-route-tables with the cluster's VPC");
    },
  },
  'key-store-unfit': {
    kind: 'fault',
    title: 'a key store that has failed, or could not connect again',
    problem: "The cluster's KMS key store does not work, or cannot connect again",
    expectation: 'The KMS key store has the user, the subnets and the settings that it needs',
    harm:
      'The KMS keys in this key store are unusable, either now or after its next ' +
      'disconnection.',
    example:
      'the key store is CONNECTED, but a subnet of the cluster has been deleted. The next ' +
      'attempt to connect will fail.',
    remedy:
      'Repair the cause. Disconnect the key store only if it has failed, or before you change ' +
      'kmsuser.',
    source:
      '[KMS guide](https://docs.aws.amazon.com/kms/latest/developerguide/create-keystore.html)',
    exempt: (given) =>
      backsKeyStore(given)
        ? false
        : unlessRunning(given) ||
          (!!given.evidence.find('keyStores') && 'the cluster backs no key store'),
    judge: judgeKeyStore,
  },
} satisfies Record<string, ReviewRule>;
