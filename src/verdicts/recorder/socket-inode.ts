// Finds the inode of the client's end of a TCP connection from this machine. Linux only.
import { readFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import type { ClientSocket } from '../../core/faults/application-faults.js';
import { tryOr } from '../../core/fallback.js';

// from sock_diag(7)
const [AF_INET, AF_INET6, AF_NETLINK] = [2, 10, 16];
const SOCK_DGRAM_CLOEXEC = 2 | 0o2_000_000;
const NETLINK_SOCK_DIAG = 4;
const SOCK_DIAG_BY_FAMILY = 20;
const NLM_F_REQUEST = 1;
const IPPROTO_TCP = 6;
const MSG_DONTWAIT = 0x40;
const REQUEST_BYTES = 72;
const REPLY_BYTES = 1_024;
const INODE_AT = 84;

type Exchange = (request: Uint8Array) => ArrayBuffer | undefined;

let exchange: Exchange | undefined;
let opening: Promise<void> | undefined;

/**
 * Lets `findInode` ask the kernel for one connection. Without this, or in a sandbox that lacks
 * sock_diag, it reads the list of all connections, which takes several milliseconds.
 */
export const openSocketLookup = (): Promise<void> => (opening ??= open().catch(() => undefined));

async function open(): Promise<void> {
  if (process.platform !== 'linux') return;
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

export const findInode = (socket: ClientSocket): string | undefined =>
  askKernel(socket) ?? searchConnections(socket);

/** @returns undefined for an IPv6 address other than the loopback's */
function parseAddress(text = ''): number[] | undefined {
  const plain = text.replace(/^::ffff:/, '');
  if (isIPv4(plain)) return plain.split('.').map(Number);
  return text === '::1' ? [...Array.from({ length: 15 }, () => 0), 1] : undefined;
}

function askKernel(socket: ClientSocket): string | undefined {
  const [client, server] = [socket.remoteAddress, socket.localAddress].map(parseAddress);
  if (!exchange || !client || !server) return undefined;
  // a struct nlmsghdr and a struct inet_diag_req_v2, in which all states and cookies match
  const request = Buffer.from(new ArrayBuffer(REQUEST_BYTES)).fill(0xff, 20, 24).fill(0xff, 64);
  new Uint32Array(request.buffer).set([REQUEST_BYTES]);
  new Uint16Array(request.buffer, 4).set([SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST]);
  request.set([client.length === 4 ? AF_INET : AF_INET6, IPPROTO_TCP], 16);
  request.writeUInt16BE(socket.remotePort ?? 0, 24);
  request.writeUInt16BE(socket.localPort ?? 0, 26);
  request.set(client, 28);
  request.set(server, 44);
  const reply = exchange(request);
  if (!reply || new Uint16Array(reply, 4)[0] !== SOCK_DIAG_BY_FAMILY) return undefined;
  return String(new Uint32Array(reply, INODE_AT)[0]);
}

/** The local port of the client's end is the remote port of ours. */
function searchConnections({ localPort, remotePort }: ClientSocket): string | undefined {
  const readPort = (address = ''): number => Number.parseInt(address.split(':')[1] ?? '', 16);
  return ['tcp', 'tcp6']
    .flatMap((name) => tryOr(() => readFileSync(`/proc/net/${name}`, 'latin1'), '').split('\n'))
    .map((row) => row.trim().split(/ +/))
    .find(([, own, peer]) => readPort(own) === remotePort && readPort(peer) === localPort)?.[9];
}
