import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { locateRuntime } from '../../core/files/runtime-folder.js';
import { ownUserId, type Home } from '../../core/home-paths.js';
import type { DaemonConfig } from '../config.js';

/**
 * The group can enter the directory but not list it, and others can do neither. New files belong to
 * the group (set-group-ID).
 */
const FOLDER_MODE = 0o2710;

/**
 * Returns the directory for a group-accessible PKCS #11 socket. It is separate so that the runtime
 * directory, which holds the operator socket, stays private. It cannot be under the user's runtime
 * directory, which others cannot enter. For root it is in `/run`, because many services have a
 * private `/tmp`.
 */
function groupFolder(home: Home): string {
  const base = ownUserId() === 0 && existsSync('/run') ? '/run' : '/tmp';
  return join(base, `${basename(locateRuntime(home).runtime)}-pkcs11`);
}

/** The path of the PKCS #11 socket. */
export const getPkcs11SocketPath = ({ home, pkcs11Group }: DaemonConfig): string =>
  pkcs11Group === undefined
    ? locateRuntime(home).pkcs11Socket
    : join(groupFolder(home), 'pkcs11.sock');

/**
 * Creates the directory for the group's socket if a group is configured, replacing any left by a
 * killed daemon.
 * @throws KeyspanError KeyspanConfig if the group is unknown or the daemon's user cannot assign it
 */
export function openGroupFolder({ home, pkcs11Group: group }: DaemonConfig): void {
  const folder = groupFolder(home);
  removeGroupFolder(home);
  if (group === undefined) return;
  try {
    // fails if the directory belongs to another user
    mkdirSync(folder, { mode: 0o700 });
  } catch (cause) {
    const errorText = `Cannot create ${folder}: ${(cause as Error).message}`;
    throw new KeyspanError('KeyspanConfig', errorText, { cause });
  }
  try {
    // use chgrp, because it accepts numbers and resolves names through all of the system's name
    // services
    execFileSync('chgrp', ['--', group, folder], { stdio: ['ignore', 'ignore', 'pipe'] });
    chmodSync(folder, FOLDER_MODE);
  } catch (cause) {
    const { stderr, message } = cause as Error & { stderr?: Buffer };
    const why = stderr?.toString().trim() ?? message;
    const errorText = `Cannot give the PKCS #11 socket to the group ${group}: ${why}`;
    throw new KeyspanError('KeyspanConfig', errorText, { cause });
  }
}

export function removeGroupFolder(home: Home): void {
  try {
    rmSync(groupFolder(home), { recursive: true, force: true });
  } catch {
    // it belongs to another user
  }
}
