// Opens a store's file: takes its lock, and lets SQLite end what a killed daemon has left.
import { chmodSync, closeSync, mkdirSync, openSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { DATABASE_FILE } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { createDamageError, requireUndamaged } from './damage.js';
import type { Database } from './database.js';
import { FoundLogs, type AppliedLogs } from './found-logs.js';
import { getResultCode, openDatabase } from './sqlite-driver.js';

export interface OpenFile {
  readonly db: Database;
  /** without symbolic links */
  readonly path: string;
  readonly applied: AppliedLogs | undefined;
}

/** @throws StoreInUse, StoreCorrupt, or an error of SQLite or the file system */
export function openFile(directory: string): OpenFile {
  const file = createFile(directory);
  const found = FoundLogs.copyAside(file);
  const db = openDatabase(file);
  try {
    configure(db);
    requireUndamaged(db, file);
    return { db, path: file, applied: found?.describe() };
  } catch (cause) {
    db.close();
    const error = explainOpenError(cause, directory);
    // the log is that of a running daemon
    if (isKeyspanError(error, 'StoreInUse')) found?.removeCopies();
    if (!found || !isKeyspanError(error, 'StoreCorrupt')) throw error;
    found.putBack();
    throw found.createRefusal(cause);
  }
}

function createFile(directory: string): string {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  chmodSync(directory, 0o700);
  const file = join(directory, DATABASE_FILE);
  // SQLite accepts an empty file, and gives its journal the same mode
  closeSync(openSync(file, 'a', 0o600));
  chmodSync(file, 0o600);
  // SQLite keeps its logs beside the target of a link
  return realpathSync(file);
}

function configure(db: Database): void {
  // this comes before the first access, so that every lock is kept until the file is closed
  db.exec('PRAGMA locking_mode = EXCLUSIVE');
  // on macOS, a plain fsync leaves the data in the drive's cache; others ignore this
  db.exec('PRAGMA fullfsync = ON');
  // otherwise a journal that SQLite has applied here would keep its size
  db.exec('PRAGMA journal_size_limit = 0');
  db.exec('PRAGMA synchronous = FULL');
  db.exec('PRAGMA journal_mode = TRUNCATE');
  db.exec('BEGIN EXCLUSIVE; COMMIT');
}

/** Maps SQLite's errors on opening a store to KeyspanErrors. */
export function explainOpenError(error: unknown, directory: string): unknown {
  const code = getResultCode(error);
  if (code === 'SQLITE_BUSY') {
    const message =
      line`Another program has locked ${join(directory, DATABASE_FILE)}. It may be sqlite3, a ` +
      'backup tool, or a Keyspan daemon in another container. Try again once it has ended.';
    return new KeyspanError('StoreInUse', message);
  }
  const isDamaged = code === 'SQLITE_NOTADB' || code === 'SQLITE_CORRUPT';
  return isDamaged ? createDamageError(directory, error) : error;
}
