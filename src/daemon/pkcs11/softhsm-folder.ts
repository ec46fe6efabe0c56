// Where the programs that load SoftHSM2 find a daemon with `--softhsm`.
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { rm, symlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { locateRuntime } from '../../core/files/runtime-folder.js';
import { ownUserId, type Home } from '../../core/home-paths.js';
import {
  entryPrefix,
  REGISTRY,
  softHsmLink,
  WATCH_FOLDER_SUFFIX,
  type SoftHsmFiles,
} from '../../core/pkcs11-libraries/softhsm-library.js';
import type { DaemonContext } from '../context.js';

/**
 * Creates the socket's folder, at the same path after every restart. If `/tmp` cannot be used, it
 * is one that only the daemon's user can reach.
 * @returns the socket's path
 */
export function createWatchFolder(home: Home): string {
  const { runtime } = locateRuntime(home);
  let folder = join('/tmp', `${basename(runtime)}${WATCH_FOLDER_SUFFIX}`);
  try {
    if (lstatSync(folder, { throwIfNoEntry: false })?.uid === ownUserId()) {
      rmSync(folder, { recursive: true });
    }
    mkdirSync(folder, { mode: 0o700 });
  } catch {
    folder = join(runtime, `own${WATCH_FOLDER_SUFFIX}`);
    mkdirSync(folder, { recursive: true });
  }
  chmodSync(folder, 0o711);
  return join(folder, 'sock');
}

/** Lets commands find the socket. */
export async function linkWatchSocket(home: Home, socket: string): Promise<void> {
  await rm(softHsmLink(home), { force: true });
  await symlink(socket, softHsmLink(home));
}

/** Shows the socket to the programs that have lost their variables. */
export function register(
  { cleanup, log }: DaemonContext,
  socket: string,
  library: SoftHsmFiles,
): void {
  try {
    const entry = addEntry(socket, library);
    cleanup.defer(() => rmSync(entry, { force: true }));
  } catch (error) {
    log.warn({ err: error }, 'only programs with the variables of keyspan env reach this daemon');
  }
}

function addEntry(socket: string, library: SoftHsmFiles): string {
  const folder = `${REGISTRY}${ownUserId()}`;
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const { uid, mode } = lstatSync(folder);
  if (uid !== ownUserId() || (mode & 0o077) !== 0) {
    throw new Error(`${folder} belongs to another user, or others can open it`);
  }
  const entries = readdirSync(folder).map((name) => join(folder, name));
  for (const dangling of entries.filter((path) => !existsSync(path))) {
    rmSync(dangling, { force: true });
  }
  const prefix = entryPrefix(library);
  const entry = join(folder, `${prefix}${Date.now()}-${process.pid}`);
  symlinkSync(socket, entry);
  return entry;
}
