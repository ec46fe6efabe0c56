import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import type { FoundCluster } from '../client/address-lookup.js';
import { deadlineIn, pause, waitUntil, type Deadline } from '../core/deadline.js';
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
import {
  explainFailure,
  isNotListening,
  NOT_LISTENING,
  UNREACHABLE,
} from './connection-failure.js';
import { InstallationLink } from './installation-link.js';
import { CA_FILE, type Component, type Layout } from './layout.js';
import { formatClusterUrl } from '../client/remote/client-folder.js';
import { findFolderAccess } from '../client/remote/cluster-access.js';

interface KeyPair {
  readonly certificate: string;
  readonly privateKey: string;
}

/** A client folder's certificate, or an access key with the certificate for mutual TLS, if any. */
type Identity =
  | (KeyPair & { readonly credentials?: undefined; readonly mtls?: undefined })
  | { readonly credentials: Credentials; readonly mtls: KeyPair | undefined };

/** What a client needs to connect to a cluster's ENIs. */
export type Access = Identity &
  InstallationLink['sources'] & {
    readonly endpoints: readonly string[];
    readonly ca: string;
  };

type Located = Pick<FoundCluster, 'id' | 'endpoints'>;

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

/** A connection has only one certificate, so with mutual TLS an access key must name the caller. */
async function chooseIdentity(
  link: InstallationLink,
  mtls: KeyPair | undefined,
): Promise<Identity> {
  if (mtls || !link.folder) return { mtls, credentials: await link.credentials() };
  const { certificate, privateKey } = link.folder;
  return { certificate, privateKey };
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
    if (this.#id !== undefined) return this.#id;
    const link = this.#openLink();
    const cluster = this.#findImplied(link) ?? (await this.#lookUp(link, this.#readAddresses()));
    return (this.#id = cluster.id);
  }

  /**
   * Connects to the ENIs that the installation names. The configured addresses are never dialled.
   * @throws KeyspanError with AWS's messages
   */
  async connect<T>(open: (access: Access) => Promise<T>): Promise<T> {
    const link = this.#openLink();
    const implied = this.#findImplied(link);
    const addresses = implied ? [] : this.#readAddresses();
    const findCa = this.#prepareCa(link);
    const mtls = this.#readMtls();
    const cluster = implied ?? (await this.#lookUp(link, addresses));
    this.#id = cluster.id;
    const { endpoints } = cluster;
    this.#log.write('debug', `The HSMs of ${cluster.id} listen at ${endpoints.join(', ')}`);
    await this.#waitForHome(link);
    const identity = await chooseIdentity(link, mtls);
    const access = { ...link.sources, ...identity, endpoints, ca: await findCa(cluster.id) };
    const connection = await this.#keepTrying(open, access);
    this.#log.write('info', `Connected to ${cluster.id}${mtls ? ' with mutual TLS' : ''}`);
    return connection;
  }

  #openLink(): InstallationLink {
    return new InstallationLink(this.#layout, this.#config.keyspan_endpoint);
  }

  /** With a client folder, a component that has never been configured uses the default cluster. */
  #findImplied({ folder }: InstallationLink): Located | undefined {
    const isUnconfigured = this.#config.servers[0]?.hostname === PLACEHOLDER;
    if (!isUnconfigured || folder?.cluster === undefined) return undefined;
    const { cluster: id, region } = folder;
    return { id, endpoints: [formatClusterUrl({ id, region })] };
  }

  /**
   * Reads the CA's file now, because AWS's client reports its files before it connects. A client
   * folder takes the place of the default file, if that is missing.
   */
  #prepareCa({ folder }: InstallationLink): (cluster: string) => Promise<string> {
    const path = this.#config.hsm_ca_file;
    if (folder && path === this.#layout.path(CA_FILE) && !existsSync(path)) {
      return async (cluster) => (await findFolderAccess(folder, cluster)).ca;
    }
    const ca = this.#readFile('hsm_ca_file', readCertificatesPem);
    return async () => ca;
  }

  /** Gives a home that is restarting as much time as an ENI. */
  async #waitForHome(link: InstallationLink): Promise<void> {
    const timing = { deadline: this.#chooseDeadline(), pollMs: LIMITS.client_backoff_first_ms };
    const isRunning = await waitUntil(() => !link.isInStoppedHome, timing);
    if (!isRunning) throw this.#fail(UNREACHABLE, NOT_LISTENING);
  }

  #chooseDeadline(): Deadline {
    return deadlineIn(this.settings.retries ? LIMITS.client_eni_wait_ms : 0);
  }

  /** ENIs begin to listen a moment after their cluster is initialized or their HSM restarts. */
  async #keepTrying<T>(open: (access: Access) => Promise<T>, access: Access): Promise<T> {
    const deadline = this.#chooseDeadline();
    const beforeRetry = (): Promise<void> => pause(LIMITS.client_backoff_first_ms);
    const attempt = {
      caFile: this.#config.hsm_ca_file,
      usesAccessKey: access.credentials !== undefined,
    };
    return await retry(() => open(access), { when: isNotListening, deadline, beforeRetry }).catch(
      (error: unknown) => {
        throw this.#fail(...explainFailure(error, attempt));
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
  async #lookUp(link: InstallationLink, addresses: readonly string[]): Promise<Located> {
    const { cluster_id: clusterId, hsm_ca_file: caFile } = this.#config;
    for (const address of addresses) {
      const cluster = await link.find({ address, clusterId }, caFile).catch((error: Error) => {
        throw this.#fail(UNREACHABLE, error.message);
      });
      if (cluster) return cluster;
    }
    const hsm = clusterId === undefined ? 'HSM' : `HSM of ${clusterId}`;
    throw this.#fail(
      UNREACHABLE,
      `No ${hsm} in ${link.name} has the address ${addresses.join(' or ')}.`,
    );
  }

  #readMtls(): KeyPair | undefined {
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
