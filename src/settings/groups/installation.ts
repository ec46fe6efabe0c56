import { isFreeAccount, isRegion } from '../../core/arn.js';
import { isClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { accountId } from '../../protocol/file-schemas.js';
import { mapOf, SchemaError } from '../../protocol/schema.js';
import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

/** Only a seed of local-kms can use an account of another length, which the daemon checks. */
const accountOfKeys = (value: unknown): string =>
  typeof value === 'string' && isFreeAccount(value) ? value : accountId(value);

function clustersByRegion(value: unknown): Readonly<Record<string, string>> {
  const clusters = mapOf(types.matching(isClusterId, 'a cluster id').schema)(value);
  const unexpected = Object.keys(clusters).find((name) => !isRegion(name));
  if (unexpected === undefined) return clusters;
  throw new SchemaError(`names ${unexpected}, which is not a region`);
}

export const INSTALLATION_SETTINGS = {
  // one start
  ephemeral: {
    type: types.boolean,
    default: false,
    flag: '--ephemeral',
    help: 'delete the home directory when the installation stops',
    flagOnly: true,
  },
  recover: {
    type: types.boolean,
    default: false,
    flag: '--recover',
    help: "restore lost keys from the backups, even if every HSM's files are gone",
    flagOnly: true,
  },
  adoptStore: {
    type: types.boolean,
    default: false,
    flag: '--adopt-store',
    help: 'with --recover, if all HSM files are gone: use a database older than the backups',
    flagOnly: true,
  },
  ownCluster: {
    type: types.boolean,
    default: true,
    flag: '--no-cluster',
    help: 'start without a cluster; you can create one later through the CloudHSM API',
    flagOnly: true,
  },
  faults: {
    type: types.boolean,
    default: false,
    flag: '--faults',
    help: "let the account's root user inject faults over WebSocket; the operator always can",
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
    help: 'create the cluster in FIPS mode, which is the stricter mode',
  },
  /** You cannot change the region of an existing cluster. */
  region: {
    type: { ...types.matching(isRegion, 'a region'), expected: 'a region' },
    default: 'us-east-1',
    flag: '--region <name>',
    help: 'the AWS region',
  },
  /**
   * Maps a region to [the cluster that stores its KMS
   * keys](docs/reference/kms.md#a-cluster-for-a-region): `{ eu-west-1: cluster-… }`.
   */
  regions: { type: { schema: clustersByRegion, kind: 'map' }, default: {} },
  /**
   * You cannot change the account of an existing cluster. With `--seed`, the id [need not have 12
   * digits](docs/reference/services.md#free-ids).
   */
  account: {
    type: { schema: accountOfKeys, expected: '12 digits' },
    default: '123456789012',
    flag: '--account <id>',
    help: 'the AWS account',
  },
  /** You cannot change the mode after the first start. On macOS the default is `ports`. */
  eniMode: {
    type: types.choice('addresses', 'ports'),
    // only Linux can listen on every address in 127/8
    default: process.platform === 'linux' ? 'addresses' : 'ports',
    flag: '--eni-mode <mode>',
    help: 'give each HSM its own address or its own port',
  },
  /** See [who can then connect](docs/reference/deployment.md#who-gets-in). */
  bind: {
    type: types.string(256),
    default: '127.0.0.1',
    flag: '--bind <address>',
    help: 'the address to listen on; set it to accept remote clients (0.0.0.0 is all addresses)',
  },
  names: {
    type: types.listOf(types.serverName, 64),
    default: [],
    flag: '--name <name>',
    help: "a host name or address to add to this machine's certificates; repeatable",
  },
  seed: {
    type: types.path,
    flag: '--seed <file>',
    help: 'create the same keys, tokens and accounts at every start (docs/guides/seeds.md)',
  },
  /**
   * How often Keyspan compares the HSMs and [repairs](docs/reference/cluster-failures.md#repair)
   * any differences.
   */
  keySyncSeconds: { type: types.integer(1, 86_400), default: LIMITS.repair_interval_ms / 1_000 },
  /**
   * How long the daemon waits for its HSMs to start, regardless of `up --timeout`.
   * `KEYSPAN_TIMEOUT_FACTOR` scales the default.
   */
  startTimeoutSeconds: {
    type: types.integer(1, 3_600),
    default: Math.min(3_600, Math.ceil(LIMITS.work_timeout_ms / 1_000)),
    flag: '--start-timeout <s>',
  },
  /** The metrics are for [Prometheus](docs/reference/logs.md#metrics). */
  metricsPort: {
    type: types.port,
    flag: '--metrics <port>',
    help: 'serve http://127.0.0.1:PORT/metrics; 0 is any free port',
  },
} as const satisfies Record<string, Setting>;
