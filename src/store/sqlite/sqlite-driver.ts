import { DatabaseSync } from 'node:sqlite';
import type { Database } from './database.js';

/** Opens a database. It fails instead of waiting if another process holds the lock. */
export const openDatabase = (file: string): Database =>
  new DatabaseSync(file, { timeout: 0 }) as Database;

/** The SQLite result codes that get special handling (sqlite.org/rescode.html). */
const RESULTS: Readonly<Record<number, string>> = {
  5: 'SQLITE_BUSY',
  10: 'SQLITE_IOERR',
  11: 'SQLITE_CORRUPT',
  13: 'SQLITE_FULL',
  14: 'SQLITE_CANTOPEN',
  26: 'SQLITE_NOTADB',
};

/** The name of the result code in an error of SQLite. */
export function getResultCode(error: unknown): string | undefined {
  const { errcode: extended = 0 } = error as { readonly errcode?: number };
  // the low byte is the primary code
  return RESULTS[extended & 0xff];
}
