import { existsSync, lstatSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ownUserId } from '../../core/system/home.js';
import { findModuleLibrary } from '../../core/system/module-profile.js';
import {
  entryPrefix,
  locateSoftHsm,
  REGISTRY,
  softHsmSocket,
} from '../../core/system/softhsm-library.js';
import type { DaemonContext } from '../context.js';
import { getPkcs11SocketPath } from './group-socket.js';

/** With `--softhsm`, shows the PKCS #11 socket to the programs that load SoftHSM2. */
export function registerForSoftHsm({ config, cleanup, log }: DaemonContext): void {
  const socket = softHsmSocket(config.home);
  // a killed daemon may have left it
  rmSync(socket, { force: true });
  if (!config.softhsm) return;
  symlinkSync(getPkcs11SocketPath(config), socket);
  cleanup.defer(() => rmSync(socket, { force: true }));
  try {
    const entry = addEntry(socket);
    cleanup.defer(() => rmSync(entry, { force: true }));
  } catch (error) {
    log.warn({ err: error }, 'only programs with the variables of keyspan env reach this daemon');
  }
}

function addEntry(socket: string): string {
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
  const prefix = entryPrefix(locateSoftHsm(findModuleLibrary()));
  const entry = join(folder, `${prefix}${Date.now()}-${process.pid}`);
  symlinkSync(socket, entry);
  return entry;
}
