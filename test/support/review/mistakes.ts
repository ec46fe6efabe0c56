// The bad states that a cluster can be brought into, in an order in which they can be combined.
import { REGION } from '../aws/cloudhsm-account.js';
import { AS_ADMIN, AS_ORDERS } from './reviewed-cluster.js';
import type { UsedCluster } from './used-cluster.js';

interface Mistake {
  /** @param made the mistakes so far */
  readonly isPossible?: (cluster: UsedCluster, made: readonly string[]) => boolean;
  readonly make: (cluster: UsedCluster) => Promise<unknown>;
}

const has = (made: readonly string[], pattern: RegExp) => made.some((name) => pattern.test(name));
const hasTwoHsms = ({ hsmCount }: UsedCluster) => hsmCount === 2;
const hasOwnStore = ({ hasStore }: UsedCluster, made) => hasStore && !has(made, /^restored/);
const hasNoQuorum = (_, made) => !has(made, /quorum|approver/);
const formatPorts = ({ group }) => `--group-id ${group} --protocol tcp --port 2223-2225`;

/** After a lockout, nobody can reach the later keys of a user who cannot log in either. */
const leavesKeysInReach = (made: readonly string[]) =>
  !has(made, /^(?:restored|a locked (?:owner|kmsuser)|a failed|a deleted subnet|a missed)/);

async function addCarol({ reviewed }: UsedCluster, approvers: string[], services: string[]) {
  await reviewed.createUser('carol', 'admin');
  for (const name of approvers) await reviewed.register(name);
  const session = await reviewed.logIn('admin');
  for (const service of services) {
    await reviewed.hsms.ask('QuorumSetValue', { session, service, value: 2 });
  }
}

/** A combination has at most one of these, before all others. */
export const RESTORES: Record<string, Mistake> = {
  'restored from an old backup, with the original deleted': {
    async make(cluster) {
      await cluster.reviewed.backUp();
      const original = await cluster.restore(cluster.reviewed.variables.EARLIER_BACKUP);
      await cluster.delete(original);
      await cluster.createKey('own', 'orders');
    },
  },
  'restored, with the original emptied': {
    make: async (cluster) => cluster.deleteHsms(await cluster.restore()),
  },
  'restored twice, with both originals deleted': {
    async make(cluster) {
      await cluster.delete(await cluster.restore());
      await cluster.delete(await cluster.restore());
    },
  },
  // no cluster and no backup has the material of both KMS keys
  'restored, with a KMS key from before the store was moved by hand': {
    isPossible: ({ hasStore }) => hasStore,
    async make(cluster) {
      const original = await cluster.restore();
      await cluster.createKmsKey();
      await cluster.delete(original);
      await cluster.moveStore();
      await cluster.createKmsKey();
    },
  },
  'restored as a rehearsal': { make: (cluster) => cluster.restore() },
};

const OF_STORE: Record<string, Mistake> = {
  'a failed key store': {
    isPossible: hasOwnStore,
    async make({ reviewed }) {
      await reviewed.switchStore('Disconnect');
      await reviewed.changeKmsUserPassword('another-one');
      await reviewed.switchStore('Connect');
    },
  },
  'a deleted subnet': {
    isPossible: (cluster, made) => hasOwnStore(cluster, made) && hasTwoHsms(cluster),
    async make(cluster) {
      const { account, id } = cluster.reviewed;
      await cluster.reviewed.switchStore('Disconnect');
      const [, { HsmId }] = await account.active(id, 2);
      await account.deleteHsm(id, { HsmId });
      await account.active(id, (cluster.hsmCount = 1));
      await cluster.reviewed.shell('aws ec2 delete-subnet --subnet-id "$SUBNET_B"');
    },
  },
};

const OF_NETWORK: Record<string, Mistake> = {
  'an open group': {
    async make({ reviewed }) {
      const clients = { VpcId: reviewed.vpc, GroupName: 'clients', GroupDescription: 'clients' };
      reviewed.variables.CLIENT_GROUP = await reviewed.ec2(
        'CreateSecurityGroup',
        clients,
        'groupId',
      );
      const ports = formatPorts(reviewed);
      await reviewed.shell(`aws ec2 authorize-security-group-ingress ${ports} --cidr 0.0.0.0/0`);
    },
  },
  "a group without its members' rule": {
    make: ({ reviewed }) =>
      reviewed.shell(`aws ec2 revoke-security-group-ingress ${formatPorts(reviewed)} \
        --source-group ${reviewed.group}`),
  },
  'a public subnet': {
    async make({ reviewed }) {
      const { vpc: VpcId, variables } = reviewed;
      const GatewayId = await reviewed.ec2('CreateInternetGateway', {}, 'internetGatewayId');
      await reviewed.ec2('AttachInternetGateway', { VpcId, InternetGatewayId: GatewayId });
      const RouteTableId = await reviewed.ec2('CreateRouteTable', { VpcId }, 'routeTableId');
      await reviewed.ec2('AssociateRouteTable', { RouteTableId, SubnetId: variables.SUBNET_A });
      await reviewed.ec2('CreateRoute', {
        RouteTableId,
        GatewayId,
        DestinationCidrBlock: '0.0.0.0/0',
      });
    },
  },
};

const OF_HSMS: Record<string, Mistake> = {
  'a trusted key that decrypts': {
    async make({ reviewed }) {
      const created = await reviewed.shell(`${AS_ORDERS} key generate-symmetric aes --label kek \
        --key-length-bytes 32 --attributes wrap=true decrypt=true`);
      const key = JSON.parse(created).data.key['key-reference'];
      const session = await reviewed.logIn('admin');
      await reviewed.hsms.ask('KeySetAttribute', { session, key, name: 'trusted', value: true });
    },
  },
  'a missed user': {
    isPossible: hasTwoHsms,
    make: ({ reviewed }) => reviewed.withoutSecondHsm(() => reviewed.createUser('frank')),
  },
  'a missed trust anchor': {
    isPossible: hasTwoHsms,
    async make({ reviewed }) {
      await reviewed.createAuthority('clients');
      await reviewed.withoutSecondHsm(() =>
        reviewed.shell(`${AS_ADMIN} cluster mtls register-trust-anchor --path clients.crt`),
      );
    },
  },
  'a missed quorum value': {
    isPossible: (cluster, made) => hasTwoHsms(cluster) && !has(made, /missed trust/),
    async make(cluster) {
      await addCarol(cluster, ['admin', 'carol'], []);
      await cluster.reviewed.withoutSecondHsm(() =>
        cluster.reviewed.shell(
          `${AS_ADMIN} quorum token-sign set-quorum-value --service user --value 2`,
        ),
      );
    },
  },
  'a quorum that can be bypassed': {
    isPossible: (cluster, made) => hasNoQuorum(cluster, made) && !has(made, /missed trust/),
    make: (cluster) => addCarol(cluster, ['admin', 'carol'], ['user']),
  },
  'too few approvers': {
    isPossible: (cluster, made) => hasNoQuorum(cluster, made) && !has(made, /missed trust/),
    make: (cluster) => addCarol(cluster, ['admin'], ['user', 'quorum']),
  },
  'a locked owner of keys': { make: ({ reviewed }) => reviewed.lock('orders') },
  'a locked kmsuser': { make: ({ reviewed }) => reviewed.lock('kmsuser') },
};

const LAST: Record<string, Mistake> = {
  'lockout by a deleted approver': {
    isPossible: (cluster, made) => hasNoQuorum(cluster, made) && leavesKeysInReach(made),
    async make(cluster) {
      await addCarol(cluster, ['admin', 'carol'], ['user', 'quorum']);
      await cluster.runAsAdmin('user delete --username carol --role admin');
    },
  },
  // from here on, only a client with a certificate can log in
  'mutual TLS with an anchor that expires': {
    isPossible: (_, made) => !has(made, /^a missed (?:trust|quorum)/),
    make: ({ reviewed }) => reviewed.enforceMtls(10),
  },
  'lockout by wrong passwords': {
    isPossible: (cluster, made) => hasNoQuorum(cluster, made) && leavesKeysInReach(made),
    make: ({ reviewed }) =>
      reviewed.shell(`for _ in 1 2 3 4 5 6; do
        CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:wrong-one cloudhsm-cli key list || true
      done`),
  },
  'a degraded HSM': {
    isPossible: (cluster, made) => hasTwoHsms(cluster) && !has(made, /^a missed/),
    async make({ reviewed }) {
      const hsms = await reviewed.account.active(reviewed.id, 2);
      const { HsmId: id } = hsms.find(({ AvailabilityZone }) => AvailabilityZone === `${REGION}b`);
      await reviewed.hsms.ask('HsmStop', { id });
    },
  },
  'a key store without HSMs': {
    isPossible: (cluster, made) =>
      hasOwnStore(cluster, made) && !has(made, /^(?:a missed|a degraded|lockout)/),
    make: (cluster) => cluster.deleteHsms(cluster.reviewed.id),
  },
};

export const MISTAKES = { ...OF_STORE, ...OF_NETWORK, ...OF_HSMS, ...LAST };
