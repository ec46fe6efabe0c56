import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { readVariable } from '../core/processes/environment.js';
import { KeyspanError } from '../core/errors.js';
import { homeDirectory, type Home } from '../core/home-paths.js';

/** The module that applications load: p11-kit's client, which connects to the daemon's socket. */
const NAME = 'p11-kit-client.so';

/** The folders where p11-kit's client is usually installed. */
function clientModuleFolders(): string[] {
  const plain = ['/usr/lib64/pkcs11', '/usr/lib/pkcs11', '/usr/local/lib/pkcs11'];
  const brew = ['/opt/homebrew/lib/pkcs11', '/usr/local/opt/p11-kit/lib/pkcs11'];
  return [...libraries().map((folder) => join(folder, 'pkcs11')), ...plain, ...brew];
}

/** The folders in /usr/lib; Debian has one per architecture. */
function libraries(): string[] {
  const root = '/usr/lib';
  return existsSync(root) ? readdirSync(root).map((name) => join(root, name)) : [];
}

/** Whether OpenSSL 3's PKCS #11 engine is installed. */
export const hasOpensslEngine = (): boolean =>
  [...libraries(), '/usr/lib64'].some((folder) => existsSync(join(folder, 'engines-3/pkcs11.so')));

/** @param among the folders to search */
export function findClientModule(
  among: readonly string[] = clientModuleFolders(),
): string | undefined {
  return among.map((place) => join(place, NAME)).find((path) => existsSync(path));
}

/** @throws KeyspanError KeyspanConfig naming the package to install */
export function clientModule(): string {
  const found = findClientModule();
  if (found !== undefined) return found;
  const message = `${NAME} is missing: install p11-kit-modules (Debian) or p11-kit.`;
  throw new KeyspanError('KeyspanConfig', message);
}

/**
 * Returns the real path of the socket. When a group has access, the home contains only a symlink to
 * it.
 */
export function applicationSocket({ pkcs11Socket }: Home): string {
  try {
    return readlinkSync(pkcs11Socket);
  } catch {
    return pkcs11Socket;
  }
}

/** Formats an address for p11-kit: special characters are percent-encoded. */
export const formatSocketAddress = (socket: string): string =>
  `unix:path=${socket.replaceAll(/[^A-Za-z0-9/._-]/g, (one) =>
    [...Buffer.from(one, 'utf8')]
      .map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`)
      .join(''),
  )}`;

/** Whether an address refers to the given socket. The same path can be encoded in several ways. */
export const refersToSocket = (socket: string, address: string): boolean =>
  parseSocketAddress(address) === socket;

/** The socket path in an address; undefined if there is none. */
export function parseSocketAddress(address: string): string | undefined {
  const [, path] = /^unix:path=([^;]*)$/.exec(address) ?? [];
  if (path === undefined) return undefined;
  try {
    return decodeURIComponent(path);
  } catch {
    return undefined;
  }
}

/**
 * Finds a p11-kit module file that refers to the socket. With one, p11-kit applications need no
 * environment variable.
 */
export function findModuleFile(
  socket: string,
  among: readonly string[] = moduleFolders(),
): string | undefined {
  return among.flatMap(moduleFiles).find((file) => {
    const remote = /^\s*remote:\s*(\S+)\s*$/m.exec(readOrEmpty(file))?.[1];
    return remote !== undefined && refersToSocket(socket, remote);
  });
}

/** The folders that p11-kit reads. For root it ignores the user's folder. */
function moduleFolders(): string[] {
  const settings = readVariable('XDG_CONFIG_HOME') ?? join(homeDirectory() ?? '/', '.config');
  const own = join(settings, 'pkcs11/modules');
  const all = ['/etc/pkcs11/modules', '/usr/share/p11-kit/modules'];
  return process.getuid?.() === 0 ? all : [own, ...all];
}

/**
 * Reads a file, treating an unreadable one as empty because it cannot affect this user's
 * applications.
 */
function readOrEmpty(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

function moduleFiles(folder: string): string[] {
  if (!existsSync(folder)) return [];
  const names = readdirSync(folder).filter((name) => name.endsWith('.module'));
  return names.map((name) => join(folder, name));
}

/** The version of the client module, which determines the supported mechanisms. */
export interface ClientVersion {
  /** version of the package, e.g. 0.24.1 */
  readonly version: string;
  /**
   * whether it supports AES-GCM, -CBC and -CTR, ECDH, ECDSA and PSS with a hash, CMAC, and SHA-224
   */
  readonly isWide: boolean;
}

/** @returns undefined if it cannot be determined */
export function clientVersion(): ClientVersion | undefined {
  for (const [program, ...words] of [
    ['dpkg-query', '-W', '-f=${Version}', 'p11-kit-modules'],
    ['rpm', '-q', '--qf', '%{VERSION}', 'p11-kit'],
    ['p11-kit', '--version'],
  ] as const) {
    const version = /\d+\.\d+\.\d+/.exec(captureOutput(program, words))?.[0];
    if (version === undefined) continue;
    const [, minor = 0] = version.split('.').map(Number);
    return { version, isWide: minor >= 25 || !version.startsWith('0.') };
  }
  return undefined;
}

function captureOutput(program: string, words: readonly string[]): string {
  try {
    return execFileSync(program, [...words], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    });
  } catch {
    return '';
  }
}
