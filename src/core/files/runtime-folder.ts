// Creates, moves and removes a home's runtime folder. After a logout, only the files of the daemon
// and its HSMs are restored, so keep other files elsewhere.
import { accessSync, constants, mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { KeyspanError } from '../errors.js';
import { newHome, ownUserId, type Home } from '../home-paths.js';
import { toFileError } from '../text/input-file.js';

type RuntimePaths = Pick<Home, 'runtime' | 'operatorSocket' | 'pkcs11Socket'>;

/** The folders that this process has moved, by the root of their home. */
const moved = new Map<string, RuntimePaths>();

/** The daemon reads its socket paths through this, because its `Home` has those of its start. */
export const locateRuntime = (home: Home): RuntimePaths => moved.get(home.root) ?? home;

/** Moves the folder of this daemon to where a start would put it now. */
export function relocateRuntime({ root }: Home): void {
  moved.set(root, newHome(root));
}

/**
 * Creates the folder and checks that it is ours and private, because someone else could have
 * created it first.
 * @returns its path
 * @throws KeyspanError KeyspanConfig
 */
export function prepareRuntime(home: Home): string {
  const { runtime } = locateRuntime(home);
  try {
    mkdirSync(runtime, { recursive: true, mode: 0o700 });
  } catch (cause) {
    throw explainUnwritable(runtime, cause);
  }
  const { uid, mode } = statSync(runtime);
  if (uid !== ownUserId() || (mode & 0o077) !== 0) {
    const message = `${runtime} belongs to another user or is open to others. Remove it.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
  return runtime;
}

function explainUnwritable(runtime: string, cause: unknown): KeyspanError {
  // a recursive `mkdir` reports a read-only disk as ENOENT
  let error = cause;
  try {
    accessSync(dirname(runtime), constants.W_OK);
  } catch (refusal) {
    error = refusal;
  }
  const reason = toFileError(error, runtime, 'written')?.reason ?? String(error);
  const message =
    `The folder for the daemon's sockets cannot be created in ${dirname(runtime)}: ${reason}. ` +
    'Make it writable, or set XDG_RUNTIME_DIR to a folder of yours with a short path.';
  return new KeyspanError('KeyspanConfig', message, { cause });
}

/** Only the daemon may call this, or a command that cleans up after the daemon has ended. */
export function removeRuntime(home: Home): void {
  rmSync(locateRuntime(home).runtime, { recursive: true, force: true });
}
