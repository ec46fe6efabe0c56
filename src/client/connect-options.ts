import { KeyspanError } from '../core/errors.js';
import type { Subprotocol } from '../protocol/keyspan/client-frames.js';
import type { LookupOptions } from './address-lookup.js';
import type { ClientIdentity } from './connection/connection.js';
import { usageError } from './calls/arguments.js';
import { findClientFolder, objectToTunnelUrl, readClientFolder } from './remote/client-folder.js';
import {
  completePaths,
  findFolderAccess,
  readVariableAccess,
  type ClusterAccess,
} from './remote/cluster-access.js';

/** Which cluster to connect to, and how. `ClientIdentity` holds the credentials. */
export interface ConnectOptions extends LookupOptions {
  /**
   * The URL of each ENI, as `wss://ADDRESS:PORT/v1/REGION`. The client uses the first one that it
   * can reach. It then discovers the other ENIs by itself. `ADDRESS` can also be an HSM's private
   * address, such as 10.42.0.10.
   */
  readonly endpoints: readonly string[];
  /** the CA that signed the cluster's certificate (`customerCA.crt`), in PEM or DER */
  readonly ca: string | Uint8Array;
  /** CBOR by default. With JSON, `call` takes and returns blobs in base64. */
  readonly subprotocol?: Subprotocol;
  /** how long a request may take, including retries; 15 s by default */
  readonly requestTimeoutMs?: number;
  /**
   * how long `connect` keeps trying. The default is 10 s, or up to 10 minutes if the ENIs are
   * reachable but slow. Every ENI gets one attempt, even after this time. If you set this option,
   * a credential provider may take 10 s longer.
   */
  readonly connectTimeoutMs?: number;
  /** the client abandons an ENI that is silent for this long; 3 s by default, or `Infinity` */
  readonly silenceMs?: number;
  /** the exact common name that the cluster's certificate must have */
  readonly hsmName?: string;
  /** @internal */
  readonly isSetUp?: boolean;
  /**
   * The client's certificate chain and private key for mutual TLS. The chain must lead to one of
   * the cluster's trust anchors. If you pass `mtls`, also pass `credentials`.
   */
  readonly mtls?:
    | { readonly certificate: string | Uint8Array; readonly privateKey: string | Uint8Array }
    | undefined;
}

export type ClientOptions = ConnectOptions & ClientIdentity;

/**
 * The options of `connect` when you omit `endpoints`. The client reads the cluster's address and
 * the credentials from the folder `clientDir`. If no folder is set, the client uses the variables
 * that `keyspan env` prints. Options that you pass take precedence.
 */
export interface EnvironmentOptions extends Partial<
  Omit<ConnectOptions, 'endpoints' | 'home' | 'awsEndpoint'>
> {
  readonly endpoints?: undefined;
  /** a folder that `keyspan cert issue --out` created; by default `KEYSPAN_CLIENT_DIR` */
  readonly clientDir?: string | undefined;
  /**
   * an access key to use instead of the client certificate. To combine it with `tunnel`, you also
   * need `mtls`
   */
  readonly credentials?: ClientIdentity['credentials'];
}

export type CompleteOptions = ClientOptions & {
  /** the client folder from which the certificate was read */
  readonly certificateFolder?: string | undefined;
};

/**
 * Adds what the environment says, and checks that the options fit together.
 * @param urls replace the endpoints of the environment
 * @throws KeyspanError KeyspanUsage, KeyspanConfig, KeyspanConnection
 */
export async function completeOptions(
  given: ClientOptions | EnvironmentOptions,
  urls?: readonly string[],
): Promise<CompleteOptions> {
  if (given.endpoints && 'clientDir' in given && given.clientDir !== undefined) {
    throw usageError('give either endpoints or clientDir');
  }
  const options = given.endpoints === undefined ? await addEnvironment(given, urls) : given;
  if (options.endpoints.length === 0) {
    throw new KeyspanError('KeyspanConnection', 'there is no endpoint to connect to');
  }
  if ((options.certificate === undefined) === (options.credentials === undefined)) {
    throw usageError('give either a certificate with its privateKey, or credentials');
  }
  if (options.mtls && options.credentials === undefined) {
    throw usageError('mtls needs credentials, which identify the caller');
  }
  if (options.tunnel !== undefined) {
    const objection = objectToTunnelUrl(options.tunnel);
    if (objection) throw usageError(`tunnel ${objection}`);
  }
  return options;
}

async function addEnvironment(
  given: EnvironmentOptions,
  urls: readonly string[] | undefined,
): Promise<CompleteOptions> {
  const own = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  if ('home' in own || 'awsEndpoint' in own)
    throw usageError('home and awsEndpoint need endpoints');
  const { certificate, privateKey, path, ...cluster } = await findAccess(given, urls);
  const { credentials } = given;
  const certificateFolder = 'certificate' in own ? undefined : path;
  const identity = credentials ? { credentials } : { certificate, privateKey, certificateFolder };
  return { ...cluster, ...identity, ...own };
}

async function findAccess(
  { clientDir, clusterId }: EnvironmentOptions,
  urls: readonly string[] | undefined,
): Promise<ClusterAccess & { readonly path?: string }> {
  const folder = clientDir === undefined ? findClientFolder() : readClientFolder(clientDir);
  if (folder) {
    const access = { ...(await findFolderAccess(folder, clusterId)), path: folder.path };
    return urls ? { ...access, endpoints: completePaths(urls, access.endpoints[0]) } : access;
  }
  if (clusterId === undefined) return readVariableAccess(urls);
  throw usageError('clusterId needs endpoints or a client folder; or use keyspan env --cluster');
}
