// Checks the machine and the location of the home before anything is created, so that problems are
// reported at once.
import { accessSync, constants, existsSync, statfsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { packageFile } from '../core/package-file.js';
import { KeyspanError } from '../core/errors.js';
import { ownUserId, type Home } from '../core/system/home.js';
import { listUnrelatedEntries, isHome } from '../core/system/home-contents.js';
import { hasBuiltInSqlite } from '../core/system/built-in-sqlite.js';
import { LIMITS } from '../core/limits.js';
import { findModuleLibrary } from '../core/system/module-profile.js';

/** SQLite's limit for paths, minus the bytes that Keyspan appends: `/store/store.db-journal`. */
const HOME_PATH_MAX_BYTES = 512 - 23;
/** Characters that are special in SoftHSM's configuration syntax: `name = path # comment`. */
const UNREADABLE = /[=#\p{Cc}]/u;
const NAMES_MAX = 5;

/** Packages with native modules, and the file that each builds on installation. */
const NATIVE = {
  ...(hasBuiltInSqlite() ? {} : { 'better-sqlite3': 'build/Release/better_sqlite3.node' }),
  pkcs11js: 'build/Release/pkcs11.node',
} as const;

/** @throws KeyspanError KeyspanConfig or KeyspanRefused, with advice */
export function checkRequirements(home: Home): void {
  checkPath(home);
  checkPermissions(home);
  checkFolder(home);
  checkModules();
  findModuleLibrary();
  checkDiskSpace(home);
}

function checkPath({ root }: Home): void {
  const bytes = Buffer.byteLength(root);
  if (bytes > HOME_PATH_MAX_BYTES) {
    const message = `The home's path is ${bytes} bytes long; the limit is ${HOME_PATH_MAX_BYTES}`;
    throw new KeyspanError('KeyspanConfig', `${message}: ${root}`);
  }
  const [wrong] = UNREADABLE.exec(root) ?? [];
  if (wrong === undefined) return;
  const what = /[=#]/.test(wrong) ? `the character ${wrong}` : 'a control character';
  const message = `The home's path contains ${what}, which SoftHSM2 does not support`;
  throw new KeyspanError('KeyspanConfig', `${message}: ${JSON.stringify(root)}`);
}

/**
 * Checks that the home is writable. In a container, a user without a passwd entry often has `/` as
 * the home directory.
 */
function checkPermissions(home: Home): void {
  const folder = nearestFolder(home.root);
  try {
    accessSync(folder, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (cause) {
    const who = `This user (${ownUserId()}) cannot write to ${folder}`;
    const message = `${who}: choose another home with KEYSPAN_HOME or --home.`;
    throw new KeyspanError('KeyspanUsage', message, { cause });
  }
}

/** Refuses a folder that contains unrelated files, which would get mixed up with the home's. */
function checkFolder(home: Home): void {
  const unrelated = listUnrelatedEntries(home);
  if (unrelated.length === 0) return;
  const more = unrelated.length > NAMES_MAX ? ', …' : '';
  const names = unrelated.slice(0, NAMES_MAX).join(', ') + more;
  throw new KeyspanError(
    'KeyspanRefused',
    `${home.root} is not a Keyspan home and contains other files (${names}). Choose a new or ` +
      'empty folder with --home.',
  );
}

const locate = createRequire(import.meta.url);

/**
 * Lists the expected file of each native module.
 * @throws KeyspanError KeyspanConfig if a package is missing, which can happen because npm may skip
 * optional packages
 */
export const nativeParts = (
  modules: Readonly<Record<string, string>> = NATIVE,
): [string, string][] =>
  Object.entries(modules).map(([name, file]) => [name, join(findPackageFolder(name), file)]);

function findPackageFolder(name: string): string {
  try {
    return dirname(locate.resolve(`${name}/package.json`));
  } catch (cause) {
    const message =
      `The package ${name} is missing, and Keyspan needs it on Node.js ${process.version}. ` +
      `Run: npm install ${name}@12, or use Node.js 22.13 or newer.`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}

/** @throws KeyspanError KeyspanConfig with the command that builds the missing modules */
export function checkModules(parts: readonly (readonly [string, string])[] = nativeParts()): void {
  const missing = parts.filter(([, file]) => !existsSync(file));
  if (missing.length === 0) return;
  const names = missing.map(([name]) => name);
  const message = `Native modules are not built: ${names.join(', ')}.`;
  throw new KeyspanError('KeyspanConfig', `${message} Run: ${buildCommand(names)}`);
}

/**
 * Loads the native modules. This is slow, but it is the only way to detect modules built for
 * another version of Node.js.
 * @throws KeyspanError KeyspanConfig with the command that rebuilds them
 */
export function loadModules(): void {
  checkModules();
  for (const [name, file] of nativeParts()) {
    try {
      locate(file);
    } catch (cause) {
      const message = `${name} was built for a Node.js version other than ${process.version}.`;
      const command = buildCommand(Object.keys(NATIVE));
      throw new KeyspanError('KeyspanConfig', `${message} Run: ${command}`, { cause });
    }
  }
}

/** The rebuild command of the package manager that installed Keyspan. */
function buildCommand(names: readonly string[]): string {
  // `pnpm rebuild` skips packages whose builds were not approved before
  const byPnpm = 'pnpm approve-builds --all && pnpm install --force';
  if (packageFile('.').includes('/.pnpm/')) return byPnpm;
  return `npm rebuild --ignore-scripts=false ${names.join(' ')}`;
}

/** @throws KeyspanError KeyspanConfig when the disk has too little space */
function checkDiskSpace(home: Home): void {
  const folder = nearestFolder(home.root);
  const { blocks, bavail, bfree, bsize } = statfsSync(folder);
  // some file systems report no size
  if (blocks === 0) return;
  const freeBytes = (process.getuid?.() === 0 ? bfree : bavail) * bsize;
  const [what, needed] = isHome(home)
    ? ['a start', LIMITS.start_disk_reserve_bytes]
    : ['a new home', LIMITS.home_disk_reserve_bytes];
  if (freeBytes >= needed) return;
  const message = `The disk that holds ${folder} is full: ${freeBytes >> 10} KiB are free`;
  throw new KeyspanError('KeyspanConfig', `${message}, and ${what} needs ${needed >> 10} KiB.`);
}

const nearestFolder = (path: string): string =>
  existsSync(path) ? path : nearestFolder(dirname(path));
