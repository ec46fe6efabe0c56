// Asks Linux about the client's end of a TCP connection from this machine.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer, isIP, type AddressInfo } from 'node:net';
import { endianness } from 'node:os';
import { deadlineIn, within } from '../core/deadline.js';
import type { ClientSocket } from '../core/faults/application-faults.js';
import { tryOr } from '../core/fallback.js';
import { ownUserId } from '../core/home-paths.js';
import { LIMITS } from '../core/limits.js';
import { listen } from '../core/network/server.js';
import { loadKoffiBinary } from '../core/files/optional-package.js';
import { parseIpAddress, unmapAddress } from '../core/text/addresses.js';

export interface ClientEnd {
  readonly inode: number;
  /** of the user who opened it */
  readonly uid: number;
}

interface Address {
  /** 4 or 16 */
  readonly bytes: Uint8Array;
  readonly port: number;
}

// from sock_diag(7)
const [AF_INET, AF_INET6, AF_NETLINK] = [2, 10, 16];
const SOCK_DGRAM_CLOEXEC = 2 | 0o2_000_000;
const NETLINK_SOCK_DIAG = 4;
const SOCK_DIAG_BY_FAMILY = 20;
const NLM_F_REQUEST = 1;
const IPPROTO_TCP = 6;
const MSG_DONTWAIT = 0x40;
const TCP_LISTEN = 10;
const REQUEST_BYTES = 72;
const REPLY_BYTES = 1_024;
const STATE_AT = 17;
const UID_AT = 80;
const INODE_AT = 84;

type Exchange = (request: Uint8Array) => ArrayBuffer | undefined;

let exchange: Exchange | undefined;
let opening: Promise<void> | undefined;

/**
 * Lets `findClientEnd` ask the kernel for one connection. Without this, or in a sandbox that lacks
 * sock_diag, it reads the list of all connections, which takes several milliseconds.
 */
export const openSocketLookup = (): Promise<void> => (opening ??= open().catch(() => undefined));

async function open(): Promise<void> {
  if (process.platform !== 'linux') return;
  loadKoffiBinary();
  const { default: koffi } = await import('koffi');
  const libc = koffi.load(null);
  const call = (declaration: string) => libc.func(declaration) as (...all: unknown[]) => number;
  const send = call('long send(int, const void *, size_t, int)');
  const receive = call('long recv(int, void *, size_t, int)');
  const fd = call('int socket(int, int, int)')(AF_NETLINK, SOCK_DGRAM_CLOEXEC, NETLINK_SOCK_DIAG);
  if (fd < 0) return;
  const reply = new Uint8Array(REPLY_BYTES);
  exchange = (request) => {
    send(fd, request, request.length, 0);
    // the kernel has answered by the time that send returns
    return receive(fd, reply, reply.length, MSG_DONTWAIT) > INODE_AT ? reply.buffer : undefined;
  };
}

/** @returns undefined unless a process in this network namespace still has that end open */
export function findClientEnd(socket: ClientSocket): ClientEnd | undefined {
  const client = readAddress(socket.remoteAddress, socket.remotePort);
  const server = readAddress(socket.localAddress, socket.localPort);
  if (!client || !server) return undefined;
  const found = askKernel(client, server) ?? searchConnections(client, server);
  // a socket that its program has closed has the inode 0, and may seem to be root's
  return found?.inode ? found : undefined;
}

let trial: Promise<boolean> | undefined;

/** Whether this system says who has opened a connection. It is tried once, with one of our own. */
export const canFindClientEnds = (): Promise<boolean> =>
  (trial ??= tryOwnConnection().catch(() => false));

async function tryOwnConnection(): Promise<boolean> {
  if (process.platform !== 'linux') return false;
  await openSocketLookup();
  const server = createServer((accepted) => accepted.on('error', () => undefined).unref());
  await listen(server, { host: '127.0.0.1', port: 0 });
  const { address: localAddress, port: localPort } = server.address() as AddressInfo;
  const client = connect(localPort, localAddress);
  try {
    await within(once(client, 'connect'), deadlineIn(LIMITS.handshake_timeout_ms), 'connecting');
    const { localAddress: remoteAddress, localPort: remotePort } = client;
    const end = findClientEnd({ localAddress, localPort, remoteAddress, remotePort });
    return end?.uid === ownUserId();
  } finally {
    client.destroy();
    server.close();
  }
}

function readAddress(text = '', port = 0): Address | undefined {
  return isIP(text) ? { bytes: parseIpAddress(unmapAddress(text)), port } : undefined;
}

/** It misses a socket that is bound to an interface, as one with a link-local address is. */
function askKernel(client: Address, server: Address): ClientEnd | undefined {
  if (!exchange) return undefined;
  // a struct nlmsghdr and a struct inet_diag_req_v2, in which all states and cookies match
  const request = Buffer.from(new ArrayBuffer(REQUEST_BYTES)).fill(0xff, 20, 24).fill(0xff, 64);
  new Uint32Array(request.buffer).set([REQUEST_BYTES]);
  new Uint16Array(request.buffer, 4).set([SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST]);
  request.set([client.bytes.length === 4 ? AF_INET : AF_INET6, IPPROTO_TCP], 16);
  request.writeUInt16BE(client.port, 24);
  request.writeUInt16BE(server.port, 26);
  request.set(client.bytes, 28);
  request.set(server.bytes, 44);
  const reply = exchange(request);
  if (!reply || new Uint16Array(reply, 4)[0] !== SOCK_DIAG_BY_FAMILY) return undefined;
  // without such a connection, the kernel describes whoever listens on the client's port
  if (new Uint8Array(reply)[STATE_AT] === TCP_LISTEN) return undefined;
  const [uid = 0, inode = 0] = new Uint32Array(reply, UID_AT, 2);
  return { uid, inode };
}

const IPV4_IN_IPV6 = Buffer.from('00000000000000000000ffff', 'hex');

/** An IPv6 socket can connect to an IPv4 address, as Java's do. */
const toIpv6 = ({ bytes, port }: Address): Address => ({
  bytes: bytes.length === 4 ? Buffer.concat([IPV4_IN_IPV6, bytes]) : bytes,
  port,
});

const searchConnections = (client: Address, server: Address): ClientEnd | undefined =>
  (client.bytes.length === 4 ? searchTable('tcp', client, server) : undefined) ??
  searchTable('tcp6', toIpv6(client), toIpv6(server));

/** proc_net(5) describes the rows. */
function searchTable(name: string, client: Address, server: Address): ClientEnd | undefined {
  const table = tryOr(() => readFileSync(`/proc/net/${name}`, 'latin1'), '');
  const at = table.indexOf(` ${formatAddress(client)} ${formatAddress(server)} `);
  if (at < 0) return undefined;
  const columns = table.slice(at + 1, table.indexOf('\n', at)).split(/ +/);
  return { uid: Number(columns[6]), inode: Number(columns[8]) };
}

/** The table prints an address as 32-bit numbers in the processor's byte order. */
function formatAddress({ bytes, port }: Address): string {
  const words = Buffer.from(bytes);
  if (endianness() === 'LE') words.swap32();
  return `${words.toString('hex')}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}
