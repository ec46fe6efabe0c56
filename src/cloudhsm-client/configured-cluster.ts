import { isIP } from 'node:net';
import type { FoundCluster } from '../client/address-lookup.js';
import { deadlineIn, pause } from '../core/deadline.js';
import { KeyspanError, type ErrorCode } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { retry } from '../core/tasks/retry.js';
import { FileError, readInputFile } from '../core/text/input-file.js';
import { readCertificatesPem, readPrivateKeyPem } from '../core/text/input-keys.js';
import { adviseOnPath } from '../core/text/typed-paths.js';
import type { Credentials } from '../protocol/aws/signing.js';
import type { CloudHsmSettings } from '../protocol/keyspan/cloudhsm-client.js';
import { ClientLog } from './bridge/client-log.js';
import { invalidValue, PLACEHOLDER, type ClusterConfig, type LoadedConfig } from './config-file.js';
import { explainFailure, isNotListening, UNREACHABLE } from './connection-failure.js';
import { InstallationLink } from './installation-link.js';
import type { Component, Layout } from './layout.js';

/** What a client needs to connect to a cluster's ENIs. */
export interface Access {
  readonly endpoints: readonly string[];
  readonly home: string;
  readonly awsEndpoint: string;
  readonly ca: string;
  readonly credentials: Credentials;
  readonly mtls: { readonly certificate: string; readonly privateKey: string } | undefined;
}

/** An error that is in the log already. */
export class LoggedError extends KeyspanError {}

/** @throws KeyspanError KeyspanConfig */
export function listClusters(
  layout: Layout,
  component: Component,
  { source, content, unknownKeys }: LoadedConfig,
): { clusters: ConfiguredCluster[]; log: ClientLog } {
  const log = new ClientLog(`cloudhsm_${component}`, content.logging);
  for (const key of unknownKeys) log.write('warn', `Keyspan ignores the key ${key} in ${source}`);
  if (content.clusters.length === 0) throw invalidValue('clusters', '[]');
  const clusters = content.clusters.map(
    ({ cluster }) => new ConfiguredCluster(cluster, { layout, component, log }),
  );
  return { clusters, log };
}

function describeFileFailure(error: Error): string {
  if (!(error instanceof FileError)) return ((error.cause ?? error) as Error).message;
  return error.code === 'ENOENT' ? 'No such file or directory' : error.reason;
}

interface Owner {
  readonly layout: Layout;
  readonly component: Component;
  readonly log: ClientLog;
}

/** One cluster of a component's configuration file. */
export class ConfiguredCluster {
  readonly settings: Omit<CloudHsmSettings, 'component' | 'slot'>;
  readonly #config: ClusterConfig;
  readonly #layout: Layout;
  readonly #component: Component;
  readonly #log: ClientLog;
  #id: string | undefined;

  constructor(config: ClusterConfig, { layout, component, log }: Owner) {
    this.#config = config;
    this.#layout = layout;
    this.#component = component;
    this.#log = log;
    this.#id = config.cluster_id;
    const { options = {} } = config;
    this.settings = {
      keyAvailabilityCheck: options.disable_key_availability_check !== true,
      certificateStorage: options.enable_certificate_storage === true,
      retries: options.default_retry_mode !== 'off',
      ecdhWithoutKdf: options.enable_ecdh_without_kdf === true,
      ecdsaWithWeakHash: options.enable_ecdsa_with_weak_hash === true,
      clearKeyExtraction: options.enable_clear_key_extraction_in_software === true,
    };
  }

  /** The cluster's id, which a file with only addresses does not have. */
  async findId(): Promise<string> {
    return (this.#id ??= (await this.#lookUp(this.#readAddresses())).cluster.id);
  }

  /**
   * Connects to the ENIs that the installation names. The configured addresses are never dialled.
   * @throws KeyspanError with AWS's messages
   */
  async connect<T>(open: (access: Access) => Promise<T>): Promise<T> {
    const addresses = this.#readAddresses();
    const files = {
      ca: this.#readFile('hsm_ca_file', readCertificatesPem),
      mtls: this.#readMtls(),
    };
    const { cluster, link } = await this.#lookUp(addresses);
    this.#id = cluster.id;
    const { endpoints } = cluster;
    this.#log.write('debug', `The HSMs of ${cluster.id} listen at ${endpoints.join(', ')}`);
    const access = { ...files, ...link.sources, endpoints, credentials: await link.credentials() };
    const connection = await this.#keepTrying(() => open(access));
    this.#log.write('info', `Connected to ${cluster.id}${files.mtls ? ' with mutual TLS' : ''}`);
    return connection;
  }

  /** ENIs begin to listen a moment after their cluster is initialized or their HSM restarts. */
  async #keepTrying<T>(open: () => Promise<T>): Promise<T> {
    const deadline = deadlineIn(this.settings.retries ? LIMITS.client_eni_wait_ms : 0);
    const beforeRetry = (): Promise<void> => pause(LIMITS.client_backoff_first_ms);
    return await retry(open, { when: isNotListening, deadline, beforeRetry }).catch(
      (error: unknown) => {
        throw this.#fail(...explainFailure(error, this.#config.hsm_ca_file));
      },
    );
  }

  #readAddresses(): string[] {
    const enabled = this.#config.servers.filter(({ enable }) => enable !== false);
    const addresses = enabled.map(({ hostname }) => hostname);
    const invalid = addresses.find((address) => isIP(address) === 0);
    if (invalid === PLACEHOLDER) {
      const tool = this.#layout.path(`bin/configure-${this.#component}`);
      const advice = `Run ${tool} --cluster-id ID; keyspan cluster list shows the ids.`;
      throw this.#fail(invalidValue('hostname', invalid).message, advice, 'KeyspanConfig');
    }
    if (invalid !== undefined) throw invalidValue('hostname', invalid);
    if (addresses.length === 0) throw invalidValue('servers', '[]');
    return addresses;
  }

  /** As with AWS, one of the addresses must still belong to an HSM. */
  async #lookUp(
    addresses: readonly string[],
  ): Promise<{ cluster: FoundCluster; link: InstallationLink }> {
    const { cluster_id: clusterId, keyspan_endpoint: endpoint } = this.#config;
    const link = new InstallationLink(this.#layout, endpoint);
    for (const address of addresses) {
      const cluster = await link.find({ address, clusterId }).catch((error: Error) => {
        throw this.#fail(UNREACHABLE, error.message);
      });
      if (cluster) return { cluster, link };
    }
    const hsm = clusterId === undefined ? 'HSM' : `HSM of ${clusterId}`;
    throw this.#fail(
      UNREACHABLE,
      `No ${hsm} in ${link.name} has the address ${addresses.join(' or ')}.`,
    );
  }

  #readMtls(): Access['mtls'] {
    const { client_cert_hsm_tls_path: certificate, client_key_hsm_tls_path: key } = this.#config;
    if (certificate === undefined && key === undefined) return undefined;
    return {
      certificate: this.#readFile('client_cert_hsm_tls_path', readCertificatesPem),
      privateKey: this.#readFile('client_key_hsm_tls_path', readPrivateKeyPem),
    };
  }

  #readFile(
    key: 'hsm_ca_file' | `client_${'cert' | 'key'}_hsm_tls_path`,
    read: (bytes: Buffer) => string,
  ): string {
    const path = this.#config[key] ?? '';
    try {
      return readInputFile(path, LIMITS.certificate_file_max_bytes, read);
    } catch (error) {
      const reason = describeFileFailure(error as Error);
      const message = `Could not read configuration-referenced file ${key} at location ${path}`;
      const advice = adviseOnPath(path);
      if (advice) throw this.#fail(`${message}: ${reason}`, `${advice}.`, 'KeyspanConfig');
      throw new KeyspanError('KeyspanConfig', `${message}: ${reason}`, { cause: error });
    }
  }

  /** The application gets AWS's message, and only the log adds the reason. */
  #fail(message: string, reason: string, code: ErrorCode = 'KeyspanConnection'): KeyspanError {
    this.#log.write('error', `${message}: ${reason}`);
    return new LoggedError(code, message);
  }
}
