import { lstatSync, readdirSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Home } from './home.js';
import { pause } from '../deadline.js';
import { isBackupId, isHsmId } from '../ids.js';
import { readIdentity } from './process-identity.js';

/**
 * Matches the names of files that Keyspan writes. Nothing else is ever deleted: folders of a home
 * may also hold files of the user.
 */
type Names = (name: string) => boolean;

const matching =
  (pattern: RegExp): Names =>
  (name) =>
    pattern.test(name);
const stem = (name: string): string => name.slice(0, name.indexOf('.'));
const AUDIT = /^audit(\.\d+)?\.jsonl$/;
const LOG = /^[^.]+\.log(\.\d+|\.new)?$/;
const HSM_AUDIT = /\.jsonl(\.\d+)?$/;

const LOGS = 'logs';
const FOLDERS: ReadonlyMap<string, Names> = new Map<string, Names>([
  ['secrets', matching(/^(installation\.key(\.[0-9a-f]{12})?|root\.key)$/)],
  ['public', matching(/^(customerCA|root|AWS_\w+-G1|liquid_security_certificate)\.crt(\.new)?$/)],
  ['store', matching(/^store\.db(-wal|-shm|-journal)?$/)],
  // these are folders
  ['hsms', isHsmId],
  ['backups', (name) => /\.backup(\.new)?$/.test(name) && isBackupId(stem(name))],
  ['audit', (name) => AUDIT.test(name) || (HSM_AUDIT.test(name) && isHsmId(stem(name)))],
  [LOGS, (name) => LOG.test(name) && (stem(name) === 'daemon' || isHsmId(stem(name)))],
]);

const OWN_FILES =
  /^(ephemeral\.\d+|(ephemeral|attestation-root\.pem)(\.[0-9a-f]{12})?|daemon\.json(\.new)?)$/;

/**
 * Files that do not make a folder count as used: of an empty disk, version control or a file
 * manager.
 */
const IGNORED = new Set(['lost+found', '.gitignore', '.gitkeep', '.keep', '.DS_Store']);

/** Whether the folder holds an installation of Keyspan. */
export function isHome(home: Home): boolean {
  return (
    exists(home.installationKey) ||
    exists(join(home.store, 'store.db')) ||
    readIdentity(home.ephemeralMark) !== undefined
  );
}

/** A daemon replaces the mark of a killed one within this time, in milliseconds. */
const MARK_CHANGE_MS = 500;

/** Whether the folder holds an installation that an ephemeral one must not delete. */
export async function isPermanent(home: Home): Promise<boolean> {
  const isUnmarked = (): boolean => exists(home.store) && !exists(home.ephemeralMark);
  if (!isUnmarked()) return false;
  if (!exists(join(home.store, 'store.db'))) await pause(MARK_CHANGE_MS);
  return isUnmarked();
}

/** The entries that prevent a folder from becoming a home. Empty for a home or an empty folder. */
export function foreignEntries(home: Home): string[] {
  if (exists(home.config) || isHome(home)) return [];
  return list(home.root).filter((name) => {
    const names = FOLDERS.get(name);
    if (names) return !isFolder(join(home.root, name)) || !list(join(home.root, name)).every(names);
    return !IGNORED.has(name) && !isOwnFile(home, name);
  });
}

/** Removes an installation except its logs, which the process that starts the next one has open. */
export function removeState(home: Home): void {
  for (const [folder, names] of FOLDERS) {
    if (folder !== LOGS) clear(join(home.root, folder), names);
  }
}

/**
 * Removes the installation, and its folder unless it holds other files.
 * @returns the names of what is left
 */
export function removeHome(home: Home): string[] {
  for (const [folder, names] of FOLDERS) clear(join(home.root, folder), names);
  for (const name of list(home.root)) {
    if (isOwnFile(home, name)) rmSync(join(home.root, name));
  }
  removeEmpty(home.root);
  return list(home.root);
}

const isOwnFile = (home: Home, name: string): boolean =>
  OWN_FILES.test(name) && !isFolder(join(home.root, name));

function clear(folder: string, names: Names): void {
  for (const name of list(folder).filter(names)) {
    rmSync(join(folder, name), { recursive: true, force: true });
  }
  removeEmpty(folder);
}

/** A folder that is not empty, a link, or a mount point stays. */
function removeEmpty(folder: string): void {
  try {
    rmdirSync(folder);
  } catch {
    // not empty, or not removable
  }
}

function list(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

const isFolder = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

function exists(path: string): boolean {
  try {
    lstatSync(path);
    return true;
  } catch {
    return false;
  }
}
