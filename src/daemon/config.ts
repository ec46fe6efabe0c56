import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { isAccount, isRegion } from '../core/arn.js';
import { isClusterId } from '../core/ids.js';
import { readVariable } from '../core/system/environment.js';
import { KeyspanError } from '../core/errors.js';
import { newHome, type Home } from '../core/system/home.js';
import { readPasswordCost } from '../core/system/password-cost.js';
import { FileError, readInputBytes } from '../core/text/input-file.js';
import { decodeText } from '../core/text/input-text.js';
import { isAccessKeyId, isSecretAccessKey } from '../iam/callers/credentials.js';
import { LIMITS } from '../core/limits.js';
import type { KmsSettings } from '../kms/requests/request.js';
import { areValidQuotas, type QuotaSettings } from '../kms/requests/request-quotas.js';
import {
  SchemaError,
  flag,
  int,
  list,
  mapOf,
  number,
  object,
  oneOf,
  optional,
  orElse,
  text,
  type Schema,
  type Infer,
} from '../protocol/schema.js';
import { XKS_BOUNDS } from '../protocol/xks/bounds.js';
import { isAddressRange, LOOPBACK } from '../xks/allowed-addresses.js';
import type { AccessKeyPair } from '../iam/callers/access-keys.js';

/**
 * The daemon's configuration. The command line overrides the home's `keyspan.yaml`, which overrides
 * the defaults.
 */
export interface DaemonConfig {
  readonly home: Home;
  /** the number of HSMs in a new cluster; an existing cluster is left unchanged */
  readonly hsms: number;
  readonly hsmsGiven: boolean;
  readonly ephemeral: boolean;
  /** the interval between HSM comparisons (CloudHSM does not publish its interval) */
  readonly syncMs: number;
  /** fault injection is allowed */
  readonly faults: boolean;
  readonly region: string;
  /**
   * the clusters that hold KMS keys, by region; all other regions use the installation's own
   * cluster
   */
  readonly regions: Readonly<Record<string, string>>;
  readonly account: string;
  /** if false, the installation's own cluster is not created, but an existing one is kept */
  readonly ownCluster: boolean;
  /** scales the durations that CloudHSM's steps take on AWS, from 0 to 1 */
  readonly timeScale: number;
  /** quotas per account and region, as in CloudHSM */
  readonly clustersPerRegion: number;
  readonly hsmsPerRegion: number;
  /** allows new clusters of type hsm1.medium, which AWS refuses */
  readonly allowHsm1: boolean;
  readonly eniMode: 'addresses' | 'ports';
  /** the address on which the AWS endpoint, the XKS proxy and, in `ports` mode, the HSMs listen */
  readonly bind: string;
  /** additional names and addresses for the certificates of the AWS endpoint and the XKS proxy */
  readonly names: readonly string[];
  readonly startTimeoutMs: number;
  /**
   * the port of the AWS endpoint; 0 for any free port; if undefined, 4599, or any free port if that
   * is taken
   */
  readonly port?: number | undefined;
  /** the access key of the account's root; if undefined, the existing key is kept */
  readonly accessKey?: AccessKeyPair | undefined;
  /**
   * with `any`, an unknown access key is accepted without verification as the root of the account
   * it names, or else of this account
   */
  readonly auth: 'verify' | 'any';
  /**
   * the port of http://127.0.0.1/metrics; 0 for any free port; if undefined, metrics are served
   * only on the admin socket
   */
  readonly metricsPort?: number | undefined;
  /**
   * the port of the XKS proxy on `bind`; 0 for any free port; if undefined, the proxy is disabled
   */
  readonly xksPort?: number | undefined;
  /** an additional host name for the proxy's generated certificate */
  readonly xksHostname?: string | undefined;
  /** absolute paths of PEM files: the proxy's certificate with its chain, and its key */
  readonly xksCertificate?: string | undefined;
  readonly xksPrivateKey?: string | undefined;
  /** absolute path of the client CAs; if set, clients must present a certificate */
  readonly xksClientCa?: string | undefined;
  /** the common name that client certificates must have */
  readonly xksClientName?: string | undefined;
  /** the addresses and CIDR blocks at which external key store proxies may be reached */
  readonly keyStoreAddresses: readonly string[];
  /**
   * absolute path of a CA for the proxies' certificates, in addition to the publicly trusted CAs
   */
  readonly keyStoreCa?: string | undefined;
  /**
   * absolute paths of PEM files: the client certificate that KMS presents to proxies, and its key
   */
  readonly keyStoreCertificate?: string | undefined;
  readonly keyStorePrivateKey?: string | undefined;
  /** how long a proxy has to respond */
  readonly keyStoreTimeoutMs: number;
  /** whether to trust a header that names the service a request came through (kms:ViaService) */
  readonly trustServiceHeader: boolean;
  /** AWS behaviour that slows tests down or makes them fail; off by default */
  readonly kms: KmsSettings;
  /** the features for PKCS #11 applications: the standard, or the subset of AWS's client SDK 5 */
  readonly pkcs11Profile: 'pkcs11' | 'cloudhsm';
  /**
   * The crypto-user for a PIN that has no username (KEYSPAN_P11_USER takes precedence). If
   * undefined, the installation's own cluster uses the user that `up` creates.
   */
  readonly pkcs11User?: string | undefined;
  /**
   * the name or number of the group that may open the PKCS #11 socket; if undefined, only the
   * daemon's user may
   */
  readonly pkcs11Group?: string | undefined;
  /** absolute path of the seed file */
  readonly seed?: string | undefined;
  /**
   * the delay before a new KMS grant (when used without its token), or the end of a grant, takes
   * effect
   */
  readonly grantDelayMs: number;
  /** absolute path of the roots that enclave attestation documents may chain to */
  readonly attestationRoots: string;
}

/** An integer, which may be given as a string on the command line. */
function count(range: { min: number; max: number }): Schema<number> {
  const schema = int(range);
  return (value) => schema(typeof value === 'string' && value !== '' ? Number(value) : value);
}

function factor(value: unknown): number {
  const number = typeof value === 'string' && value !== '' ? Number(value) : value;
  if (typeof number === 'number' && number >= 0 && number <= 1) return number;
  throw new SchemaError('must be a number from 0 to 1');
}

/** @param what the error message if the check fails */
const checked =
  (check: (value: string) => boolean, what: string): Schema<string> =>
  (value) => {
    if (typeof value === 'string' && check(value)) return value;
    throw new SchemaError(what);
  };

/** An operating system group. In YAML it may be a number. */
function group(value: unknown): string {
  const name = typeof value === 'number' ? String(value) : value;
  if (typeof name === 'string' && /^[\w][^\s:/]{0,255}$/.test(name)) return name;
  throw new SchemaError('must be the name or number of a group');
}

function isHostname(name: string): boolean {
  return name.length <= 253 && /^[a-z\d](?:[a-z\d-]*[a-z\d])?(?:\.[a-z\d-]+)*$/i.test(name);
}

const isServerName = (name: string): boolean => isIP(name) !== 0 || isHostname(name);

const clusterIds = mapOf(checked(isClusterId, 'must be a cluster id'));

function clustersByRegion(value: unknown): Record<string, string> {
  const read = clusterIds(value);
  const unexpected = Object.keys(read).find((name) => !isRegion(name));
  if (unexpected === undefined) return read;
  throw new SchemaError(`names ${unexpected}, which is not a region`);
}

const quotas = mapOf(number);

function requestQuotas(value: unknown): QuotaSettings {
  if (typeof value === 'boolean') return value;
  const read = quotas(value);
  if (areValidQuotas(read)) return read;
  throw new SchemaError('must be true, or KMS actions with their requests per second');
}

export const KMS_SETTINGS = {
  consistencyDelayMs: optional(int({ min: 0, max: LIMITS.kms_consistency_delay_max_ms })),
  requestQuotas: optional(requestQuotas),
};

export const SETTINGS = {
  hsms: optional(count({ min: 1, max: LIMITS.hsms_per_cluster_max })),
  region: orElse(checked(isRegion, 'must be a region'), 'us-east-1'),
  regions: orElse(clustersByRegion, {}),
  account: orElse(checked(isAccount, 'must be twelve digits, in quotes'), '123456789012'),
  timeScale: orElse(factor, 0),
  keySyncSeconds: orElse(count({ min: 1, max: 86_400 }), LIMITS.repair_interval_ms / 1_000),
  clustersPerRegion: orElse(count({ min: 0, max: 1_000 }), 4),
  hsmsPerRegion: orElse(count({ min: 0, max: 1_000 }), 6),
  allowHsm1: orElse(flag, false),
  trustServiceHeader: orElse(flag, false),
  checkPrincipals: orElse(flag, false),
  eniMode: orElse(oneOf('addresses', 'ports'), defaultEniMode()),
  bind: orElse(text({ max: 256 }), '127.0.0.1'),
  names: orElse(list(checked(isServerName, 'must be a DNS name or an address'), { max: 64 }), []),
  port: optional(count({ min: 0, max: 65_535 })),
  accessKeyId: optional(checked(isAccessKeyId, 'must be 3 to 128 letters and digits')),
  secretAccessKey: optional(checked(isSecretAccessKey, 'must be 1 to 128 visible characters')),
  auth: orElse(oneOf('verify', 'any'), 'verify'),
  metricsPort: optional(count({ min: 0, max: 65_535 })),
  xksPort: optional(count({ min: 0, max: 65_535 })),
  xksHostname: optional(checked(isHostname, 'must be a DNS name')),
  xksCertificate: optional(text({ max: 4_096 })),
  xksPrivateKey: optional(text({ max: 4_096 })),
  xksClientCa: optional(text({ max: 4_096 })),
  xksClientName: optional(text({ max: 256 })),
  keyStoreAddresses: orElse(
    list(checked(isAddressRange, 'must be an address or a block such as 10.0.0.0/8'), { max: 256 }),
    LOOPBACK,
  ),
  keyStoreCa: optional(text({ max: 4_096 })),
  keyStoreCertificate: optional(text({ max: 4_096 })),
  keyStorePrivateKey: optional(text({ max: 4_096 })),
  keyStoreTimeoutMs: orElse(count({ min: 1, max: 10_000 }), XKS_BOUNDS.answer_ms),
  startTimeoutSeconds: orElse(count({ min: 1, max: 3_600 }), 60),
  kms: orElse(object(KMS_SETTINGS), {}),
  pkcs11Profile: orElse(oneOf('pkcs11', 'cloudhsm'), 'pkcs11'),
  pkcs11User: optional(text({ max: LIMITS.hsm_user_name_max_chars })),
  pkcs11Group: optional(group),
  seed: optional(text({ max: 4_096 })),
  grantDelayMs: orElse(count({ min: 0, max: LIMITS.kms_grant_delay_max_ms }), 0),
  attestationRoots: orElse(text({ max: 4_096 }), 'attestation-root.pem'),
};
const settingsSchema = object(SETTINGS);

/** Only Linux can listen on every address in 127/8. */
function defaultEniMode(): 'addresses' | 'ports' {
  return process.platform === 'linux' ? 'addresses' : 'ports';
}

export const OPTIONS = {
  home: { type: 'string' },
  hsms: { type: 'string' },
  ephemeral: { type: 'boolean' },
  faults: { type: 'boolean' },
  'no-cluster': { type: 'boolean' },
  'time-scale': { type: 'string' },
  region: { type: 'string' },
  account: { type: 'string' },
  'eni-mode': { type: 'string' },
  bind: { type: 'string' },
  name: { type: 'string', multiple: true },
  port: { type: 'string' },
  auth: { type: 'string' },
  'check-principals': { type: 'boolean' },
  metrics: { type: 'string' },
  'xks-port': { type: 'string' },
  'pkcs11-group': { type: 'string' },
  seed: { type: 'string' },
  'ready-fd': { type: 'string' },
  'lifeline-fd': { type: 'string' },
  'start-timeout': { type: 'string' },
} as const;

/** The command-line option for each setting that has one. */
export const SETTING_OPTIONS = {
  hsms: 'hsms',
  region: 'region',
  account: 'account',
  timeScale: 'time-scale',
  eniMode: 'eni-mode',
  bind: 'bind',
  names: 'name',
  port: 'port',
  auth: 'auth',
  checkPrincipals: 'check-principals',
  metricsPort: 'metrics',
  xksPort: 'xks-port',
  pkcs11Group: 'pkcs11-group',
  seed: 'seed',
  startTimeoutSeconds: 'start-timeout',
} as const satisfies Partial<Record<keyof typeof SETTINGS, keyof typeof OPTIONS>>;

/** The environment variable for each setting that has one. */
export const SETTING_VARIABLES = {
  accessKeyId: 'KEYSPAN_ACCESS_KEY_ID',
  secretAccessKey: 'KEYSPAN_SECRET_ACCESS_KEY',
  pkcs11User: 'KEYSPAN_P11_USER',
} as const satisfies Partial<Record<keyof typeof SETTINGS, string>>;

/** @throws KeyspanError KeyspanConfig with a message that names the setting */
export async function readConfig(argv: readonly string[]): Promise<DaemonConfig> {
  const { values } = parse(argv);
  const home = newHome(values.home);
  // the HSMs read this themselves, but validate it here before anything is created
  readPasswordCost();
  const byOption = Object.entries(SETTING_OPTIONS).map(([name, option]) => [name, values[option]]);
  const byVariable = Object.entries(SETTING_VARIABLES).map(([name, variable]) => [
    name,
    readVariable(variable),
  ]);
  const given = Object.fromEntries(
    [...byOption, ...byVariable].filter(([, value]) => value !== undefined),
  ) as object;
  const read = readSettings({ ...(await readFile(home.config)), ...given });
  const { hsms, startTimeoutSeconds, keySyncSeconds, accessKeyId, ...others } = read;
  const { secretAccessKey, seed, kms, checkPrincipals, ...settings } = others;
  const accessKey = toAccessKeyPair(accessKeyId, secretAccessKey);
  return {
    ...settings,
    home,
    kms: { ...kms, ...(checkPrincipals && { checkPrincipals }) },
    ...(accessKey && { accessKey }),
    // relative paths in the home's configuration are relative to the home
    ...(seed !== undefined && { seed: resolve(home.root, seed) }),
    attestationRoots: resolve(home.root, read.attestationRoots),
    ...pemFiles(home, read),
    hsms: hsms ?? 3,
    hsmsGiven: hsms !== undefined,
    ephemeral: values.ephemeral ?? false,
    faults: values.faults ?? false,
    ownCluster: !(values['no-cluster'] ?? false),
    startTimeoutMs: startTimeoutSeconds * 1_000,
    syncMs: keySyncSeconds * 1_000,
  };
}

const PEM_FILES = [
  'xksCertificate',
  'xksPrivateKey',
  'xksClientCa',
  'keyStoreCertificate',
  'keyStorePrivateKey',
  'keyStoreCa',
] as const;
type PemFiles = Pick<DaemonConfig, (typeof PEM_FILES)[number]>;

/** Resolves the paths of the PEM files for the XKS proxy and for KMS's external key stores. */
function pemFiles(home: Home, read: PemFiles): PemFiles {
  for (const owner of ['xks', 'keyStore'] as const) {
    const pair = [`${owner}Certificate`, `${owner}PrivateKey`] as const;
    if ((read[pair[0]] === undefined) === (read[pair[1]] === undefined)) continue;
    const message = `The settings ${pair.join(' and ')} are only valid together.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
  const given = PEM_FILES.flatMap((name) => {
    const path = read[name];
    return path === undefined ? [] : [[name, resolve(home.root, path)]];
  });
  return Object.fromEntries(given) as PemFiles;
}

function toAccessKeyPair(
  accessKeyId?: string,
  secretAccessKey?: string,
): AccessKeyPair | undefined {
  if (accessKeyId === undefined && secretAccessKey === undefined) return undefined;
  if (accessKeyId !== undefined && secretAccessKey !== undefined) {
    return { accessKeyId, secretAccessKey };
  }
  const message = 'The settings accessKeyId and secretAccessKey are only valid together.';
  throw new KeyspanError('KeyspanConfig', message);
}

function readSettings(given: object): Infer<typeof settingsSchema> {
  const unexpected = Object.keys(given).filter((name) => !Object.hasOwn(SETTINGS, name));
  if (unexpected.length > 0) {
    throw new KeyspanError('KeyspanConfig', `Unknown setting ${unexpected.join(', ')}.`);
  }
  try {
    return settingsSchema(given);
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    throw new KeyspanError('KeyspanConfig', `The setting ${error.message}.`);
  }
}

function parse(argv: readonly string[]): { values: Parsed } {
  try {
    return parseArgs({ args: [...argv], options: OPTIONS, strict: true });
  } catch (cause) {
    throw new KeyspanError('KeyspanUsage', (cause as Error).message, { cause });
  }
}

type Parsed = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

/** Reads the home's settings. The YAML parser is only loaded if the file exists. */
async function readFile(path: string): Promise<object> {
  let value: unknown;
  try {
    const bytes = readInputBytes(path, LIMITS.settings_file_max_bytes);
    value = await (await import('./seed/input-yaml.js')).parseInputYaml(decodeText(bytes));
  } catch (cause) {
    if (cause instanceof FileError && cause.code === 'ENOENT') return {};
    const why = cause instanceof FileError ? cause.reason : (cause as Error).message;
    throw new KeyspanError('KeyspanConfig', `${path} cannot be read: ${why}`, { cause });
  }
  if (value === null || value === undefined) return {};
  if (typeof value === 'object' && !Array.isArray(value)) return value;
  throw new KeyspanError('KeyspanConfig', `${path} must contain settings as NAME: VALUE.`);
}
