import {
  lstatSync,
  readdirSync,
  readlinkSync,
  rmdirSync,
  rmSync,
  statSync,
  unlinkSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { flushFolderSync } from '../core/files/flush.js';
import {
  INTENTS_FOLDER,
  isIntentFile,
  isKeptFile,
  TRIAL_FOLDER,
  type Home,
} from '../core/home-paths.js';
import { pause } from '../core/deadline.js';
import { isBackupId, isHsmId } from '../core/ids.js';
import { readIdentity } from '../core/processes/process-identity.js';
import { isCertificateFolder } from './certificate-folders.js';
import { findHolder } from './lock-file.js';

/**
 * Matches the names of files that Keyspan writes. Nothing else is ever deleted, because a home's
 * folders may also contain the user's files.
 */
type Names = (name: string, folder: string) => boolean;

const matching =
  (pattern: RegExp): Names =>
  (name) =>
    pattern.test(name);
const stem = (name: string): string => name.slice(0, name.indexOf('.'));
const CERTIFICATE =
  /^(customerCA|root|cluster-\w+|AWS_\w+-G1|liquid_security_certificate)\.crt(\.new)?$/;
const SECRET = /^(installation\.key(\.[0-9a-f]{12})?|root\.key|console\.json|copied-records)$/;
const REPLACED = /^root\.(crt|key)\.replaced-[0-9a-f]{12}$/;
const BUNDLE = /^ca-bundle-[0-9a-f]{16}\.pem(\.[0-9a-f]{8})?$/;
const ADDRESSES = /^hsm-addresses\.json(\.new)?$/;
/** The home's own PKCS #11 module, and the folders of JCE providers and of `--cloudhsm`. */
const CLIENT = /^(libkeyspan_home\w*\.so(\.[0-9a-f]{8})?|jce-[A-Za-z0-9]{6}|cloudhsm)$/;
const STORE =
  /^(store\.db(-wal|-shm|-journal)?|spare-copies\.json(\.new)?|intent-1\.cluster-\w+\.\w+)$/;
const AUDIT = /^audit(\.\d+)?\.jsonl$/;
const LOG = /^[^.]+\.log(\.\d+|\.new)?$/;
const HSM_AUDIT = /\.jsonl(\.\d+)?$/;

const isSecret: Names = (name, folder) =>
  SECRET.test(name) || REPLACED.test(name) || isCertificateFolder(join(folder, name));

const LOGS = 'logs';
const FOLDERS: ReadonlyMap<string, Names> = new Map<string, Names>([
  ['secrets', isSecret],
  [
    'public',
    (name) => [CERTIFICATE, REPLACED, BUNDLE, ADDRESSES, CLIENT].some((names) => names.test(name)),
  ],
  ['store', (name) => STORE.test(name) || isKeptFile(name)],
  // these are folders
  ['hsms', (name) => name === TRIAL_FOLDER || isHsmId(name.replace(/\.damaged-\d+$/, ''))],
  ['objects', matching(/^[0-9a-f]{32}$/)],
  [INTENTS_FOLDER, isIntentFile],
  ['backups', (name) => /\.backup(\.new)?$/.test(name) && isBackupId(stem(name))],
  ['audit', (name) => AUDIT.test(name) || (HSM_AUDIT.test(name) && isHsmId(stem(name)))],
  [LOGS, (name) => LOG.test(name) && (stem(name) === 'daemon' || isHsmId(stem(name)))],
]);

const OWN_FILES =
  /^(ephemeral\.\d+|(ephemeral|attestation-root\.pem)(\.[0-9a-f]{12})?|daemon\.json(\.new)?)$/;
const LAST_START = /^last-start\.json$/;
const LOCK_FILES = /^restart\.lock(\.[0-9a-f]{12})*$/;
const MACHINE_FILE = /^machine\.json(\.new)?$/;
const COMMAND_FILES = /^(inner-refusals\.txt|cloudhsm-cli-history)$/;

/**
 * Files that do not make a folder count as in use, because an empty disk, version control or a file
 * manager creates them.
 */
const IGNORED = new Set(['lost+found', '.gitignore', '.gitkeep', '.keep', '.DS_Store']);

/** Whether the folder contains a Keyspan installation. */
export function isHome(home: Home): boolean {
  return (
    exists(home.installationKey) ||
    hasDatabase(home) ||
    readIdentity(home.ephemeralMark) !== undefined
  );
}

/**
 * An ephemeral installation has no database, so one outweighs a marker file. A saved home may have
 * been unpacked over what a killed daemon had left.
 */
export const hasDatabase = (home: Home): boolean => exists(join(home.store, 'store.db'));

/** Whether the home has keys, which only its database makes usable. */
export const hasTokensOrBackups = (home: Home): boolean =>
  list(home.hsms).some((name) => name.startsWith('hsm-')) ||
  list(home.backups).some((name) => name.endsWith('.backup'));

/**
 * How long a starting daemon may take to replace the marker file of a killed one, in milliseconds.
 */
const MARK_CHANGE_MS = 500;

/**
 * Whether the folder contains a persistent installation, which an ephemeral one must not delete.
 */
export async function isPermanent(home: Home): Promise<boolean> {
  const isUnmarked = (): boolean => exists(home.store) && !exists(home.ephemeralMark);
  if (hasDatabase(home)) return true;
  if (!isUnmarked()) return false;
  await pause(MARK_CHANGE_MS);
  return isUnmarked();
}

/** The entries that prevent a folder from becoming a home. Empty for a home or an empty folder. */
export function listUnrelatedEntries(home: Home): string[] {
  if (exists(home.config) || isHome(home)) return [];
  return list(home.root).filter((name) => {
    const names = FOLDERS.get(name);
    if (names) return !hasOnly(join(home.root, name), names);
    return !IGNORED.has(name) && !isOwnFile(home, name);
  });
}

/**
 * Removes an installation except for its logs, which are already open in the process that starts
 * the next one.
 */
export function removeState(home: Home): void {
  for (const [folder, names] of FOLDERS) {
    if (folder !== LOGS) clear(join(home.root, folder), names);
  }
}

/**
 * Removes the installation, and its folder unless it holds other files. A lock that is held stays,
 * and its holder removes the folder.
 * @returns the names of the other files
 */
export function removeHome(home: Home): string[] {
  for (const { path } of findLinks(listFolders(home))) unlinkSync(path);
  for (const [folder, names] of FOLDERS) clear(join(home.root, folder), names);
  for (const name of list(home.root)) {
    const path = join(home.root, name);
    const isHeldLock = LOCK_FILES.test(name) && findHolder(home, path) !== undefined;
    if (isOwnFile(home, name) && !isHeldLock) rmSync(path, { force: true });
  }
  removeEmpty(home.root);
  return list(home.root).filter((name) => !LOCK_FILES.test(name));
}

/** Keeps a power failure from undoing `removeHome`. A folder that is left may be another disk. */
export function flushRemoval(home: Home): void {
  const folders = [...listFolders(home), home.root, dirname(home.root)];
  for (const folder of folders.filter(isFolder)) flushFolderSync(folder);
}

/** The folders that are links into the shared directory if a home is one of several machines. */
export const SHARED_FOLDERS = ['backups', 'objects'] as const;

/** Whether Keyspan writes an entry of this name into one of a home's folders. */
export const isOwnEntry = (folder: string, name: string): boolean =>
  FOLDERS.get(basename(folder))?.(name, folder) ?? false;

const listFolders = ({ root }: Home): string[] =>
  [...FOLDERS.keys()].map((name) => join(root, name));

const findLinks = (paths: readonly string[]): { path: string; target: string }[] =>
  paths.flatMap((path) => {
    const link = tryOr(() => readlinkSync(path), undefined);
    return link === undefined ? [] : { path, target: resolve(dirname(path), link) };
  });

/** Keyspan's own entries of a folder that is no link. */
const listOwnPaths = (folder: string, isOwn = isOwnEntry): string[] =>
  findLinks([folder]).length > 0
    ? []
    : list(folder)
        .filter((name) => isOwn(folder, name))
        .map((name) => join(folder, name));

/**
 * The links to keys and data that a deletion does not follow. Their targets may belong to other
 * machines too, or to the home that this one was copied from.
 */
export function listLinks(home: Home): { path: string; target: string }[] {
  const inHsms = listOwnPaths(home.hsms).flatMap((hsm) => listOwnPaths(hsm, () => true));
  const folders = [home.hsms, home.store, home.secrets, home.backups];
  const entries = folders.flatMap((folder) => listOwnPaths(folder));
  return findLinks([...listFolders(home), ...entries, ...inHsms]);
}

const isOwnFile = (home: Home, name: string): boolean =>
  [OWN_FILES, LAST_START, LOCK_FILES, MACHINE_FILE, COMMAND_FILES].some((names) =>
    names.test(name),
  ) && !isFolder(join(home.root, name));

/** A folder that another process has just deleted has no other files either. */
const hasOnly = (folder: string, names: Names): boolean =>
  isFolder(folder) ? list(folder).every((name) => names(name, folder)) : !exists(folder);

function clear(folder: string, names: Names): void {
  for (const name of list(folder)) {
    if (names(name, folder)) rmSync(join(folder, name), { recursive: true, force: true });
  }
  removeEmpty(folder);
}

/** Removes a folder, unless it is not empty or is a symlink or mount point. */
function removeEmpty(folder: string): void {
  try {
    rmdirSync(folder);
  } catch {
    // not empty, or not removable
  }
}

function list(folder: string): string[] {
  return tryOr(() => readdirSync(folder), []);
}

const isFolder = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

const exists = (path: string): boolean => tryOr(() => lstatSync(path), undefined) !== undefined;
