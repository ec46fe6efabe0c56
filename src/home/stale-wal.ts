// `tar` replaces a home's database, but leaves the write-ahead log of the previous one beside it.
// SQLite would apply that log to the new database, and damage it (src/home/DESIGN.md).
import { randomBytes } from 'node:crypto';
import { closeSync, openSync, readSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { DATABASE_FILE, DATABASE_START_BYTES, WAL_FILE, type Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import { formatIdentity, hasCreationTime } from '../core/files/file-identity.js';
import { readRecordedField } from './recorded-field.js';

/** The identities of a database and its write-ahead log, which a daemon records. */
interface StoreFiles {
  readonly database: string;
  readonly wal: string;
  /** the text that the daemon's opening has written into the database */
  readonly mark?: string | undefined;
}

const MISSING = 'missing';

/** @returns undefined if the file cannot be examined */
function identify(path: string): string | undefined {
  return tryOr(() => {
    const file = statSync(path, { bigint: true, throwIfNoEntry: false });
    return file ? formatIdentity(file) : MISSING;
  }, undefined);
}

/** @returns undefined if the home has no such files, or they could not be recognized later */
export function identifyStoreFiles(home: Home, mark: string | undefined): StoreFiles | undefined {
  const root = tryOr(() => statSync(home.root, { bigint: true }), undefined);
  if (!root || !hasCreationTime(root)) return undefined;
  const database = identify(join(home.store, DATABASE_FILE)) ?? MISSING;
  const wal = identify(join(home.store, WAL_FILE)) ?? MISSING;
  return database === MISSING || wal === MISSING ? undefined : { database, wal, mark };
}

/**
 * Identifies the write-ahead log if it is the one that the last daemon recorded, and the database
 * is not. In a copy of a home, both are other files.
 */
export function findStaleWal(home: Home): string | undefined {
  const recorded: Partial<StoreFiles> = readRecordedField(home.daemonRecord, 'storeFiles') ?? {};
  if (recorded.wal === undefined) return undefined;
  const database = identify(join(home.store, DATABASE_FILE));
  if (database === undefined || database === recorded.database) return undefined;
  if (identify(join(home.store, WAL_FILE)) !== recorded.wal) return undefined;
  return tryOr(() => isWalRestored(home, recorded.mark), false) ? undefined : recorded.wal;
}

/** `cp` may have restored a log together with its database, into the old log's inode. */
function isWalRestored({ store }: Home, mark: string | undefined): boolean {
  const path = join(store, DATABASE_FILE);
  const wal = statSync(join(store, WAL_FILE), { bigint: true });
  // only a copy can be older than its inode
  if (wal.mtimeNs < wal.birthtimeNs) return true;
  const isOfSameOpening = mark !== undefined && readStart(path).includes(mark);
  const database = statSync(path, { bigint: true });
  const isUntouched = wal.ctimeNs === wal.mtimeNs && wal.ctimeNs < database.ctimeNs;
  return isOfSameOpening && !isUntouched;
}

function readStart(path: string): Buffer {
  const start = Buffer.alloc(DATABASE_START_BYTES);
  const file = openSync(path, 'r');
  try {
    return start.subarray(0, readSync(file, start));
  } finally {
    closeSync(file);
  }
}

/**
 * Call this before you open a home's database.
 * @returns a message for the user, if a log was set aside
 * @throws the file system's error
 */
export function setAsideStaleWal(home: Home): string | undefined {
  const stale = findStaleWal(home);
  const path = stale && setAsideWal(home);
  if (!path) return undefined;
  if (identify(path) !== stale) {
    // another process has set the stale log aside in the meantime, and begun this one
    renameSync(path, join(home.store, WAL_FILE));
    return undefined;
  }
  return line`The write-ahead log of the replaced database was not applied. It is kept as ${path}.`;
}

/**
 * @returns the log's new path, unless another process was faster
 * @throws the file system's error
 */
export function setAsideWal({ store }: Home): string | undefined {
  const path = join(store, `${WAL_FILE}.stale-${randomBytes(6).toString('hex')}`);
  try {
    renameSync(join(store, WAL_FILE), path);
    return path;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
