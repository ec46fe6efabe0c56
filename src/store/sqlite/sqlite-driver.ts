import { createRequire } from 'node:module';
import { hasBuiltInSqlite } from '../../core/packaging/built-in-sqlite.js';
import type { Database } from './database.js';
import { LibsqlDatabase } from './libsql-database.js';

type DatabaseClass = new (file: string, options: { readonly timeout: number }) => Database;

const load = createRequire(import.meta.url);

/** Opens a database. It fails instead of waiting if another process holds the lock. */
export function openDatabase(file: string): Database {
  if (!hasBuiltInSqlite()) return new LibsqlDatabase(file);
  return new (builtIn())(file, { timeout: 0 });
}

/**
 * Loads Node's SQLite without its "experimental" warning, which would end up in the daemon's log.
 */
function builtIn(): DatabaseClass {
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = () => undefined;
  try {
    return (load('node:sqlite') as { DatabaseSync: DatabaseClass }).DatabaseSync;
  } finally {
    process.emitWarning = emitWarning;
  }
}

/** The SQLite result codes that get special handling (sqlite.org/rescode.html). */
const RESULTS: Readonly<Record<number, string>> = {
  5: 'SQLITE_BUSY',
  11: 'SQLITE_CORRUPT',
  13: 'SQLITE_FULL',
  26: 'SQLITE_NOTADB',
  778: 'SQLITE_IOERR_WRITE',
};

/** The name of the result code in a driver's error. */
export function getResultCode(error: unknown): string | undefined {
  const { errcode, rawCode } = error as { readonly errcode?: number; readonly rawCode?: number };
  const extended = errcode ?? rawCode ?? 0;
  // the low byte is the primary code
  return RESULTS[extended] ?? RESULTS[extended & 0xff];
}
