import { isFreeAccount, isRegion } from '../core/arn.js';
import { isAccessKeyId, isClusterId, isSecretAccessKey } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import { accountId, strictObject, toFlag, toNumber } from '../protocol/file-schemas.js';
import { anything, mapOf, number, optional, SchemaError } from '../protocol/schema.js';
import { XKS_BOUNDS } from '../core/key-stores/xks-bounds.js';
import { isAddressRange, LOOPBACK } from '../core/text/address-range.js';
import * as types from './setting-types.js';

/** Only a seed of local-kms can use an account of another length, which the daemon checks. */
const accountOfKeys = (value: unknown): string =>
  typeof value === 'string' && isFreeAccount(value) ? value : accountId(value);

/** The port of `up`, unless another installation is already using it. */
export const DEFAULT_AWS_PORT = 4_599;

/** One row of the table below. Its name is the key in `keyspan.yaml`. */
export interface Setting {
  readonly type: types.SettingType;
  readonly default?: unknown;
  /** as `--help` shows it; in camel case, it is also an option of `startKeyspan` */
  readonly flag?: string;
  /** a flag without a help text is only known to the daemon */
  readonly help?: string;
  /** by default the name in upper case, such as `KEYSPAN_XKS_PORT` */
  readonly variable?: string;
  /** applies to one start, so `keyspan.yaml` cannot set it */
  readonly flagOnly?: true;
  /** never shown in the status or in a warning */
  readonly secret?: true;
  /** another setting that must be set along with this one */
  readonly pairedWith?: string;
}

function clustersByRegion(value: unknown): Readonly<Record<string, string>> {
  const clusters = mapOf(types.matching(isClusterId, 'a cluster id').schema)(value);
  const unexpected = Object.keys(clusters).find((name) => !isRegion(name));
  if (unexpected === undefined) return clusters;
  throw new SchemaError(`names ${unexpected}, which is not a region`);
}

const hostAndPort = types.matching(
  (text) => /^(?:[\w.-]+|\[[\da-f:]+\])(?::\d+)?$/i.test(text) && URL.canParse(`https://${text}`),
  'a host, with or without a port',
);

function requestQuotas(given: unknown): boolean | Record<string, number> {
  const value = toFlag(given);
  if (typeof value === 'boolean') return value;
  const rates = Object.entries(mapOf(anything)(value));
  return mapOf(number)(Object.fromEntries(rates.map(([action, rate]) => [action, toNumber(rate)])));
}

/** The settings under `kms:`. The daemon checks the names of the actions in `requestQuotas`. */
export const KMS_SETTINGS = {
  /** How long a change to a key policy or alias takes to become effective, by default 0. */
  consistencyDelayMs: { type: types.integer(0, LIMITS.kms_consistency_delay_max_ms) },
  /** How long a new key gives `NotFoundException`, by default 0. Seeded keys are never delayed. */
  newKeyDelayMs: { type: types.integer(0, LIMITS.kms_consistency_delay_max_ms) },
  /**
   * `true` throttles requests at AWS's quotas. A map of requests per second overrides them for the
   * actions that it names.
   */
  requestQuotas: { type: { schema: requestQuotas } },
};

const kmsSettings = strictObject({
  consistencyDelayMs: optional(KMS_SETTINGS.consistencyDelayMs.type.schema),
  newKeyDelayMs: optional(KMS_SETTINGS.newKeyDelayMs.type.schema),
  requestQuotas: optional(KMS_SETTINGS.requestQuotas.type.schema),
});

/**
 * Every setting of an installation. The flags of `up` and `run`, the options of `startKeyspan`, the
 * daemon's arguments and `keyspan.yaml` all derive from this table. So does
 * docs/reference/configuration.md, which describes a setting with its help text and its doc
 * comment, under the line comment above.
 */
export const SETTINGS = {
  // one start
  ephemeral: {
    type: types.boolean,
    default: false,
    flag: '--ephemeral',
    help: 'delete the home when it stops',
    flagOnly: true,
  },
  ownCluster: {
    type: types.boolean,
    default: true,
    flag: '--no-cluster',
    help: 'start without a cluster; create one through the CloudHSM API',
    flagOnly: true,
  },
  faults: {
    type: types.boolean,
    default: false,
    flag: '--faults',
    help: "let the account's root inject faults over WebSocket, as the operator always can",
    flagOnly: true,
  },

  /** the file in which LocalStack's entry point keeps the state of its hooks */
  hookState: { type: types.path, variable: 'KEYSPAN_HOOK_STATE', flagOnly: true },
  /** the emulator whose image this one replaces */
  standIn: {
    type: types.choice('LocalStack', 'local-kms'),
    variable: 'KEYSPAN_STAND_IN',
    flagOnly: true,
  },

  // cluster
  /** An existing cluster keeps its HSMs. */
  hsms: {
    type: types.integer(1, LIMITS.hsms_per_cluster_max),
    default: 3,
    flag: '--hsms <n>',
    help: 'number of HSMs of a new cluster',
  },
  /** An existing cluster keeps [its mode](docs/reference/cloudhsm-rules.md#fips-mode). */
  fips: {
    type: types.boolean,
    flag: '--fips',
    help: "create the cluster in FIPS mode, which is AWS's default",
  },
  /** An existing cluster keeps its region. */
  region: {
    type: { ...types.matching(isRegion, 'a region'), expected: 'a region' },
    default: 'us-east-1',
    flag: '--region <name>',
    help: 'the AWS region',
  },
  /**
   * Stores the KMS keys of these regions in [separate
   * clusters](docs/guides/kms.md#a-cluster-for-a-region): `{ eu-west-1: cluster-… }`.
   */
  regions: { type: { schema: clustersByRegion, kind: 'map' }, default: {} },
  /**
   * An existing cluster keeps it. [local-kms](docs/guides/switch-from-other-emulators.md#free-ids)
   * allows other ids.
   */
  account: {
    type: { schema: accountOfKeys, expected: '12 digits' },
    default: '123456789012',
    flag: '--account <id>',
    help: 'the AWS account',
  },
  /** It cannot be changed after the first start. On macOS the default is `ports`. */
  eniMode: {
    type: types.choice('addresses', 'ports'),
    // only Linux can listen on every address in 127/8
    default: process.platform === 'linux' ? 'addresses' : 'ports',
    flag: '--eni-mode <mode>',
    help: 'give each HSM its own address or its own port',
  },
  /** See [what it opens](docs/guides/connect-from-another-machine.md#who-gets-in). */
  bind: {
    type: types.string(256),
    default: '127.0.0.1',
    flag: '--bind <address>',
    help: 'an address for other machines, or 0.0.0.0 for all',
  },
  names: {
    type: types.listOf(types.serverName, 64),
    default: [],
    flag: '--name <name>',
    help: 'a name by which other machines know this one, for its certificates; repeatable',
  },
  seed: {
    type: types.path,
    flag: '--seed <file>',
    help: 'create the same keys, tokens and accounts at every start (docs/guides/seeds.md)',
  },
  /** How often the HSMs are compared and [repaired](docs/guides/operate-clusters.md#repair). */
  keySyncSeconds: { type: types.integer(1, 86_400), default: LIMITS.repair_interval_ms / 1_000 },
  /**
   * How long the daemon waits for its HSMs. `KEYSPAN_TIMEOUT_FACTOR` multiplies the default; `up
   * --timeout` is separate.
   */
  startTimeoutSeconds: {
    type: types.integer(1, 3_600),
    default: Math.min(3_600, Math.ceil(LIMITS.work_timeout_ms / 1_000)),
    flag: '--start-timeout <s>',
  },
  /** The metrics are for [Prometheus](docs/guides/monitoring.md#watching-it). */
  metricsPort: {
    type: types.port,
    flag: '--metrics <port>',
    help: 'serve http://127.0.0.1:PORT/metrics; 0 is any free port',
  },

  // several machines
  /** The home remembers it. */
  store: {
    type: types.storeUrl,
    flag: '--store <url>',
    help: 'keep the records in etcd: etcd://HOST:PORT,... (docs/guides/several-machines.md)',
  },
  join: {
    type: types.path,
    flag: '--join <file>',
    help: 'join the installation at --store, with an invitation from keyspan invite',
    flagOnly: true,
  },
  /** The home remembers it. */
  advertise: {
    type: types.address,
    flag: '--advertise <address>',
    help: 'HOST[:PORT] at which the other machines reach this one (127.0.0.1:4600)',
  },
  /** The home remembers it. */
  shared: {
    type: types.path,
    flag: '--shared <directory>',
    help: 'a directory that all machines mount, for backups and S3 objects',
  },
  /** By default the emptiest of a, b and c. It cannot be changed later. */
  zone: {
    type: types.choice('a', 'b', 'c', 'd', 'e', 'f'),
    flag: '--zone <zone>',
    help: "this machine's availability zone, as a letter or a name",
  },
  /** It cannot be changed later. */
  machine: {
    type: types.matching(
      (name) => /^\w[\w.-]{0,63}$/.test(name),
      'up to 64 letters, digits and . _ -',
    ),
    flag: '--machine <name>',
    help: "this machine's name (its host name)",
  },
  /**
   * How long a machine serves without hearing from etcd, and how long changes wait when one dies.
   * The default outlasts etcd's elections (up to 3 s).
   */
  leaseSeconds: { type: types.integer(2, 60), default: 5 },

  // AWS endpoint
  port: {
    type: types.port,
    flag: '--port <port>',
    help: 'port of the AWS endpoint; 0 is any free port (up: 4599 unless it is taken)',
  },
  /** The access key id of the account's root user, by default `test`. */
  accessKeyId: {
    type: types.matching(isAccessKeyId, '3 to 128 letters and digits'),
    secret: true,
    pairedWith: 'secretAccessKey',
  },
  /** The secret of that access key, by default `test`. */
  secretAccessKey: {
    type: types.matching(isSecretAccessKey, '1 to 128 visible characters'),
    secret: true,
  },
  /** See [any credentials](docs/guides/aws-endpoint.md#any-credentials). */
  auth: {
    type: types.choice('verify', 'any'),
    default: 'verify',
    flag: '--auth <mode>',
    help: 'verify: accept only known access keys; any: treat unknown keys as root (for CI)',
  },
  /** See [HTTPS](docs/guides/aws-endpoint.md#https). */
  tls: {
    type: types.boolean,
    default: false,
    flag: '--tls',
    help: "give AWS's clients the HTTPS URL and its CA, for policies that require TLS",
  },
  /**
   * Trusts a header that names the [AWS service](docs/guides/kms.md#aws-managed-keys) that a
   * request came through. Any caller can forge it.
   */
  trustServiceHeader: { type: types.boolean, default: false },
  /** It sets `aws:SourceVpc`. */
  sourceVpc: {
    type: types.ec2Id('vpc'),
    flag: '--source-vpc <id>',
    help: 'for policies: all clients come through an endpoint in this VPC',
  },
  /** It sets [`aws:SourceVpce`](docs/guides/vpc.md#policies-that-name-an-endpoint). */
  sourceVpce: {
    type: types.ec2Id('vpce'),
    flag: '--source-vpce <id>',
    help: 'for policies: all clients come through this VPC endpoint',
  },
  /** With `auth: any`, every request is in the installation's region, as in local-kms. */
  singleRegion: { type: types.boolean, default: false },
  /** With `auth: any`, an unknown access key of twelve digits does not select that account. */
  singleAccount: { type: types.boolean, default: false },

  /** See [Differences from AWS](docs/reference/aws-differences.md). */
  enforce: {
    type: types.boolean,
    default: false,
    flag: '--enforce',
    help: 'refuse the AWS requests that AWS would refuse, instead of only reporting them',
  },
  /** See [an example](docs/reference/aws-differences.md). */
  closingLine: {
    type: types.boolean,
    default: true,
    flag: '--no-closing-line',
    help: 'do not say at the end how many requests AWS would refuse',
  },
  /**
   * See [Verdicts without
   * wrapping](docs/guides/verdicts-without-wrapping.md#after-the-container-is-gone).
   */
  reports: {
    type: types.path,
    flag: '--reports <dir>',
    help: 'keep a current record in this folder, for keyspan report DIR',
  },

  // KMS
  checkPrincipals: {
    type: types.boolean,
    default: false,
    flag: '--check-principals',
    help: 'like --enforce, but only for the rules about users and roles',
  },
  /**
   * How long a new grant takes to work without its token, and a retired or revoked one to stop
   * working.
   */
  grantDelayMs: { type: types.integer(0, LIMITS.kms_grant_delay_max_ms), default: 0 },
  /** The root certificates for [attestation documents](docs/guides/kms.md#nitro-enclaves). */
  attestationRoots: { type: types.path, default: 'attestation-root.pem' },
  kms: { type: { schema: kmsSettings, kind: 'map' }, default: {} },

  // S3
  /**
   * The folder for encrypted object data, by default `objects` in the home. Each installation uses
   * a subfolder of its own.
   */
  s3Directory: { type: types.path },
  s3RequireTls: {
    type: types.boolean,
    default: false,
    flag: '--s3-require-tls',
    help: 'refuse SSE-KMS and SSE-C over plain HTTP, as AWS does',
  },

  // XKS proxy
  xksPort: {
    type: types.port,
    flag: '--xks-port <port>',
    help: 'serve the XKS proxy API, for external key stores of AWS KMS; 0 is any free port',
  },
  /** Another name for the generated certificate, besides `localhost` and its addresses. */
  xksHostname: { type: types.hostname },
  /** Your own certificate, with its chain. */
  xksCertificate: { type: types.path, pairedWith: 'xksPrivateKey' },
  /** The private key of that certificate. */
  xksPrivateKey: { type: types.path },
  /** CAs from which clients must present a certificate. This shuts out AWS KMS, which has none. */
  xksClientCa: { type: types.path },
  /** The common name that client certificates must have. */
  xksClientName: { type: types.string(256) },

  // external key stores
  /** The addresses at which KMS may connect to proxies. All others are refused. */
  keyStoreAddresses: {
    type: types.listOf(
      types.matching(isAddressRange, 'an address or a block such as 10.0.0.0/8'),
      256,
    ),
    default: LOOPBACK,
  },
  /** A CA to trust for the proxies' certificates, in addition to the public CAs. */
  keyStoreCa: { type: types.path },
  /** A client certificate for proxies that request one. AWS KMS has none. */
  keyStoreCertificate: { type: types.path, pairedWith: 'keyStorePrivateKey' },
  /** The private key of that certificate. */
  keyStorePrivateKey: { type: types.path },
  /** Where the proxy behind a VPC endpoint service listens: `{ PRIVATE-DNS-NAME: 'HOST:PORT' }`. */
  keyStoreTargets: { type: { schema: mapOf(hostAndPort.schema), kind: 'map' }, default: {} },
  /** How long a proxy has to respond. The default is what AWS allows. */
  keyStoreTimeoutMs: { type: types.integer(1, 10_000), default: XKS_BOUNDS.answer_ms },

  // CloudHSM API
  timeScale: {
    type: types.fraction,
    default: 0,
    flag: '--time-scale <factor>',
    help: 'duration of CloudHSM operations: 0 is instant (default), 1 is as long as on AWS',
  },
  /** See [Finding missing waits](docs/guides/cloudhsm-api.md#finding-missing-waits). */
  requireWaits: {
    type: types.boolean,
    default: false,
    flag: '--require-waits',
    help: "keep AWS's slow operations in progress until a client polls or retries",
  },
  /** How many clusters an account may have in one region. */
  clustersPerRegion: { type: types.integer(0, 1_000), default: 4 },
  /** How many HSMs an account may have in one region. */
  hsmsPerRegion: { type: types.integer(0, 1_000), default: 6 },
  /**
   * How many VPCs and internet gateways an account may have in one region. Above 5, it also raises
   * the quota of Elastic IP addresses.
   */
  vpcsPerRegion: { type: types.integer(0, 1_000), default: 5 },
  /** Zones in which `CreateHsm` fails, and which EC2 does not list for CloudHSM. */
  zonesWithoutCloudHsm: {
    type: types.listOf(
      types.matching(
        (zone) => /^(?:[a-z]+-){2,3}\d+[a-z]$/.test(zone),
        'a zone such as us-east-1e',
      ),
      256,
    ),
    default: [],
  },
  /** Allows new clusters of type `hsm1.medium`, which AWS refuses. */
  allowHsm1: { type: types.boolean, default: false },

  // PKCS #11
  pkcs11Profile: {
    type: types.choice('pkcs11', 'cloudhsm', 'softhsm'),
    default: 'pkcs11',
    flag: '--pkcs11-profile <name>',
    help: "behave like a standard token (default), like CloudHSM's library, or like SoftHSM2",
  },
  /** They keep [their own token directories](docs/guides/switch-from-softhsm.md). */
  softhsm: {
    type: types.boolean,
    default: false,
    flag: '--softhsm',
    help: 'for programs that load SoftHSM2: watch their calls (Linux)',
  },
  /** Keyspan then [watches that library](docs/guides/watch-any-library.md) instead of SoftHSM2. */
  module: {
    type: types.path,
    flag: '--module <path>',
    help: 'for programs that load this PKCS #11 library: watch their calls (Linux)',
  },
  /** Installs [it](docs/guides/cloudhsm-client.md). */
  cloudhsm: {
    type: types.boolean,
    default: false,
    flag: '--cloudhsm',
    help: "for programs that load AWS's CloudHSM client: PKCS #11, JCE, OpenSSL or cloudhsm-cli",
  },
  /** Every call then passes through the daemon, which is slower. */
  recordCalls: {
    type: types.boolean,
    default: false,
    flag: '--record-calls',
    help: 'record every PKCS #11 call, for keyspan report',
  },
  /** The user to log in as when a PIN has no user name, by default the crypto-user of `up`. */
  pkcs11User: { type: types.string(LIMITS.hsm_user_name_max_chars), variable: 'KEYSPAN_P11_USER' },
  pkcs11Group: {
    type: types.group,
    flag: '--pkcs11-group <name>',
    help: 'let the members of a group use the PKCS #11 socket',
  },
  pkcs11Port: {
    type: types.port,
    flag: '--pkcs11-port <port>',
    help: 'serve PKCS #11 over TCP, for applications in other containers; 0 is any free port',
  },
  /** The secret that this port demands. Required beyond loopback, unless `auth` is `any`. */
  pkcs11Secret: {
    type: types.matching(
      (secret) => /^[!-~]+$/.test(secret) && secret.length <= LIMITS.p11_port_secret_max_chars,
      `1 to ${LIMITS.p11_port_secret_max_chars} visible characters`,
    ),
    secret: true,
  },
} as const satisfies Record<string, Setting>;

export type SettingName = keyof typeof SETTINGS;
export type SettingValue<N extends SettingName> = ReturnType<
  (typeof SETTINGS)[N]['type']['schema']
>;
type WithDefault = {
  [N in SettingName]: (typeof SETTINGS)[N] extends { default: unknown } ? N : never;
}[SettingName];

/** The value of each setting. Those without a default may be unset. */
export type Settings = { readonly [N in WithDefault]: SettingValue<N> } & {
  readonly [N in Exclude<SettingName, WithDefault>]?: SettingValue<N>;
};

export const nameVariable = (name: SettingName): string =>
  `KEYSPAN_${name.replaceAll(/[A-Z]/g, '_$&').toUpperCase()}`;

export type NamedSetting = Setting & { readonly name: SettingName };

/** The table as a list. */
export const ALL_SETTINGS = Object.entries(SETTINGS).map(([name, setting]): NamedSetting => ({
  ...(!('flagOnly' in setting) && { variable: nameVariable(name as SettingName) }),
  ...setting,
  name: name as SettingName,
}));
