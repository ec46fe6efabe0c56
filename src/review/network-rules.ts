// The rules about a cluster's network, and about the key store that depends on it.
import { Unchecked } from './evidence.js';
import type { Item } from './outputs.js';
import {
  guide,
  unlessHsms,
  unlessRunning,
  type Case,
  type Issue,
  type ReviewRule,
} from './rule.js';
import { hasStrategy, isLocked } from './user-rules.js';

type Permission = Item<'groups'>['IpPermissions'][number];

const PORTS = [2_223, 2_224, 2_225];
/** Each list covers all addresses. */
const EVERYONE = [['0.0.0.0/0'], ['::/0'], ['0.0.0.0/1', '128.0.0.0/1'], ['::/1', '8000::/1']];

const coverPort = (permissions: readonly Permission[], port: number): Permission[] =>
  permissions.filter(
    ({ IpProtocol: protocol, FromPort = 0, ToPort = 65_535 }) =>
      protocol === '-1' || (/^(?:tcp|6)$/.test(protocol) && FromPort <= port && port <= ToPort),
  );

const findGroup = ({ evidence, cluster }: Case): Item<'groups'> | undefined =>
  evidence.listKnown('groups').find(({ GroupId }) => GroupId === cluster.SecurityGroup);

function needGroup(given: Case): Item<'groups'> {
  const group = findGroup(given);
  if (group) return group;
  throw new Unchecked("it needs describe-security-groups with the cluster's group");
}

const listStores = ({ evidence, cluster }: Case): Item<'keyStores'>[] =>
  evidence.listKnown('keyStores').filter((one) => one.CloudHsmClusterId === cluster.ClusterId);

export const backsKeyStore = (given: Case): boolean => listStores(given).length > 0;

/** Yields pairs of a short name and a sentence. */
function* findObstacles(given: Case): Iterable<readonly [string, string]> {
  const { evidence, cluster } = given;
  for (const { ConnectionState, ConnectionErrorCode = 'no error code' } of listStores(given))
    if (ConnectionState === 'FAILED') yield ['state', `It is FAILED with ${ConnectionErrorCode}.`];
  if (evidence.find('enforcement')?.[0] === 'cluster') yield ['mtls', 'Mutual TLS is enforced.'];
  const users = evidence.find('users');
  const user = users?.find((one) => one.username === 'kmsuser' && one.role === 'crypto-user');
  if (users && !user) yield ['kmsuser', 'There is no crypto-user kmsuser.'];
  if (user && isLocked(user)) yield ['locked', 'kmsuser is locked.'];
  if (hasStrategy(user?.mfa)) yield ['mfa', 'kmsuser has a second factor.'];
  const group = findGroup(given);
  const admitsItself = (permissions: readonly Permission[]): boolean =>
    PORTS.every((port) =>
      coverPort(permissions, port).some(({ UserIdGroupPairs }) =>
        UserIdGroupPairs.some(({ GroupId }) => GroupId === group?.GroupId),
      ),
    );
  if (group && ![group.IpPermissions, group.IpPermissionsEgress].every(admitsItself))
    yield ['group', "The cluster's security group has lost a rule for its own members."];
  const subnets = evidence.find('subnets')?.map(({ SubnetId }) => SubnetId);
  // without the group, this may be the network of another account or region
  for (const [zone, id] of group && subnets ? Object.entries(cluster.SubnetMapping) : [])
    if (!subnets?.includes(id)) yield [zone, `The subnet ${id} is gone.`];
}

function* judgeKeyStore(given: Case): Iterable<Issue> {
  const { evidence, cluster } = given;
  if (!backsKeyStore(given)) evidence.need('keyStores');
  for (const [about, text] of findObstacles(given)) yield { about, text };
  for (const name of ['users', 'subnets'] as const) evidence.need(name);
  if (cluster.HsmType !== 'hsm1.medium') evidence.need('enforcement');
  needGroup(given);
}

export const NETWORK_RULES = {
  'open-group': {
    kind: 'fault',
    title: 'a security group that admits every address',
    harm: 'Anyone who reaches an HSM can lock its users, and erasing it needs no login.',
    remedy: "Allow ports 2223 to 2225 only from your clients' security group.",
    source: guide('configure-sg'),
    exempt: unlessHsms,
    *judge(given) {
      const { GroupId, IpPermissions } = needGroup(given);
      const ranges = PORTS.flatMap((port) => coverPort(IpPermissions, port)).flatMap((one) => [
        ...one.IpRanges.map(({ CidrIp }) => CidrIp),
        ...one.Ipv6Ranges.map(({ CidrIpv6 }) => CidrIpv6),
      ]);
      const open = EVERYONE.find((parts) => parts.every((part) => ranges.includes(part)));
      if (open) yield { text: `${GroupId} opens the HSMs' ports to ${open.join(' and ')}.` };
    },
  },
  'public-subnet': {
    kind: 'advice',
    title: 'a subnet that routes to an internet gateway',
    harm: 'The HSMs are more exposed than they need be, and KMS refuses such a cluster.',
    remedy: 'Give the subnet a route table without the gateway.',
    source: guide('bp-cluster-management'),
    exempt: unlessHsms,
    *judge({ evidence, cluster }) {
      const tables = evidence.need('routeTables');
      const main = tables.find(
        ({ VpcId, Associations }) =>
          VpcId === cluster.VpcId && Associations.some((one) => one.Main),
      );
      const used = Object.entries(cluster.SubnetMapping).map(([zone, id]) => {
        const own = tables.find((one) => one.Associations.some(({ SubnetId }) => SubnetId === id));
        return { zone, id, routes: (own ?? main)?.Routes };
      });
      for (const { zone, id, routes } of used) {
        if (routes?.some((one) => one.GatewayId?.startsWith('igw-') && one.State !== 'blackhole'))
          yield { about: zone, text: `${id} in ${zone} routes to an internet gateway.` };
      }
      if (used.length === 0 || used.some(({ routes }) => !routes))
        throw new Unchecked("it needs describe-route-tables with the cluster's VPC");
    },
  },
  'key-store-unfit': {
    kind: 'fault',
    title: 'a key store that has failed, or could not connect again',
    harm: 'Its KMS keys are unusable, now or after the next disconnection.',
    remedy: 'Repair this, and then disconnect and connect the store.',
    source:
      '[KMS guide](https://docs.aws.amazon.com/kms/latest/developerguide/create-keystore.html)',
    exempt: (given) =>
      backsKeyStore(given)
        ? false
        : unlessRunning(given) || (!!given.evidence.find('keyStores') && 'it backs no key store'),
    judge: judgeKeyStore,
  },
} satisfies Record<string, ReviewRule>;
