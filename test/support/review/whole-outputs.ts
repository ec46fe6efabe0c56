// Every output about a sound cluster with a connected key store, as a base for changes.
import { alarm, withAlarms } from './alarms.js';
import { admin, BACKUP, cli, CLUSTER, ID, NOW } from './saved-outputs.js';
import { CA, OpensslAuthorities } from '../cryptography/openssl-authorities.js';

export const DAY = 86_400;
export const STORE = 'cks-1234567890abcdef0';

function createCertificate(): string {
  using authorities = new OpensslAuthorities();
  return authorities.certify('owner', { extensions: CA, days: 36_500 });
}
const CERTIFICATE = createCertificate();

const ZONES = ['a', 'b', 'c'];
const formatArn = (region: string, id: string) => `arn:aws:cloudhsm:${region}:1:backup/${id}`;

const ownRule = () => ({
  IpProtocol: 'tcp',
  FromPort: 2223,
  ToPort: 2225,
  UserIdGroupPairs: [{ GroupId: 'sg-1' }],
});

export const cryptoUser = (username: string) =>
  admin(username, { role: 'crypto-user', quorum: [] });

const key = (reference: string, kind: string) => ({
  'key-reference': reference,
  'key-info': {
    'key-owners': [{ username: 'app' }],
    'key-quorum-values': { 'use-key-quorum-value': 0 },
  },
  attributes: {
    label: kind,
    class: kind,
    extractable: false,
    'wrap-with-trusted': false,
    trusted: false,
    wrap: false,
    decrypt: false,
  },
});

const describeCluster = () => ({
  ...structuredClone(CLUSTER),
  HsmType: 'hsm2m.medium',
  Mode: 'NON_FIPS',
  VpcId: 'vpc-1',
  SecurityGroup: 'sg-1',
  CreateTimestamp: NOW / 1_000 - 500 * DAY,
  BackupRetentionPolicy: { Type: 'DAYS', Value: '379' },
  Certificates: { ClusterCertificate: CERTIFICATE },
  SubnetMapping: Object.fromEntries(ZONES.map((zone) => [`r-1${zone}`, `subnet-${zone}`])),
});

export const createWholeOutputs = () => ({
  clusters: { Clusters: [describeCluster()] },
  backups: { Backups: [{ ...BACKUP, BackupArn: formatArn('r-1', 'b') }] },
  copies: {
    Backups: [
      { ...BACKUP, BackupId: 'copy', SourceCluster: ID, BackupArn: formatArn('r-2', 'copy') },
    ],
  },
  groups: {
    SecurityGroups: [
      { GroupId: 'sg-1', IpPermissions: [ownRule()], IpPermissionsEgress: [ownRule()] },
    ],
  },
  subnets: {
    Subnets: ZONES.map((zone) => ({ SubnetId: `subnet-${zone}`, AvailableIpAddressCount: 200 })),
  },
  tables: {
    RouteTables: [
      { VpcId: 'vpc-1', Associations: [{ Main: true }], Routes: [{ GatewayId: 'local' }] },
    ],
  },
  stores: {
    CustomKeyStores: [
      {
        CustomKeyStoreId: STORE,
        CloudHsmClusterId: ID,
        ConnectionState: 'CONNECTED',
        CreationDate: NOW / 1_000 - 300 * DAY,
      },
    ],
  },
  ...withAlarms(alarm()),
  users: cli({
    users: [
      admin('admin'),
      admin('carol'),
      admin('dave'),
      cryptoUser('app'),
      cryptoUser('kmsuser'),
    ],
  }),
  values: cli({ user: 2, quorum: 2, cluster: 2 }),
  anchors: cli({ trust_anchors: [] }),
  enforcement: cli({ 'mtls-enforcement-level': 'none' }),
  keys: cli({
    total_key_count: 2,
    matched_keys: [key('0x01', 'secret-key'), key('0x02', 'private-key')],
  }),
});

/** Sets a value by its path, such as `users.data.users.0.locked`. */
export function setAt(outputs: object, path: string, value: unknown): void {
  const names = path.split('.');
  const parent = names.slice(0, -1).reduce((inner, name) => inner[name], outputs);
  parent[names.at(-1)] = structuredClone(value);
}

/** @param changes values by their paths */
export function changeOutputs(changes: Record<string, unknown>): object {
  const outputs = createWholeOutputs();
  for (const [path, value] of Object.entries(changes)) setAt(outputs, path, value);
  return outputs;
}
