// Writes and reads the files in which a home names its processes. A copy of the home has these
// files too, so they are read only through this module.
import { existsSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { HSM_PID_FILE, newHome, type Home } from '../core/home-paths.js';
import {
  findParent,
  findRunning,
  identify,
  readIdentity,
  type ProcessIdentity,
} from '../core/processes/process-identity.js';
import { isCopy, type Place } from './copy-rule.js';
import { readRecordedField } from './recorded-field.js';

/** The content of a file that names a process of the home at `root`. */
export const describeProcess = (root: string, pid = process.pid): object => ({
  ...identify(pid),
  home: tryOr(() => realpathSync(root), root),
});

/** The home's daemon, if it is running. A copy does not have the original's. */
export const findDaemon = (home: Home): ProcessIdentity | undefined =>
  findOwnProcess(home, home.daemonRecord);

/**
 * Stops a daemon cleanly, however many commands send it. A second SIGTERM or SIGINT would end the
 * daemon at once, and preloaded tools often listen for SIGUSR2.
 */
export const STOP_SIGNAL = 'SIGALRM';

/** The running process that a file of the home names, unless it is another home's. */
export function findOwnProcess({ root }: Home, file: string): ProcessIdentity | undefined {
  const running = findRunning(file);
  return running && !isCopied(root, file) ? running : undefined;
}

/** The running process of the HSM in a folder of `hsms`, unless it is another home's. */
export function findHsmProcess(directory: string): ProcessIdentity | undefined {
  const file = join(directory, HSM_PID_FILE);
  const running = findRunning(file);
  if (!running) return undefined;
  const named = readText(file, 'home');
  const folders = { named, working: findWorkingHome(findParent(running.pid)) };
  return servesAnother(findHomeOfHsm(directory), folders) ? undefined : running;
}

export const findHomeOfHsm = (directory: string): string => dirname(dirname(directory));

/** Whether the home was copied from a running one, and has not been started since. */
export const isFreshCopy = ({ root, daemonRecord }: Home): boolean => isCopied(root, daemonRecord);

/** The folder of the sockets that the home's daemon has recorded. */
export function findRecordedRuntime(home: Home): string | undefined {
  const runtime = readText(home.daemonRecord, 'runtime');
  return runtime === undefined || isFreshCopy(home) ? undefined : runtime;
}

/** Whether a path that a file of the home records leads to another home. */
export const namesAnotherHome = ({ root }: Home, named: Folder): boolean =>
  servesAnother(root, { named, working: undefined });

function isCopied(root: string, file: string): boolean {
  const working = findWorkingHome(findRunning(file)?.pid);
  return servesAnother(root, { named: readText(file, 'home'), working });
}

type Folder = string | undefined;

const servesAnother = (root: string, { named, working }: { named: Folder; working: Folder }) =>
  isCopy({ named: place(named, root), working: place(working, root) });

function place(folder: Folder, root: string): Place {
  if (folder === undefined) return 'no home';
  if (identifyFolder(folder) === identifyFolder(root)) return 'this home';
  return existsSync(newHome(folder).secrets) ? 'another home' : 'no home';
}

/** Symbolic links and bind mounts give one folder several paths, but only one inode. */
function identifyFolder(path: string): string {
  const found = tryOr(() => statSync(path, { bigint: true }), undefined);
  return found ? `${found.dev}:${found.ino}` : path;
}

/** On Linux, the working directory of a process, if it is a home that names it as its daemon. */
function findWorkingHome(pid: number | undefined): Folder {
  if (pid === undefined) return undefined;
  const { root, daemonRecord, ephemeralMark } = newHome(`/proc/${pid}/cwd`);
  const isDaemon = [daemonRecord, ephemeralMark].some((file) => readIdentity(file)?.pid === pid);
  return isDaemon ? root : undefined;
}

function readText(file: string, field: 'home' | 'runtime'): string | undefined {
  const value = readRecordedField(file, field);
  return typeof value === 'string' && value !== '' ? value : undefined;
}
