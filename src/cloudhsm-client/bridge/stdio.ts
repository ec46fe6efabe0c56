// Connects a PKCS #11 application on standard input and output to a daemon.
import { once } from 'node:events';
import { createConnection } from 'node:net';
import type { Duplex, Readable, Writable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { openPkcs11Stream, type Pkcs11StreamOptions } from '../../client/pkcs11-stream.js';
import { readVariable } from '../../core/processes/environment.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { readCertificatesPem, readPrivateKeyPem } from '../../core/text/input-keys.js';
import { LIMITS } from '../../core/limits.js';
import { findClientFolder } from '../../client/remote/client-folder.js';
import { findFolderAccess, readPemFile } from '../../client/remote/cluster-access.js';

export interface RemoteOptions {
  /** `wss://…` URLs of ENIs from `keyspan status`, separated by commas */
  readonly endpoint?: string;
  /** paths of PEM files; by default from the environment */
  readonly ca?: string;
  readonly certificate?: string;
  readonly privateKey?: string;
  /** for looking up private addresses */
  readonly home?: string | undefined;
  readonly cluster?: string;
}

interface Ends {
  readonly input: Readable;
  readonly output: Writable;
}

const STANDARD: Ends = { input: process.stdin, output: process.stdout };

/**
 * Connects to the given ENIs, or else with the client folder. Without either, it tries the local
 * daemon and then, unless `home` is given, the ENIs in the environment.
 * @throws KeyspanError KeyspanConnection if nothing responds, KeyspanUsage, KeyspanConfig
 */
export async function pipeApplication(
  path: string,
  options: RemoteOptions,
  ends: Ends = STANDARD,
): Promise<void> {
  const { endpoint } = options;
  if (endpoint !== undefined) return await pipeRemote({ ...options, endpoint }, ends);
  const cluster = await findFolderCluster(options);
  if (cluster) return await pump(await openPkcs11Stream(cluster), ends);
  try {
    await pipeLocal(path, ends);
  } catch (error) {
    const elsewhere = readVariable('KEYSPAN_ENDPOINTS');
    const isAbsent = isKeyspanError(error) && error.code === 'KeyspanConnection';
    if (!isAbsent || elsewhere === undefined || options.home !== undefined) throw error;
    await pipeRemote({ ...options, endpoint: elsewhere }, ends);
  }
}

/** @throws KeyspanError KeyspanConnection when no daemon is listening */
export async function pipeLocal(path: string, ends: Ends = STANDARD): Promise<void> {
  const socket = createConnection(path);
  try {
    await once(socket, 'connect');
  } catch (cause) {
    throw new KeyspanError('KeyspanConnection', `No daemon is listening on ${path}.`, { cause });
  }
  await pump(socket, ends);
}

/**
 * @throws KeyspanError KeyspanConnection, KeyspanUsage for an invalid endpoint, KeyspanConfig when
 * a file cannot be read
 */
export async function pipeRemote(
  options: RemoteOptions & { readonly endpoint: string },
  ends: Ends = STANDARD,
): Promise<void> {
  await pump(await openPkcs11Stream(remoteCluster(options)), ends);
}

/**
 * The cluster of KEYSPAN_CLIENT_DIR, unless an option names another installation.
 * @throws the errors of `findClientFolder` and `findFolderAccess`
 */
export async function findFolderCluster(
  options: RemoteOptions,
): Promise<Pkcs11StreamOptions | undefined> {
  const { endpoint, home, cluster, ca, certificate, privateKey } = options;
  const folder = endpoint === undefined ? findClientFolder(home) : undefined;
  if (!folder) return undefined;
  return {
    ...(await findFolderAccess(folder, cluster)),
    ...(ca && { ca: readPemFile(ca) }),
    ...(certificate && { certificate: readPemFile(certificate) }),
    ...(privateKey && { privateKey: readPemFile(privateKey, readPrivateKeyPem) }),
  };
}

/** @throws KeyspanError KeyspanConfig when a file cannot be read */
export const remoteCluster = (
  options: RemoteOptions & { readonly endpoint: string },
): Pkcs11StreamOptions => ({
  endpoints: options.endpoint.split(',').map((one) => one.trim()),
  home: options.home,
  clusterId: options.cluster,
  ca: pem(options.ca ?? readVariable('KEYSPAN_CA'), '--ca'),
  certificate: pem(options.certificate ?? readVariable('KEYSPAN_CERTIFICATE'), '--certificate'),
  privateKey: pem(
    options.privateKey ?? readVariable('KEYSPAN_PRIVATE_KEY'),
    '--private-key',
    readPrivateKeyPem,
  ),
});

function pem(path: string | undefined, option: string, read = readCertificatesPem): string {
  if (path === undefined) {
    const message = `Give ${option}, or set the variables from keyspan env.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
  return readPemFile(path, read);
}

/**
 * Copies data in both directions until either side closes. Requests that the application sent
 * before closing still reach the daemon, and their responses are still delivered.
 */
export async function pump(stream: Duplex, { input, output }: Ends): Promise<void> {
  input.pipe(stream);
  stream.pipe(output);
  const ended = (one: Readable | Writable): Promise<void> =>
    new Promise((resolve) => {
      for (const event of ['end', 'close', 'error']) one.once(event, () => resolve());
    });
  const answered = ended(stream);
  const closed = ended(input).then(() => {
    const grace = pause(LIMITS.close_grace_ms, undefined, { ref: false });
    return Promise.race([answered, grace]);
  });
  await Promise.race([answered, closed, ended(output)]);
  stream.destroy();
  input.unpipe(stream);
  input.pause();
}
