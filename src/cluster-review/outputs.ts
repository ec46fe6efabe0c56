// What the review reads of the output of AWS's tools. All other fields are dropped, so that a
// secret such as PreCoPassword cannot reach a report.
import {
  flag,
  list,
  mapOf,
  number,
  oneOf,
  open,
  optional,
  orElse,
  SchemaError,
  text,
  type Infer,
  type Schema,
} from '../protocol/schema.js';

const word = text({ min: 0, max: 1_024 });
const maybe = optional(word);
const pem = optional(text({ min: 0, max: 65_536 }));
const all = <T>(schema: Schema<T>) => list(schema, { max: 100_000 });
const orNone = <T>(schema: Schema<T>) => orElse(all(schema), []);

/** Seconds or ISO 8601, depending on the AWS CLI. The result is in milliseconds. */
const time: Schema<number> = (value) => {
  const ms = Number.isNaN(Number(value)) ? Date.parse(String(value)) : Number(value) * 1_000;
  if (Number.isNaN(new Date(ms).getTime())) throw new SchemaError('must be a time');
  return ms;
};

const cluster = open({
  ClusterId: word,
  State: word,
  HsmType: maybe,
  Mode: maybe,
  BackupRetentionPolicy: optional(open({ Value: maybe })),
  CreateTimestamp: optional(time),
  SourceBackupId: maybe,
  SecurityGroup: maybe,
  VpcId: maybe,
  SubnetMapping: orElse(mapOf(word), {}),
  Hsms: all(open({ HsmId: word, State: word, AvailabilityZone: word })),
  Certificates: optional(
    open({
      ClusterCertificate: pem,
      ClusterCsr: pem,
      HsmCertificate: pem,
      AwsHardwareCertificate: pem,
      ManufacturerHardwareCertificate: pem,
    }),
  ),
});

const backup = open({
  BackupId: word,
  BackupArn: maybe,
  BackupState: word,
  ClusterId: maybe,
  CreateTimestamp: time,
  DeleteTimestamp: optional(time),
  SourceBackup: maybe,
  SourceCluster: maybe,
  SourceRegion: maybe,
});

const permissions = orNone(
  open({
    IpProtocol: word,
    FromPort: optional(number),
    ToPort: optional(number),
    IpRanges: orNone(open({ CidrIp: word })),
    Ipv6Ranges: orNone(open({ CidrIpv6: word })),
    UserIdGroupPairs: orNone(open({ GroupId: maybe })),
  }),
);

const route = open({
  DestinationCidrBlock: maybe,
  DestinationIpv6CidrBlock: maybe,
  DestinationPrefixListId: maybe,
  GatewayId: maybe,
  State: maybe,
});

const strategies = optional(all(open({ status: word })));
const user = open({
  username: word,
  role: word,
  locked: oneOf<string | boolean>('true', 'false', 'inconsistent', true, false),
  mfa: strategies,
  quorum: strategies,
  'cluster-coverage': maybe,
});

const holders = orNone(open({ username: word }));
const key = open({
  'key-reference': word,
  'key-info': optional(
    open({
      'key-owners': holders,
      'shared-users': holders,
      'key-quorum-values': optional(mapOf(number)),
      'cluster-coverage': maybe,
    }),
  ),
  attributes: open({
    label: maybe,
    class: maybe,
    modifiable: optional(flag),
    extractable: optional(flag),
    'wrap-with-trusted': optional(flag),
    trusted: optional(flag),
    wrap: optional(flag),
    decrypt: optional(flag),
  }),
});

/** How AWS shows HSMs that disagree is unknown, so any text counts as that. */
const quorumValue: Schema<number | 'inconsistent'> = (value) =>
  typeof value === 'string' && !/^\d+$/.test(value) ? 'inconsistent' : number(Number(value));

const output = <T>(command: string, field: string, schema: Schema<readonly T[]>) => ({
  command,
  field,
  schema,
});
const one =
  <T>(schema: Schema<T>): Schema<readonly T[]> =>
  (value) => [schema(value)];

/** Each output is recognized by its `field`, which for `cloudhsm-cli` is in `data`. */
export const OUTPUTS = {
  clusters: output('describe-clusters', 'Clusters', all(cluster)),
  backups: output('describe-backups', 'Backups', all(backup)),
  groups: output(
    'describe-security-groups',
    'SecurityGroups',
    all(open({ GroupId: word, IpPermissions: permissions, IpPermissionsEgress: permissions })),
  ),
  subnets: output(
    'describe-subnets',
    'Subnets',
    all(open({ SubnetId: word, AvailableIpAddressCount: optional(number) })),
  ),
  routeTables: output(
    'describe-route-tables',
    'RouteTables',
    all(
      open({
        RouteTableId: maybe,
        VpcId: maybe,
        Associations: orNone(
          open({ RouteTableAssociationId: maybe, Main: optional(flag), SubnetId: maybe }),
        ),
        Routes: orNone(route),
      }),
    ),
  ),
  keyStores: output(
    'describe-custom-key-stores',
    'CustomKeyStores',
    all(
      open({
        CustomKeyStoreId: word,
        CloudHsmClusterId: maybe,
        ConnectionState: word,
        ConnectionErrorCode: maybe,
      }),
    ),
  ),
  users: output('user list', 'users', all(user)),
  quorums: output(
    'list-quorum-values',
    'quorum',
    one(open({ user: quorumValue, quorum: quorumValue, cluster: optional(quorumValue) })),
  ),
  anchors: output(
    'list-trust-anchors',
    'trust_anchors',
    all(open({ 'certificate-reference': word, certificate: pem, 'cluster-coverage': maybe })),
  ),
  enforcement: output('get-enforcement', 'mtls-enforcement-level', one(word)),
  keys: output('key list --verbose', 'matched_keys', all(key)),
};

export type OutputName = keyof typeof OUTPUTS;
export type Item<N extends OutputName> = Infer<(typeof OUTPUTS)[N]['schema']>[number];
