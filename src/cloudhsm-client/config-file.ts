// The `.cfg` files of AWS's Client SDK 5, which its tools write and users also edit by hand.
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { flushFolderSync } from '../core/files/flush.js';
import { LIMITS } from '../core/limits.js';
import { readInputFile, unlessMissing, withFile } from '../core/text/input-file.js';
import { decodeJson } from '../core/text/input-json.js';
import {
  flag,
  list,
  oneOf,
  open,
  optional,
  SchemaError,
  text,
  type Infer,
} from '../protocol/schema.js';
import { CA_FILE, type Component, type Layout } from './layout.js';

/** The address in a file that nobody has configured yet. */
export const PLACEHOLDER = '%%HSM_IP_ADDRESS%%';
export const LOG_TYPES = ['term', 'file'] as const;
export const LOG_LEVELS = ['error', 'warn', 'info', 'debug', 'trace'] as const;
export const LOG_INTERVALS = ['never', 'hourly', 'daily', 'weekly'] as const;
export const RETRY_MODES = ['off', 'standard'] as const;

const string = text({ min: 0, max: 4_096 });
const server = open({
  hostname: string,
  port: optional(oneOf(2223, 2224, 2225)),
  enable: optional(flag),
});
const cluster = open({
  cluster_id: optional(string),
  hsm_ca_file: string,
  client_cert_hsm_tls_path: optional(string),
  client_key_hsm_tls_path: optional(string),
  client_cert_path: optional(string),
  client_key_path: optional(string),
  /** from `--endpoint`, because addresses are looked up again at each start */
  keyspan_endpoint: optional(string),
  servers: list(server, { max: 4 * LIMITS.hsms_per_cluster_max }),
  options: optional(
    open({
      disable_key_availability_check: optional(flag),
      validate_key_at_init: optional(flag),
      enable_certificate_storage: optional(flag),
      enable_ecdh_without_kdf: optional(flag),
      enable_ecdsa_with_weak_hash: optional(flag),
      enable_clear_key_extraction_in_software: optional(flag),
      default_retry_mode: optional(oneOf(...RETRY_MODES)),
    }),
  ),
});
const logging = open({
  log_type: optional(oneOf(...LOG_TYPES)),
  log_file: optional(string),
  log_level: optional(oneOf(...LOG_LEVELS)),
  log_interval: optional(oneOf(...LOG_INTERVALS)),
});
const config = open({
  // AWS's tools write hsm1 for every type of HSM, and some scripts change that to hsm2m
  clusters: list(open({ type: oneOf('hsm1', 'hsm2m'), cluster }), {
    max: LIMITS.client_clusters_max,
  }),
  logging: optional(logging),
});
export type ClientConfig = Infer<typeof config>;
export type ClusterConfig = Infer<typeof cluster>;
export type LogConfig = Infer<typeof logging>;

export const toServers = (addresses: readonly string[]): ClusterConfig['servers'] =>
  addresses.map((hostname) => ({ hostname, port: 2223, enable: true }));

export const newCluster = (layout: Layout): ClusterConfig => ({
  hsm_ca_file: layout.path(CA_FILE),
  servers: toServers([PLACEHOLDER]),
});

/** The file as AWS's packages install it. */
export const newConfig = (layout: Layout, component: Component): ClientConfig => ({
  clusters: [{ type: 'hsm1', cluster: newCluster(layout) }],
  logging: {
    log_type: 'file',
    log_file: layout.path(`run/cloudhsm-${component}.log`),
    log_level: 'info',
    log_interval: 'daily',
  },
});

export const formatConfig = (content: ClientConfig): string =>
  `${JSON.stringify(content, null, 4)}\n`;

/** Writes in place, because the file may be mounted into a container or belong to a service. */
export function writeConfig(path: string, content: ClientConfig, { flushes }: Layout): void {
  const written = formatConfig(content);
  withFile(path, 'written', () => {
    const before = unlessMissing(() => readFileSync(path, 'utf8'));
    // `up --cloudhsm` configures at each start
    if (before === written) return;
    writeFileSync(path, written, { flush: flushes });
    if (flushes && before === undefined) flushFolderSync(dirname(path));
  });
}

/** AWS's message for a bad value. */
export const invalidValue = (key: string, value: string): KeyspanError =>
  new KeyspanError('KeyspanConfig', `Config key ${key} has invalid value ${value}`);

export interface LoadedConfig {
  /** how messages refer to it */
  readonly source: string;
  /** with all its keys */
  readonly content: ClientConfig;
  /** the keys that Keyspan does not know */
  readonly unknownKeys: readonly string[];
}

/** @throws KeyspanError KeyspanConfig; FileError, InputError */
export const readConfig = (path: string): LoadedConfig =>
  checkConfig(readInputFile(path, LIMITS.client_config_max_bytes, decodeJson), path);

/**
 * Reads a configuration that an application has built, as with `CloudHsmProviderConfig`. That class
 * cannot set the options that release secrets, so they come from the component's file.
 * @throws KeyspanError KeyspanConfig; FileError, InputError
 */
export function readCallerConfig(json: string, path: string): LoadedConfig {
  const given = checkConfig(decodeJson(Buffer.from(json)), "the application's configuration");
  const stored = unlessMissing(() => readConfig(path))?.content.clusters[0]?.cluster.options;
  const inherited = {
    enable_ecdh_without_kdf: stored?.enable_ecdh_without_kdf === true,
    enable_ecdsa_with_weak_hash: stored?.enable_ecdsa_with_weak_hash === true,
    enable_clear_key_extraction_in_software:
      stored?.enable_clear_key_extraction_in_software === true,
  };
  const clusters = given.content.clusters.map(({ type, cluster: one }) => ({
    type,
    cluster: { ...one, options: { ...inherited, ...one.options } },
  }));
  return { ...given, content: { ...given.content, clusters } };
}

function checkConfig(json: unknown, source: string): LoadedConfig {
  try {
    const unknownKeys = listUnknownKeys(json, config(json));
    return { source, content: json as ClientConfig, unknownKeys };
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    const key = error.path.findLast((name) => !/^\d+$/.test(name));
    const value = error.path.reduce((parent, name) => asFields(parent)[name], json);
    const isScalar = key !== undefined && value !== undefined && typeof value !== 'object';
    if (isScalar) throw invalidValue(key, `${JSON.stringify(value)}: it ${error.what}`);
    throw new KeyspanError('KeyspanConfig', `${source} cannot be used: ${error.message}`);
  }
}

const asFields = (value: unknown): Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};

/** Lists the keys that the schema has dropped. */
const listUnknownKeys = (given: unknown, known: unknown): string[] =>
  Object.entries(asFields(given)).flatMap(([key, value]) =>
    Object.hasOwn(asFields(known), key) ? listUnknownKeys(value, asFields(known)[key]) : key,
  );
