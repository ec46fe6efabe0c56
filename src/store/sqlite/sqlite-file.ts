// Opens a store's file: takes its lock, and lets SQLite end what a killed daemon has left.
import { chmodSync, closeSync, mkdirSync, openSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { DATABASE_FILE } from '../../core/home-paths.js';
import type { Database } from './database.js';
import { FoundLogs } from './found-logs.js';
import { getResultCode, openDatabase } from './sqlite-driver.js';

export interface OpenFile {
  readonly db: Database;
  /** for the user, if a log was applied */
  readonly notice: string | undefined;
}

/** @throws StoreInUse, StoreCorrupt, or an error of SQLite or the file system */
export function openFile(directory: string): OpenFile {
  const file = createFile(directory);
  const found = FoundLogs.copyAside(file);
  const db = openDatabase(file);
  try {
    configure(db);
    checkIntegrity(db, directory);
    return { db, notice: found?.describe() };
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

/** A copy that was made during a commit lacks its journal, so every opening checks. */
function checkIntegrity(db: Database, directory: string): void {
  const check = db.prepare<[], { integrity_check: string }>('PRAGMA integrity_check(1)');
  const result = check.all()[0]?.integrity_check;
  if (result !== 'ok') throw createDamageError(directory, result);
}

/** Maps SQLite's errors on opening a store to KeyspanErrors. */
export function explainOpenError(error: unknown, directory: string): unknown {
  const code = getResultCode(error);
  if (code === 'SQLITE_BUSY') {
    return new KeyspanError(
      'StoreInUse',
      `Another Keyspan daemon uses the store in ${directory}. ` +
        'Stop it with `keyspan down`, or choose another home with --home.',
    );
  }
  const isDamaged = code === 'SQLITE_NOTADB' || code === 'SQLITE_CORRUPT';
  return isDamaged ? createDamageError(directory, error) : error;
}

function createDamageError(directory: string, cause: unknown): KeyspanError {
  const message = `The store in ${directory} is damaged. Put back a saved copy of that folder.`;
  return new KeyspanError('StoreCorrupt', message, { cause });
}
