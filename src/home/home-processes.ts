// Writes and reads the files in which a home names its processes. A copy of the home has these
// files too, so they are read only through this module.
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { HSM_PID_FILE, nameRuntime, newHome, type Home } from '../core/home-paths.js';
import { listKnownHomes } from '../core/known-homes.js';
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

/** `down` stops a daemon of any release, and one that records no signal does not handle ours. */
export const findStopSignal = (home: Home): NodeJS.Signals =>
  readText(home.daemonRecord, 'stopSignal') === STOP_SIGNAL ? STOP_SIGNAL : 'SIGTERM';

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
  const named = readText(file, 'home') ?? findConfiguredHome(directory);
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
  const named = readText(file, 'home') ?? findHomeOfRuntime(readText(file, 'runtime'));
  return servesAnother(root, { named, working: findWorkingHome(findRunning(file)?.pid) });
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

/** Up to 0.11.0, `daemon.json` has no path, but the sockets' folder is named after one. */
function findHomeOfRuntime(runtime: string | undefined): Folder {
  if (runtime === undefined) return undefined;
  return listKnownHomes().find((root) => nameRuntime(root) === basename(runtime));
}

/** Up to 0.11.0, only an HSM's SoftHSM2 configuration has its path. */
function findConfiguredHome(directory: string): Folder {
  const text = tryOr(() => readFileSync(join(directory, 'softhsm2.conf'), 'utf8'), '');
  const tokens = /^directories\.tokendir = (\/.*)$/m.exec(text)?.[1];
  return tokens && findHomeOfHsm(dirname(tokens));
}

function readText(file: string, field: 'home' | 'runtime' | 'stopSignal'): string | undefined {
  const value = readRecordedField(file, field);
  return typeof value === 'string' && value !== '' ? value : undefined;
}
