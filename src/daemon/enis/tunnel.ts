// HTTP CONNECT on the AWS endpoint's port (src/websocket/DESIGN.md, "The tunnel").
import type { Socket } from 'node:net';
import { getEniIp } from '../../cluster/records/cluster.js';
import type { Member } from '../../cluster/records/member.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { HsmId } from '../../core/ids.js';
import { toLocalHost } from '../../core/network/server.js';
import { WEBSOCKET_PORT } from '../../protocol/keyspan/client-frames.js';
import { parseAddress } from '../../settings/setting-types.js';
import { refuse, unavailable, type Refusal } from '../../websocket/refusal.js';
import type { DaemonContext } from '../context.js';
import type { ClusterEnis } from './cluster-enis.js';

export interface TunnelParts extends Pick<DaemonContext, 'locateEni'> {
  readonly clusters: { readonly all: readonly ServedCluster[] };
  /** the names and addresses of this machine */
  readonly names: readonly string[];
  readonly findEnis: (cluster: ServedCluster) => ClusterEnis | undefined;
}

interface Destination {
  readonly cluster: ServedCluster;
  /** absent if the client has named only the cluster */
  readonly hsm?: HsmId;
}

const UNKNOWN: Refusal = {
  status: 403,
  code: 'KeyspanRefused',
  message: 'This installation has no such cluster or HSM, and its tunnel leads nowhere else.',
};
const AMBIGUOUS: Refusal = {
  status: 409,
  code: 'KeyspanRefused',
  message: `HSMs of several clusters have this address. Ask for CLUSTER_ID:${WEBSOCKET_PORT}.`,
};

/**
 * Hands a client's socket to the listener of an ENI. The target only selects among those listeners,
 * and is never dialled.
 * @param target HOST:PORT of the request
 * @returns whether an ENI has taken the socket
 */
export function enterTunnel(parts: TunnelParts, target: string, socket: Socket): boolean {
  const [destination, another] = findDestinations(parts, target);
  if (!destination || another) {
    refuse(socket, another ? AMBIGUOUS : UNKNOWN);
    return false;
  }
  const { cluster, hsm } = destination;
  const listener = parts.findEnis(cluster)?.pickListener(hsm);
  if (!listener) {
    refuse(socket, unavailable(`${hsm ?? cluster.id} accepts no clients here at the moment.`));
    return false;
  }
  socket.write('HTTP/1.1 200 Connection Established\r\n\r\n');
  listener.adopt(socket);
  return true;
}

function findDestinations(parts: TunnelParts, target: string): Destination[] {
  const { host, port } = parseAddress(target.toLowerCase()) ?? {};
  if (host === undefined || port === undefined) return [];
  const { all } = parts.clusters;
  const named = all.find(({ id }) => id === host && port === WEBSOCKET_PORT);
  if (named) return [{ cluster: named }];
  return all.flatMap((cluster) => {
    const member = cluster.members.find((candidate) => isAt(parts, candidate, host, port));
    return member ? { cluster, hsm: member.id } : [];
  });
}

/** An ENI is known by its address in the VPC, and by the addresses at which it listens. */
function isAt(parts: TunnelParts, member: Member, host: string, port: number): boolean {
  const { record } = member;
  if (port === WEBSOCKET_PORT && host === getEniIp(record)) return true;
  if (port !== record.eniPort) return false;
  const hosts = [record.eniIp, toLocalHost(parts.locateEni?.(member).host ?? record.eniIp)];
  // in the mode `ports`, the port alone tells the ENIs apart
  if (port !== WEBSOCKET_PORT) hosts.push(...parts.names);
  return hosts.some((name) => name.toLowerCase() === host);
}
