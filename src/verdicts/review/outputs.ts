// What the review reads of the output of AWS's tools. All other fields are dropped, so that a
// secret such as PreCoPassword cannot reach a report.
import { isIP } from 'node:net';
import { BACKUP_STATES } from '../../protocol/aws/cloudhsm.js';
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
} from '../../protocol/schema.js';
import { metricAlarm } from './alarms/alarm.js';

const word = text({ min: 0, max: 1_024 });
const maybe = optional(word);
const pem = optional(text({ min: 0, max: 65_536 }));
const all = <T>(schema: Schema<T>) => list(schema, { max: 100_000 });
const orNone = <T>(schema: Schema<T>) => orElse(all(schema), []);

/** What `cloudhsm-cli` prints in place of a value on which the HSMs disagree. */
export const INCONSISTENT = 'inconsistent';

/** For `cloudhsm-cli`, which never prints null. In AWS's API, null stands for an absent field. */
const withoutNulls: typeof open = (fields) => {
  const schema = open(fields);
  return (value) => {
    const known = schema(value);
    const name = Object.keys(fields).find((field) => Reflect.get(value as object, field) === null);
    if (name !== undefined) throw new SchemaError('must not be null', [name]);
    return known;
  };
};

/** Seconds or ISO 8601, depending on the AWS CLI. The result is in milliseconds. */
const time: Schema<number> = (value) => {
  const printed = typeof value === 'number' || typeof value === 'string' ? String(value) : '';
  const ms = /^[\d.]+$/.test(printed) ? Number(printed) * 1_000 : Date.parse(printed);
  if (Number.isNaN(new Date(ms).getTime())) throw new SchemaError('must be a time');
  return ms;
};

const cluster = open({
  ClusterId: word,
  State: word,
  HsmType: maybe,
  Mode: maybe,
  NetworkType: maybe,
  TagList: orNone(open({ Key: word, Value: maybe })),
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
  BackupState: oneOf<string>(...BACKUP_STATES),
  ClusterId: maybe,
  CreateTimestamp: time,
  /** only in the daemon's evidence: how far its clock had been moved back before this backup */
  KeyspanRewoundMs: optional(number),
  DeleteTimestamp: optional(time),
  SourceBackup: maybe,
  SourceCluster: maybe,
  SourceRegion: maybe,
});

const range: Schema<string> = (value) => {
  if (isIP(word(value).replace(/\/\d+$/, '')) === 0) throw new SchemaError('must be a CIDR block');
  return word(value);
};

const permissions = orNone(
  open({
    IpProtocol: text({ max: 8, pattern: /^(?:-1|\d+|tcp|udp|icmp|icmpv6)$/ }),
    FromPort: optional(number),
    ToPort: optional(number),
    IpRanges: orNone(open({ CidrIp: range })),
    Ipv6Ranges: orNone(open({ CidrIpv6: range })),
    UserIdGroupPairs: orNone(open({ GroupId: maybe })),
  }),
);

const knownOfRoute = open({
  DestinationCidrBlock: maybe,
  DestinationIpv6CidrBlock: maybe,
  DestinationPrefixListId: maybe,
  GatewayId: maybe,
  State: maybe,
});

/** Its target is in one of many fields, such as `GatewayId` or `CoreNetworkArn`. */
const route: typeof knownOfRoute = (value) => {
  const known = knownOfRoute(value);
  const hasTarget = Object.entries(value as object).some(
    ([name, target]) => /^(?!Destination).*(?:Id|Arn|IpAddress)$/.test(name) && Boolean(target),
  );
  if (!hasTarget && known.State !== 'blackhole') throw new SchemaError('must have a target');
  return known;
};

const lockState = oneOf('true', 'false', INCONSISTENT);
const coverage = optional(oneOf<string>('full', INCONSISTENT));
const strategies = optional(
  all(open({ status: oneOf<string>('enabled', 'disabled', INCONSISTENT) })),
);
const user = withoutNulls({
  username: word,
  role: text({
    max: 64,
    pattern: /^(?:admin|crypto-user|unactivated-admin|inconsistent|internal.*)$/,
  }),
  locked: (value: unknown) => lockState(typeof value === 'boolean' ? String(value) : value),
  mfa: strategies,
  quorum: strategies,
  'cluster-coverage': coverage,
});

const orInconsistent =
  <T>(schema: Schema<T>): Schema<T | typeof INCONSISTENT> =>
  (value) =>
    value === INCONSISTENT ? INCONSISTENT : schema(value);

const holders = orNone(open({ username: word }));
const attribute = optional(orInconsistent(flag));
const knownOfKey = withoutNulls({
  'key-reference': word,
  'key-info': optional(
    withoutNulls({
      'key-owners': holders,
      'shared-users': holders,
      'key-quorum-values': optional(mapOf(orInconsistent(number))),
      'cluster-coverage': maybe,
    }),
  ),
  attributes: withoutNulls({
    label: maybe,
    class: maybe,
    modifiable: attribute,
    extractable: attribute,
    'wrap-with-trusted': attribute,
    trusted: attribute,
    wrap: attribute,
    decrypt: attribute,
  }),
});

/** `disputed` names all attributes on which the HSMs disagree, also those that no rule reads. */
const key: Schema<Infer<typeof knownOfKey> & { readonly disputed: string[] }> = (value) => {
  const known = knownOfKey(value);
  const { attributes } = value as { readonly attributes: object };
  const disputed = Object.entries({ ...attributes, ...known['key-info']?.['key-quorum-values'] })
    // a user may have chosen that word as the label
    .filter(([name, shown]) => shown === INCONSISTENT && name !== 'label')
    .map(([name]) => (/^[a-z\d-]{1,64}$/.test(name) ? name : 'another attribute'));
  return { ...known, disputed };
};

/** How AWS shows HSMs that disagree is unknown, so any text counts as that. */
const quorumValue: Schema<number | typeof INCONSISTENT> = (value) => {
  if (typeof value !== 'string') return number(value);
  return /^\d+$/.test(value) ? Number(value) : INCONSISTENT;
};

const routeTable = open({
  RouteTableId: maybe,
  VpcId: maybe,
  Associations: orNone(
    open({ RouteTableAssociationId: maybe, Main: optional(flag), SubnetId: maybe }),
  ),
  Routes: orNone(route),
});

const knownOfStore = open({
  CustomKeyStoreId: word,
  CustomKeyStoreType: maybe,
  CloudHsmClusterId: optional(text({ max: 1_024, pattern: /^cluster-/ })),
  TrustAnchorCertificate: pem,
  CreationDate: optional(time),
  ConnectionState: oneOf('CONNECTED', 'CONNECTING', 'FAILED', 'DISCONNECTED', 'DISCONNECTING'),
  ConnectionErrorCode: maybe,
});

const keyStore: typeof knownOfStore = (value) => {
  const known = knownOfStore(value);
  if (known.CloudHsmClusterId || known.CustomKeyStoreType === 'EXTERNAL_KEY_STORE') return known;
  throw new SchemaError('is missing', ['CloudHsmClusterId']);
};

/** Gives a list of all clusters a field of its own, because a plain one may have been filtered. */
export const REGION_QUERY =
  '{RegionClusters: Clusters[].{ClusterId: ClusterId, State: State, HsmCount: length(Hsms), ' +
  'ActiveHsmCount: length(Hsms[?State==`"ACTIVE"`]), ' +
  'SourceBackupId: SourceBackupId, ClusterCertificate: Certificates.ClusterCertificate}}';

const knownOfListed = open({
  ClusterId: word,
  State: word,
  HsmCount: number,
  /** absent from the query of 0.16.0 and earlier */
  ActiveHsmCount: optional(number),
  SourceBackupId: maybe,
  ClusterCertificate: pem,
});

/** The query gives null if a cluster was not restored. That of 0.10.0 did not ask. */
const listedCluster: Schema<Infer<typeof knownOfListed> & { readonly showsSource: boolean }> = (
  value,
) => ({ ...knownOfListed(value), showsSource: Object.hasOwn(value as object, 'SourceBackupId') });

/** Only a code is read as the reason, because an error's text may quote a secret. */
const reason = optional(text({ max: 64, pattern: /^[\w.-]+$/ }));

/** From `compare-clusters.sh` or the daemon, which can see whether a key's material is missing. */
const trial = open({
  CustomKeyStoreId: word,
  CloudHsmClusterId: text({ max: 1_024, pattern: /^cluster-/ }),
  Keys: all(
    open({
      KeyArn: word,
      /** `failed` comes only from the daemon */
      Result: oneOf('working', 'missing', 'failed', 'untried'),
      Reason: reason,
      /** only from the daemon */
      CreationDate: optional(time),
    }),
  ),
});

/** From the collecting script, which sees only what KMS answers. */
const collectedTrial = open({
  CustomKeyStoreId: word,
  CloudHsmClusterId: text({ max: 1_024, pattern: /^cluster-/ }),
  /** why ListKeys has failed */
  ListError: reason,
  Keys: all(
    open({
      KeyArn: word,
      Result: oneOf('working', 'failed', 'untried', 'skipped', 'undescribed'),
      Reason: reason,
      /** absent from the scripts of 0.16.0 and earlier */
      CreationDate: optional(time),
    }),
  ),
});

const output = <T>(command: string, field: string, item: Schema<T>) => ({ command, field, item });

/** Each output is recognized by its `field`, which for `cloudhsm-cli` is in `data`. */
export const OUTPUTS = {
  clusters: output('describe-clusters', 'Clusters', cluster),
  region: output("the list of the region's clusters", 'RegionClusters', listedCluster),
  backups: output('describe-backups', 'Backups', backup),
  groups: output(
    'describe-security-groups',
    'SecurityGroups',
    open({
      GroupId: text({ max: 1_024, pattern: /^sg-/ }),
      IpPermissions: permissions,
      IpPermissionsEgress: permissions,
    }),
  ),
  subnets: output(
    'describe-subnets',
    'Subnets',
    open({ SubnetId: word, AvailableIpAddressCount: optional(number) }),
  ),
  routeTables: output('describe-route-tables', 'RouteTables', routeTable),
  keyStores: output('describe-custom-key-stores', 'CustomKeyStores', keyStore),
  trials: output('the trial of the KMS keys', 'KeyStoreTrials', trial),
  collectedTrials: output("the script's trial of the KMS keys", 'CollectedTrials', collectedTrial),
  alarms: output('describe-alarms', 'MetricAlarms', metricAlarm),
  users: output('user list', 'users', user),
  quorums: output(
    'list-quorum-values',
    'quorum',
    withoutNulls({ user: quorumValue, quorum: quorumValue, cluster: optional(quorumValue) }),
  ),
  anchors: output(
    'list-trust-anchors',
    'trust_anchors',
    withoutNulls({ 'certificate-reference': word, certificate: pem, 'cluster-coverage': coverage }),
  ),
  enforcement: output(
    'get-enforcement',
    'mtls-enforcement-level',
    oneOf<string>('none', 'cluster', INCONSISTENT),
  ),
  keys: output('key list --verbose', 'matched_keys', key),
};

export type OutputName = keyof typeof OUTPUTS;
export type Item<N extends OutputName> = Infer<(typeof OUTPUTS)[N]['item']>;
