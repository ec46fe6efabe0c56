// The places that `--softhsm` and `keyspan softhsm install` agree on.
import { createHash } from 'node:crypto';
import {
  lstatSync,
  statSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { tryOr } from '../fallback.js';
import { locateRuntime } from '../files/runtime-folder.js';
import type { Home } from '../home-paths.js';

/** The files at SoftHSM2's place. All but `path` exist only while Keyspan is installed there. */
export interface SoftHsmFiles {
  /** where programs load SoftHSM2 from; Keyspan makes it a link to `switch` */
  readonly path: string;
  /** the library that chooses between the other two */
  readonly switch: string;
  readonly real: string;
  readonly module: string;
  readonly isInstalled: boolean;
}

const SWITCH_SUFFIX = '.keyspan';
const REAL_SUFFIX = '.real';

/** @param library an existing path of the library, or of the real one after it was moved aside */
export function locateSoftHsm(library: string): SoftHsmFiles {
  const resolved = realpathSync(library);
  const suffix = [SWITCH_SUFFIX, REAL_SUFFIX].find((one) => resolved.endsWith(one));
  return nameSoftHsmFiles(suffix ? resolved.slice(0, -suffix.length) : resolved);
}

function nameSoftHsmFiles(path: string): SoftHsmFiles {
  return {
    path,
    switch: `${path}${SWITCH_SUFFIX}`,
    real: `${path}${REAL_SUFFIX}`,
    module: `${path}${SWITCH_SUFFIX}-module`,
    isInstalled: tryOr(() => realpathSync(path), '') === `${path}${SWITCH_SUFFIX}`,
  };
}

/** A link to the socket for the programs' records. It exists only with `--softhsm`. */
export const softHsmLink = (home: Home): string =>
  join(locateRuntime(home).runtime, 'softhsm.sock');

/** That socket, which is in a folder that other users can enter. */
export const softHsmSocket = (home: Home): string =>
  tryOr(() => readlinkSync(softHsmLink(home)), softHsmLink(home));

export const WATCH_FOLDER_SUFFIX = '-softhsm';

/** Removes that folder, and makes the programs that still use it look for the next daemon. */
export function removeWatchFolder(home: Home): void {
  const { runtime } = locateRuntime(home);
  const folder = dirname(softHsmSocket(home));
  rmSync(softHsmLink(home), { force: true });
  // without a link, this is the folder of the other sockets
  if (folder === runtime || !folder.endsWith(WATCH_FOLDER_SUFFIX)) return;
  tryOr(() => {
    if (lstatSync(folder).uid !== statSync(runtime).uid) return;
    const control = readdirSync(folder).find((name) => /^[\da-f]+$/.test(name));
    if (control) writeFileSync(join(folder, control), new Uint32Array(1), { flag: 'r+' });
    rmSync(folder, { recursive: true });
  }, undefined);
}

/**
 * With a user's id appended, the folder in which that user's installations register their sockets.
 * It depends on no variable, because it serves programs that have lost theirs.
 */
export const REGISTRY = '/tmp/keyspan-softhsm-';

/** How the entries begin whose installations use this library. Other builds are left alone. */
export const entryPrefix = ({ path }: SoftHsmFiles): string =>
  `${createHash('sha256').update(path).digest('hex').slice(0, 12)}-`;
