// An HSM's `EniIp` is an address of its subnet, which may belong to another host on this machine's
// network. Clients therefore ask the installation where the HSM listens, and never dial `EniIp`.
import { isIPv4 } from 'node:net';
import { KeyspanError } from '../core/errors.js';
import { formatAddress, isLoopback, isWildcardAddress } from '../core/network/server.js';
import type { HsmAddress, HsmAddresses } from '../protocol/keyspan/hsm-addresses.js';
import {
  readAddresses,
  requireNoneIsPrivate,
  type AddressSources,
  type KnownAddresses,
} from './address-sources.js';
import { requireKnownOptions } from './calls/arguments.js';
import { formatClusterUrl } from './remote/client-folder.js';

export interface LookupOptions extends AddressSources {
  /** selects the cluster, if HSMs of several clusters have the same address */
  readonly clusterId?: string | undefined;
  /**
   * Tunnels the connections to the ENIs through this AWS endpoint, given as `http://HOST:PORT`. A
   * client needs a certificate to use the tunnel.
   */
  readonly tunnel?: string | undefined;
}

export interface FoundCluster {
  readonly id: string;
  readonly region: string;
  /**
   * the `wss://` URL of each HSM. If you passed `address`, that HSM comes first. With `tunnel`,
   * there is one URL for the whole cluster
   */
  readonly endpoints: readonly string[];
  /**
   * the `EniIp` of each HSM, without duplicates. Connect to `endpoints`, never to these addresses
   */
  readonly addresses: readonly string[];
}

const LOOKUP_OPTIONS = ['address', 'clusterId', 'tunnel', 'home', 'awsEndpoint', 'ca'];

/** CloudHSM's ports, or none. An endpoint with another port is not an HSM's `EniIp`. */
const HSM_PORTS: ReadonlySet<string> = new Set(['', '2223', '2224', '2225']);

/**
 * Finds a cluster by `clusterId`, by `address` (the `EniIp` of one of its HSMs), or by both.
 * @returns undefined if there is no such HSM
 * @throws KeyspanError KeyspanUsage if several clusters use the address. Throws KeyspanError
 * (KeyspanConnection) if the installation or the HSM cannot be reached
 */
export async function findCluster(
  options: LookupOptions & { readonly address?: string | undefined },
): Promise<FoundCluster | undefined> {
  const given = requireKnownOptions('findCluster', options, LOOKUP_OPTIONS);
  const { address, clusterId, tunnel } = given;
  const sources = { ...given, awsEndpoint: given.awsEndpoint ?? tunnel };
  const known = await readAddresses(sources, (all) => select(all, address, clusterId).length > 0);
  const hsm = known && requireOneCluster(select(known, address, clusterId), '--cluster-id');
  if (!known || !hsm) return undefined;
  const { cluster: id, region } = hsm;
  const others = select(known, undefined, id).filter((one) => one !== hsm);
  const endpoints = tunnel
    ? [formatClusterUrl({ id, region })]
    : [hsm, ...others].map((one) => `wss://${locate(one, known)}/v1/${region}`);
  const addresses = [...new Set([hsm, ...others].map(({ eniIp }) => eniIp))];
  return { id, region, endpoints, addresses };
}

/**
 * Replaces each `EniIp` in a list of endpoints by the address on which its HSM listens, and drops
 * those of deleted HSMs. Addresses that no installation here uses are left as they are.
 * @throws KeyspanError KeyspanUsage if an address is ambiguous, KeyspanConnection if none is left
 */
export async function resolveEndpoints(
  endpoints: readonly string[],
  options: LookupOptions,
): Promise<string[]> {
  const addresses = endpoints.flatMap((endpoint) => parseEniIp(endpoint) ?? []);
  // the tunnel knows the private addresses, and dials none
  if (addresses.length === 0 || options.tunnel !== undefined) return [...endpoints];
  const hasAnswer = (all: HsmAddresses): boolean => addresses.some((ip) => isListed(all, ip));
  const known = await readAddresses(options, hasAnswer);
  const resolved = endpoints.flatMap((one) => resolve(one, known, options.clusterId) ?? []);
  const unknown = addresses.filter((ip) => !known || !isListed(known, ip));
  if (options.clusterId === undefined) await requireNoneIsPrivate(unknown);
  if (resolved.length > 0) return resolved;
  const hsm = options.clusterId === undefined ? 'HSM' : `HSM of ${options.clusterId}`;
  throw new KeyspanError('KeyspanConnection', `No ${hsm} has the address ${addresses.join(', ')}.`);
}

function resolve(
  endpoint: string,
  known: KnownAddresses | undefined,
  clusterId: string | undefined,
): string | undefined {
  const address = parseEniIp(endpoint);
  if (address === undefined) return endpoint;
  if (!known || !isListed(known, address)) return clusterId === undefined ? endpoint : undefined;
  const hsm = requireOneCluster(select(known, address, clusterId), '--cluster');
  if (!hsm) return undefined;
  const url = new URL(endpoint);
  url.host = locate(hsm, known);
  return url.href;
}

/** The address in an endpoint, if it may be an `EniIp` that must not be dialled. */
function parseEniIp(endpoint: string): string | undefined {
  if (!URL.canParse(endpoint)) return undefined;
  const { hostname: host, port } = new URL(endpoint);
  const isLocal = isLoopback(host) || isWildcardAddress(host);
  return isIPv4(host) && !isLocal && HSM_PORTS.has(port) ? host : undefined;
}

const isListed = ({ hsms, retired }: HsmAddresses, address: string): boolean =>
  hsms.some(({ eniIp }) => eniIp === address) || retired.includes(address);

const select = (
  { hsms }: HsmAddresses,
  address: string | undefined,
  clusterId: string | undefined,
): HsmAddress[] =>
  hsms.filter(
    ({ eniIp, cluster }) => eniIp === (address ?? eniIp) && cluster === (clusterId ?? cluster),
  );

/** @param option chooses the cluster: `--cluster-id` in AWS's client, `--cluster` in `keyspan` */
function requireOneCluster(
  hsms: readonly HsmAddress[],
  option: '--cluster' | '--cluster-id',
): HsmAddress | undefined {
  const clusters = [...new Set(hsms.map(({ cluster }) => cluster))];
  if (clusters.length <= 1) return hsms[0];
  const message =
    `The address ${hsms[0]?.eniIp} is ambiguous, because it is in use in ` +
    `${clusters.join(' and ')}. Choose one with ${option} (clusterId in the client library).`;
  throw new KeyspanError('KeyspanUsage', message);
}

/** Returns `HOST:PORT` at which this machine reaches an HSM. */
function locate({ id, host, port }: HsmAddress, { via }: KnownAddresses): string {
  if (isWildcardAddress(host)) return `${via}:${port}`;
  if (!isLoopback(host) || isLoopback(via) || via === '[::1]') return formatAddress(host, port);
  const message =
    `${id} listens only on the loopback interface of ${via}. For clients on other machines, ` +
    'set KEYSPAN_CLIENT_DIR to a folder from keyspan cert issue, or start that installation with ' +
    '--eni-mode ports and --bind.';
  throw new KeyspanError('KeyspanConnection', message);
}
