import { readFile } from 'node:fs/promises';
import type { ConnectOptions, KeyspanClient } from '../client/client.js';
import { KeyspanError } from '../core/errors.js';
import { CLIENT_DIR, findClientFolderPath, type Home } from '../core/home-paths.js';
import { findHome } from '../home/find-home.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import { callOperator } from './operator-client.js';
import { getCredentialSource, type CallerOptions } from './caller.js';
import { LIMITS } from '../core/limits.js';

export type ConnectionKind = Pick<ConnectOptions, 'subprotocol' | 'isSetUp'>;

interface EntryOptions extends CallerOptions {
  /** the region of KMS requests; by default the cluster's */
  readonly region?: string | undefined;
}

/**
 * Connects with the client folder, if there is one. Otherwise it connects to a home's cluster,
 * using the home's client certificate or the caller named by `--as`.
 * @throws any error from `callOperator` or `KeyspanClient.connect`; KeyspanError KeyspanConfig if
 * the certificates cannot be read, KeyspanUsage for an unknown caller
 */
export async function connectToCluster(
  options: EntryOptions,
  how: ConnectionKind,
): Promise<KeyspanClient> {
  const folder = findClientFolderPath(options.home);
  if (folder !== undefined) return await connectWithFolder(folder, options, how);
  const home = findHome(options.home);
  const credentials = options.as === undefined ? undefined : getCredentialSource(home, options.as);
  const { cluster } = options;
  const [status, { ca, ...certificate }, named, client] = await Promise.all([
    callOperator(home, 'Status'),
    readPems(home),
    cluster === undefined ? undefined : callOperator(home, 'ClusterEndpoints', { cluster }),
    // the help and completion load this file too, and need neither TLS nor WebSocket
    import('../client/client.js'),
  ]);
  return await client.KeyspanClient.connect({
    endpoints: selectRegion(named?.websocket ?? orderEndpoints(status), options.region),
    ca: named?.trustAnchor ?? ca,
    ...(credentials ? { credentials } : certificate),
    ...how,
    connectTimeoutMs: 0,
  });
}

async function connectWithFolder(
  path: string,
  { as, cluster, region }: EntryOptions,
  how: ConnectionKind,
): Promise<KeyspanClient> {
  if (as !== undefined) {
    const message = `--as cannot be used with ${CLIENT_DIR}, whose certificate names the caller.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  const { readClientFolder } = await import('../client/remote/client-folder.js');
  const { findFolderAccess } = await import('../client/remote/cluster-access.js');
  const client = await import('../client/client.js');
  const access = await findFolderAccess(readClientFolder(path), cluster);
  return await client.KeyspanClient.connect({
    ...access,
    endpoints: selectRegion(access.endpoints, region),
    ...how,
    // behind a load balancer, the next attempt may reach a machine that has an ENI
    connectTimeoutMs: LIMITS.client_eni_wait_ms,
  });
}

/** Every ENI serves KMS in all regions. The path selects one for the whole connection. */
function selectRegion(endpoints: readonly string[], region: string | undefined): readonly string[] {
  if (region === undefined) return endpoints;
  return endpoints.map((endpoint) => new URL(`/v1/${region}`, endpoint).href);
}

async function readPems(
  home: Home,
): Promise<{ ca: string; certificate: string; privateKey: string }> {
  const paths = [home.customerCa, home.clientCertificate, home.clientKey];
  try {
    const [ca = '', certificate = '', privateKey = ''] = await Promise.all(
      paths.map((path) => readFile(path, 'utf8')),
    );
    if (![ca, certificate, privateKey].every((text) => text.includes('-----END'))) {
      throw new Error('a file is empty or cut off');
    }
    return { ca, certificate, privateKey };
  } catch (cause) {
    // if no daemon is running, report that instead
    await callOperator(home, 'Status');
    const message = `${home.root}: the certificates cannot be read. A restart writes them again.`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}

/** Puts ENIs of active HSMs first, in random order, so that commands are spread over them. */
export function orderEndpoints(
  status: Pick<InstallationStatus, 'cluster' | 'endpoints'>,
  random: () => number = Math.random,
): string[] {
  const active = (status.cluster?.hsms ?? [])
    .filter(({ state }) => state === 'ACTIVE')
    .map(({ eniIp }) => eniIp);
  const ranked = status.endpoints.websocket.map((endpoint) => ({
    endpoint,
    rank: (active.includes(new URL(endpoint).hostname) ? 0 : 1) + random(),
  }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ endpoint }) => endpoint);
}
