import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { isOnPath } from '../../../src/core/processes/environment.js';
import { packageFile } from '../../../src/core/package-file.js';

const PROGRAMS = ['npm', 'sh', 'pkcs11-tool'];

export interface MachineOptions {
  /** the only folder that the user can write to, besides an empty /tmp */
  readonly folder: string;
  readonly node?: string;
  readonly hasCompilers?: boolean;
  readonly isOnline?: boolean;
}

function locate(program: string): string {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return realpathSync(join(folders.find((PATH) => isOnPath(program, { PATH })) ?? '', program));
}

/**
 * The words that start a command as an unprivileged user, on a machine whose PATH has Node.js but
 * no compiler, make or python3.
 */
export function onBareMachine(options: MachineOptions): string[] {
  const { folder, node = process.execPath, hasCompilers, isOnline } = options;
  const bin = mkdtempSync(join(folder, 'bin-'));
  symlinkSync(node, join(bin, 'node'));
  for (const program of PROGRAMS) symlinkSync(locate(program), join(bin, program));
  const cache = join(folder, 'npm-cache');
  mkdirSync(cache, { recursive: true });
  const variables = {
    PATH: hasCompilers ? `${bin}${delimiter}${dirname(locate('cc'))}` : bin,
    TMPDIR: '/tmp',
    XDG_DATA_HOME: join(folder, 'data'),
    npm_config_cache: cache,
  };
  const checkout = packageFile('.');
  return [
    ['bwrap', '--ro-bind', '/', '/', '--dev', '/dev', '--proc', '/proc', '--tmpfs', '/tmp'],
    ['--ro-bind', checkout, checkout, '--bind', folder, folder],
    ['--unshare-all', ...(isOnline ? ['--share-net'] : []), '--die-with-parent'],
    ['--uid', '1000', '--gid', '1000', '--cap-drop', 'ALL'],
    ['--unsetenv', 'KEYSPAN_HOME', '--unsetenv', 'CC', '--unsetenv', 'CXX'],
    ...Object.entries(variables).map(([name, value]) => ['--setenv', name, value]),
  ].flat();
}

const SHELL_TOOLS = 'sh base64 cat chmod dirname env getconf grep ln readlink rm sleep uname';
/** The parts of glibc that every system has, although none of those tools loads them. */
const GLIBC_PARTS = ['libdl.so.2', 'libm.so.6', 'libpthread.so.0', 'librt.so.1'];

const listLibraries = (...programs: string[]): string[] => [
  ...new Set(execFileSync('ldd', programs, { encoding: 'utf8' }).match(/\/\S+(?= \(0x)/g)),
];

/**
 * The words that start a command as a user without a name, offline, in a read-only root that has
 * only glibc and a shell's tools. It lacks Node.js, SoftHSM2, OpenSSL and the C++ library.
 * `pkcs11-tool` is there as a client, with its libraries where no other program finds them.
 * @param folder is writable, besides an empty /tmp
 * @param mounts further options of bubblewrap
 */
export function inMinimalRoot(folder: string, mounts: readonly string[] = []): string[] {
  const tools = SHELL_TOOLS.split(' ').map((name) => [locate(name), `/bin/${name}`] as const);
  const libraries = listLibraries(...tools.map(([path]) => path));
  const glibc = dirname(libraries.find((path) => path.endsWith('/libc.so.6')) ?? '');
  libraries.push(...GLIBC_PARTS.map((name) => join(glibc, name)));
  const [client, wrapper] = [locate('pkcs11-tool'), join(folder, 'pkcs11-tool')];
  const script = '#!/bin/sh\nLD_LIBRARY_PATH=/client exec /client/pkcs11-tool "$@"\n';
  writeFileSync(wrapper, script, { mode: 0o755 });
  const ofClient = [client, ...listLibraries(client).filter((path) => !libraries.includes(path))];
  const files = [
    ...tools,
    ...libraries.map((path) => [path, path]),
    ...ofClient.map((path) => [path, `/client/${basename(path)}`]),
    [wrapper, '/bin/pkcs11-tool'],
  ];
  return [
    ['bwrap', '--dev', '/dev', '--proc', '/proc', '--tmpfs', '/tmp', '--bind', folder, folder],
    ...files.map((pair) => ['--ro-bind', ...pair]),
    [...mounts, '--remount-ro', '/', '--chdir', folder],
    ['--unshare-all', '--die-with-parent', '--uid', '4321', '--gid', '4321', '--cap-drop', 'ALL'],
    ['--clearenv', '--setenv', 'PATH', '/bin', '--setenv', 'KEYSPAN_PASSWORD_COST', '4'],
  ].flat();
}
