import type { Server as HttpServer } from 'node:http';
import type { ListenOptions, Server, Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { chmodSync, rmSync } from 'node:fs';
import { LIMITS } from '../limits.js';

/**
 * Resolves once the server accepts connections.
 * @throws the system error if it cannot listen
 */
export const listen = (server: Server, at: ListenOptions): Promise<void> =>
  new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(at, resolve);
  });

const LISTEN_FAILURES: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use',
  EADDRNOTAVAIL: 'this machine has no such address',
  EACCES: 'this user may not open that port',
  ENOTFOUND: 'the name cannot be resolved',
  EAI_AGAIN: 'the name cannot be resolved',
};

/** Says why `listen` failed on a TCP port. */
export function describeListenFailure(error: unknown): string {
  const { code = '', message } = error as NodeJS.ErrnoException;
  return LISTEN_FAILURES[code] ?? message;
}

/** Whether a listen address is reachable only from this machine. */
export const isLoopback = (address: string): boolean =>
  address === 'localhost' || address === '::1' || address.startsWith('127.');

/** Whether a listen address is a wildcard for all of this machine's addresses. */
export const isWildcardAddress = (address: string): boolean =>
  address === '0.0.0.0' || address === '::';

/** The address at which this machine's own clients reach a listener. */
export const toLocalHost = (address: string): string =>
  isWildcardAddress(address) ? '127.0.0.1' : address;

/** The addresses of all network interfaces, including the loopback interface. */
export const listOwnAddresses = (): string[] =>
  Object.values(networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address));

const MAPPED = '::ffff:';

/** A client's IP address. An IPv6 socket reports the IPv4 address 10.0.0.1 as `::ffff:10.0.0.1`. */
export const getPeerAddress = ({
  remoteAddress: address,
}: Pick<Socket, 'remoteAddress'>): string | undefined =>
  address?.startsWith(MAPPED) ? address.slice(MAPPED.length) : address;

/** Formats HOST:PORT, putting an IPv6 address in brackets. */
export const formatAddress = (host: string, port: number): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`;

export const originAt = (scheme: 'http' | 'https', host: string, port: number): string =>
  `${scheme}://${formatAddress(host, port)}`;

/** The size of `sun_path` on macOS. */
const MACOS_SOCKET_PATH_BYTES = 104;

/** The longest path of a unix socket, without its final NUL. */
export const getSocketPathMaxBytes = (): number =>
  (process.platform === 'darwin' ? MACOS_SOCKET_PATH_BYTES : LIMITS.socket_path_max_bytes) - 1;

/**
 * Listens on a unix socket that only this user can open, replacing any stale socket. A server that
 * is listening already moves there, and keeps its connections.
 */
export async function listenPrivately(server: Server, path: string): Promise<void> {
  if (server.listening) server.close();
  rmSync(path, { force: true });
  await listen(server, { path });
  chmodSync(path, 0o600);
}

/** Stops accepting requests and gives those in progress a moment to complete. */
export async function closeHttp(server: HttpServer): Promise<void> {
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  server.closeIdleConnections();
  setTimeout(() => server.closeAllConnections(), LIMITS.close_grace_ms).unref();
  await closed;
}
