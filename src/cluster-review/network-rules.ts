// The rules about a cluster's network, and about the key store that depends on it.
import { sh } from '../core/text/shell-words.js';
import { isOtherUser, Unchecked } from './evidence.js';
import { REGION_QUERY, type Item } from './outputs.js';
import { countByZone, DAY_MS, hasStrategy, isLocked, listOwn, type Case } from './case.js';
import {
  findGroup,
  listDeletedSubnets,
  listFullSubnets,
  listLostRules,
  listPublicSubnets,
  listRoutedSubnets,
  reachesHsms,
  type Permission,
} from './network.js';
import { repairKeyStore } from './remedies/key-store.js';
import { closeGroup, makePrivate, restoreOwnRules } from './remedies/network.js';
import { guide, unlessHsms, unlessRunning, type Issue, type ReviewRule } from './rule.js';
import { backsKeyStore, findStore, findStoreOfOrigin, judgeOrigin } from './stores.js';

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

const CLOSED_GROUP = {
  problem: "The cluster's security group admits nobody",
  harm: 'No client can reach an HSM, so nobody can use the keys or manage the users.',
};

function* judgeGroup(given: Case): Iterable<Issue> {
  const { GroupId, IpPermissions } = needGroup(given);
  const rules = IpPermissions.filter(reachesHsms);
  // key-store-unfit reports the same for a cluster with a store of its own
  if (rules.length === 0 && findStore(given)?.CloudHsmClusterId !== given.cluster.ClusterId) {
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

type Store = Item<'keyStores'>;

/** A short name, and a message. */
type Obstacle = readonly [string, string];

function* judgeConnection(given: Case, store: Store): Iterable<Obstacle> {
  const { CloudHsmClusterId, ConnectionState, ConnectionErrorCode = 'no error code' } = store;
  if (CloudHsmClusterId !== given.cluster.ClusterId) {
    yield [
      'cluster',
      `The key store ${store.CustomKeyStoreId} uses ${CloudHsmClusterId}, which ` +
        `${judgeOrigin(given, store)}. This cluster was restored from a backup of it.`,
    ];
  } else if (ConnectionState === 'FAILED') {
    yield ['state', `The key store is FAILED with ${ConnectionErrorCode}.`];
  } else if (ConnectionState === 'CONNECTED' && countByZone(given.cluster).size === 0) {
    yield ['hsms', 'The key store is CONNECTED, but the cluster has no active HSM.'];
  }
}

function* findObstacles(given: Case): Iterable<Obstacle> {
  const { evidence } = given;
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
  const store = findStore(given);
  const doubtful = store ? undefined : findDoubtfulStore(given);
  if (doubtful) {
    const list = sh`aws cloudhsmv2 describe-clusters --query ${REGION_QUERY}`;
    throw new Unchecked(
      `this cluster was restored from ${doubtful.CloudHsmClusterId}, which backs ` +
        `${doubtful.CustomKeyStoreId} and may be gone. It needs the output of: ${list}`,
    );
  }
  if (!store) return void evidence.need('keyStores');
  // a cluster that may be only a copy need not be fit for the store
  const isOwn = store.CloudHsmClusterId === cluster.ClusterId;
  const obstacles = [...judgeConnection(given, store), ...(isOwn ? findObstacles(given) : [])];
  for (const [about, text] of obstacles) yield { about, text, repair: repairKeyStore };
  if (!isOwn) return;
  const { ConnectionState: state } = store;
  if (state !== 'CONNECTED' && state !== 'FAILED') {
    throw new Unchecked(
      `the key store is ${state}, and only a connection shows whether its password is right`,
    );
  }
  evidence.need('users', isOtherUser('kmsuser'));
  evidence.need('subnets');
  if (cluster.HsmType !== 'hsm1.medium') evidence.need('enforcement');
  needGroup(given);
}

/** The store of this cluster's origin, if no evidence shows whether the origin still serves it. */
function findDoubtfulStore(given: Case): Store | undefined {
  const store = findStoreOfOrigin(given);
  return store && judgeOrigin(given, store) === undefined ? store : undefined;
}

/** Older folders lack the region's clusters, and a copy of a running cluster passes with those. */
function describeActiveOrigin({ evidence, atMs }: Case, store: Store): string | false {
  const [latest] = listOwn(evidence.listKnown('backups'), store.CloudHsmClusterId);
  if (!latest || atMs - latest.CreateTimestamp > 2 * DAY_MS) return false;
  return (
    `${store.CustomKeyStoreId} is on ${store.CloudHsmClusterId}, which has a recent backup. ` +
    'The evidence does not show whether that cluster was deleted since'
  );
}

function unlessStore(given: Case): string | false {
  if (backsKeyStore(given)) return false;
  const doubtful = findDoubtfulStore(given);
  if (doubtful) return describeActiveOrigin(given, doubtful);
  return (
    unlessRunning(given) || (!!given.evidence.find('keyStores') && 'the cluster backs no key store')
  );
}

export const NETWORK_RULES = {
  'open-group': {
    kind: 'fault',
    title: 'a security group that admits every address, or nobody',
    problem: "The cluster's security group admits every IP address",
    expectation: "The security group opens the HSMs' ports to some hosts, but not to every address",
    harm:
      'Any host that can reach an HSM can lock its users with wrong passwords, or erase the HSM ' +
      'without logging in.',
    example:
      'a rule admits 0.0.0.0/0 to port 2223. This rule also reports the opposite: a group that ' +
      "admits nobody to the HSMs' ports.",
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
      'attempt to connect will fail. A restored cluster also answers for the key store of its ' +
      'original, if the original is gone or has no HSMs.',
    remedy:
      'Repair the cause. Disconnect the key store only if it has failed, or before you change ' +
      'kmsuser or move the store.',
    source:
      '[KMS guide](https://docs.aws.amazon.com/kms/latest/developerguide/create-keystore.html)',
    exempt: unlessStore,
    judge: judgeKeyStore,
  },
} satisfies Record<string, ReviewRule>;
