// Connects PKCS #11 applications on this machine to a remote cluster.
import { once } from 'node:events';
import { existsSync, lstatSync, rmSync } from 'node:fs';
import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { dirname, resolve } from 'node:path';
import type { Duplex } from 'node:stream';
import { isFatal } from '../../client/connection/connection.js';
import { openPkcs11Stream, type Pkcs11StreamOptions } from '../../client/pkcs11-stream.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { getSocketPathMaxBytes } from '../../core/network/server.js';
import { readVariable } from '../../core/processes/environment.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { findHome } from '../../home/find-home.js';
import { findInheritedHome } from '../../home/inherited-home.js';
import { reportRefusedConnections } from '../../core/network/refused-connections.js';
import { printError, note } from '../../terminal/output.js';
import {
  findFolderCluster,
  pump,
  remoteCluster,
  type RemoteOptions,
} from '../../cloudhsm-client/bridge/stdio.js';

export type ForwardOptions = RemoteOptions & {
  /** the path of the socket */
  readonly listen: string;
};

/** only this user's applications may connect */
const UMASK = 0o177;

/**
 * Listens on a socket until the process receives a signal. If the cluster does not respond yet,
 * this is reported and the connection is retried for each application.
 * @param ready called with the socket's path once applications can connect
 * @throws KeyspanError KeyspanUsage, KeyspanConfig, or KeyspanRefused if the path is in use;
 * KeyspanConnection if a certificate is refused with a client folder
 */
export async function forwardApplications(
  options: ForwardOptions,
  ready: (socket: string) => void,
): Promise<void> {
  const folderCluster = await findFolderCluster(options);
  const cluster = folderCluster ?? readNamedCluster(options);
  const failure = await testConnection(cluster);
  // a certificate from the options may become valid when its trust anchor is registered
  if (failure && folderCluster && isFatal(failure)) throw failure;
  if (failure) printError(failure);
  const path = resolve(options.listen);
  requireUsablePath(path);
  await removeStaleSocket(path);
  // a client folder is read again for each application, because it may have been renewed
  const openStream = async (): Promise<Duplex> =>
    await openPkcs11Stream((await findFolderCluster(options)) ?? cluster);
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    open.add(socket);
    socket.once('close', () => open.delete(socket));
    void connect(socket, openStream);
  });
  server.maxConnections = LIMITS.p11_connections_max + LIMITS.p11_surplus_connections_max;
  reportRefusedConnections((message) => note(`Warning: ${message}`));
  await listen(server, path);
  ready(path);
  await Promise.race(['SIGINT', 'SIGTERM', 'SIGHUP'].map((signal) => once(process, signal)));
  // this removes the socket, too
  server.close();
  for (const socket of open) socket.destroy();
}

function readNamedCluster(options: RemoteOptions): Pkcs11StreamOptions {
  const { home } = options;
  if (options.endpoint === undefined && home !== undefined && findInheritedHome(findHome(home))) {
    const advice = `Set the variables from ${inlineSh`keyspan env --home ${home}`} first.`;
    throw new KeyspanError('KeyspanUsage', `KEYSPAN_ENDPOINTS names another home. ${advice}`);
  }
  const endpoint = options.endpoint ?? readVariable('KEYSPAN_ENDPOINTS');
  if (endpoint !== undefined) return remoteCluster({ ...options, endpoint });
  const message =
    'Give --endpoint, set KEYSPAN_CLIENT_DIR, or set KEYSPAN_ENDPOINTS with keyspan env.';
  throw new KeyspanError('KeyspanUsage', message);
}

/**
 * Tests the connection, so that a wrong certificate or address is reported now and not when the
 * first application connects.
 * @returns why the connection failed
 */
async function testConnection(cluster: Pkcs11StreamOptions): Promise<KeyspanError | undefined> {
  try {
    (await openPkcs11Stream(cluster)).destroy();
    return undefined;
  } catch (error) {
    if (!isKeyspanError(error) || error.code !== 'KeyspanConnection') throw error;
    return error;
  }
}

/** Node.js would cut a long path short, and report a missing folder as EACCES. */
function requireUsablePath(path: string): void {
  const maxBytes = getSocketPathMaxBytes();
  if (Buffer.byteLength(path) > maxBytes) {
    const message = `${path} is too long for a socket. Choose a path of at most ${maxBytes} bytes.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  if (!existsSync(dirname(path))) {
    throw new KeyspanError('KeyspanConfig', `Cannot listen on ${path}: its folder does not exist.`);
  }
}

/** Removes a stale socket left by a process that has exited. */
async function removeStaleSocket(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (!found) return;
  if (!found.isSocket()) throw new KeyspanError('KeyspanRefused', `${path} is not a socket.`);
  const probe = createConnection(path);
  try {
    await once(probe, 'connect');
  } catch {
    rmSync(path, { force: true });
    return;
  } finally {
    probe.destroy();
  }
  throw new KeyspanError('KeyspanRefused', `Another process is listening on ${path}.`);
}

async function listen(server: Server, path: string): Promise<void> {
  const before = process.umask(UMASK);
  try {
    server.listen(path);
  } finally {
    process.umask(before);
  }
  try {
    await once(server, 'listening');
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? 'unknown';
    throw new KeyspanError('KeyspanConfig', `Cannot listen on ${path} (${code}).`, { cause });
  }
}

async function connect(socket: Socket, openStream: () => Promise<Duplex>): Promise<void> {
  socket.on('error', () => socket.destroy());
  try {
    await pump(await openStream(), { input: socket, output: socket });
  } catch (error) {
    printError(error);
  } finally {
    socket.destroySoon();
  }
}
