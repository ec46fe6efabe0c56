import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { findCluster, type FoundCluster } from '../client/address-lookup.js';
import { KeyspanError } from '../core/errors.js';
import { CLIENT_DIR, type Home } from '../core/home-paths.js';
import { findHome } from '../home/find-home.js';
import type { Credentials } from '../protocol/aws/signing.js';
import { ADDRESS_FILE } from '../protocol/keyspan/hsm-addresses.js';
import { callOperator } from '../installation/operator-client.js';
import {
  CA_FILE,
  readInstallRecord,
  RECORD_FILE,
  type InstallRecord,
  type Layout,
} from './layout.js';
import { readClientFolder, type ClientFolder } from '../client/remote/client-folder.js';
import { readPemFile } from '../client/remote/cluster-access.js';
import { tryOr } from '../core/fallback.js';
import { readVariable } from '../core/processes/environment.js';

/** The root's access key unless the installation's settings change it. */
const DEFAULT_KEY: Credentials = { accessKeyId: 'test', secretAccessKey: 'test' };

/**
 * The client's way to its installation: through the home if it can, or else with a client folder,
 * or else through the AWS endpoint. A client inside a home uses only that home.
 */
export class InstallationLink {
  readonly folder: ClientFolder | undefined;
  readonly #layout: Layout;
  readonly #record: InstallRecord;
  readonly #home: Home | undefined;
  readonly #endpoint: string;

  /**
   * @param endpoint the AWS endpoint of another installation than the one that `install` named
   * @throws KeyspanError KeyspanConfig
   */
  constructor(layout: Layout, endpoint?: string) {
    const record = readInstallRecord(layout);
    if (!record) {
      const message = `${layout.path(RECORD_FILE)} is missing. Install the client again.`;
      throw new KeyspanError('KeyspanConfig', message);
    }
    this.#layout = layout;
    this.#record = record;
    const home = endpoint === undefined && record.home ? findHome(record.home) : undefined;
    const usesHome = home && (layout.isInHome || existsSync(join(home.public, ADDRESS_FILE)));
    this.#home = usesHome ? home : undefined;
    const folder = this.#home ? undefined : findFolder(layout, record);
    const isElsewhere = endpoint !== undefined && !isSameHost(endpoint, folder?.tunnel);
    this.folder = isElsewhere ? undefined : folder;
    this.#endpoint = this.folder?.tunnel ?? endpoint ?? record.endpoint;
  }

  /** Whether the client is inside a stopped home. A copy may be listening at its addresses. */
  get isInStoppedHome(): boolean {
    return (
      this.#home !== undefined && this.#layout.isInHome && !existsSync(this.#home.daemonRecord)
    );
  }

  /** How messages refer to the installation. */
  get name(): string {
    return `the Keyspan installation at ${this.#home?.root ?? this.#endpoint}`;
  }

  /** The one source to look addresses up in. The other is set so that no variable can name one. */
  get sources(): {
    readonly home: string;
    readonly awsEndpoint: string;
    readonly tunnel?: string | undefined;
  } {
    if (this.#home) return { home: this.#home.root, awsEndpoint: '' };
    return { home: this.#layout.prefix, awsEndpoint: this.#endpoint, tunnel: this.folder?.tunnel };
  }

  /**
   * @param caFile the cluster's CA, which is often the installation's too
   * @throws KeyspanError as `findCluster`
   */
  find(
    wanted: { address?: string; clusterId?: string | undefined },
    caFile: string,
  ): Promise<FoundCluster | undefined> {
    const files = this.#endpoint.startsWith('https:') ? [caFile, this.#layout.path(CA_FILE)] : [];
    const authorities = files.map((path) => tryOr(() => readPemFile(path), ''));
    const ca = [this.#record.ca ?? '', ...authorities].join('');
    return findCluster({ ...wanted, ...this.sources, ca });
  }

  /** The access key that lets this machine connect to the ENIs, in place of a security group. */
  async credentials(): Promise<Credentials> {
    if (this.#record.accessKey) return this.#record.accessKey;
    const shown =
      this.#home && (await callOperator(this.#home, 'Credentials').catch(() => undefined));
    return shown?.rootAccessKey ?? DEFAULT_KEY;
  }
}

const isSameHost = (...urls: (string | undefined)[]): boolean =>
  new Set(urls.map((url) => tryOr(() => new URL(url ?? '').host, url))).size === 1;

/** The variable comes first, because the folder may have been moved since `install`. */
function findFolder({ prefix }: Layout, record: InstallRecord): ClientFolder | undefined {
  const named = readVariable(CLIENT_DIR);
  if (named !== undefined) return readClientFolder(named);
  if (record.clientDir === undefined) return undefined;
  if (readVariable('KEYSPAN_ENDPOINTS') === undefined) return readClientFolder(record.clientDir);
  // a test under `keyspan run` must not reach shared staging
  const message =
    `The client in ${prefix} belongs to ${record.endpoint}, but the environment has the ` +
    `variables of a local installation. Use the client of --cloudhsm, or set ${CLIENT_DIR}.`;
  throw new KeyspanError('KeyspanConfig', message);
}
