// Root can write to any home, but its owner could not open what root leaves there.
import { lchownSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { readVariable } from '../core/processes/environment.js';
import { homeDirectory, ownUserId, type Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import { findService, suggestStart } from './service.js';

const readOwner = (path: string): number | undefined => tryOr(() => statSync(path).uid, undefined);

/**
 * An installation belongs to whoever created its secrets. The folder of a new one says little,
 * since containers mount other users' folders, unless it belongs to the user who called sudo.
 */
function findOwner({ root, secrets }: Home): number | undefined {
  const creator = readOwner(secrets);
  if (creator !== undefined) return creator;
  const isDefault = root === join(homeDirectory() ?? '', '.keyspan');
  const owner = readOwner(root) ?? (isDefault ? readOwner(dirname(root)) : undefined);
  return String(owner) === readVariable('SUDO_UID') ? owner : undefined;
}

/**
 * Must precede whatever starts a daemon in a home or rewrites its store.
 * @throws KeyspanError KeyspanRefused if this user is root and the home is another user's
 */
export function requireOwnHome(home: Home): void {
  const owner = ownUserId() === 0 ? findOwner(home) : undefined;
  if (owner === undefined || owner === 0) return;
  const advice =
    findService(home) === undefined
      ? `Run this command as that user (sudo -u '#${owner}' …)`
      : `To start its service, run ${suggestStart(home)}. Otherwise become that user`;
  const message =
    line`${home.root} belongs to user ${String(owner)}, who could not use it after root. ` +
    `${advice}, or choose another home with --home.`;
  throw new KeyspanError('KeyspanRefused', message);
}

/** Gives a file that root has written in a home to the owner of its folder. */
export function leaveToOwner(path: string): void {
  if (ownUserId() !== 0) return;
  const { uid, gid } = statSync(dirname(path));
  // some mounts and user namespaces do not allow it
  tryOr(() => lchownSync(path, uid, gid), undefined);
}
