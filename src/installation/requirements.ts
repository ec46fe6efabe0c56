// Checks the machine and the location of the home before anything is created, so that problems are
// reported at once.
import { accessSync, constants, existsSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { provideArtifact } from '../native-files/lookup.js';
import { loadKoffiBinary } from '../core/files/optional-package.js';
import { ownUserId, type Home } from '../core/home-paths.js';
import { listUnrelatedEntries, isHome } from '../home/home-contents.js';
import { LIMITS } from '../core/limits.js';
import { findModuleLibrary } from '../core/pkcs11-libraries/module-profile.js';
import { requireOwnHome } from '../home/home-owner.js';

/** SQLite's limit for paths, minus the bytes that Keyspan appends: `/store/store.db-journal`. */
const HOME_PATH_MAX_BYTES = 512 - 23;
/** Characters that are special in SoftHSM's configuration syntax: `name = path # comment`. */
const UNREADABLE = /[=#\p{Cc}]/u;
const NAMES_MAX = 5;

/**
 * Also compiles the HSMs' binding, if the package has none that fits.
 * @throws KeyspanError KeyspanConfig or KeyspanRefused, with advice
 */
export async function checkRequirements(home: Home): Promise<void> {
  checkPath(home);
  requireOwnHome(home);
  checkPermissions(home);
  checkFolder(home);
  findModuleLibrary();
  checkDiskSpace(home);
  await provideArtifact('binding');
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

/**
 * Loads all native code that the daemon and the HSMs need, compiling it if necessary.
 * @throws KeyspanError KeyspanConfig with advice
 */
export async function loadModules(): Promise<void> {
  await provideArtifact('binding');
  loadKoffiBinary();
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
