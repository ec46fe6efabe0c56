import { createRequire } from 'node:module';
import { hasBuiltInSqlite } from '../../core/system/built-in-sqlite.js';

export type SqlValue = null | number | string | Uint8Array;

export interface Statement<Parameters extends SqlValue[], Row> {
  get(...parameters: Parameters): Row | undefined;
  all(...parameters: Parameters): Row[];
  run(...parameters: Parameters): unknown;
}

/**
 * The part of SQLite's API that the store uses, from Node's built-in module or else from
 * better-sqlite3.
 */
export interface Database {
  exec(sql: string): unknown;
  prepare<Parameters extends SqlValue[], Row>(sql: string): Statement<Parameters, Row>;
  close(): unknown;
}

type DatabaseClass = new (file: string, options: { readonly timeout: number }) => Database;

const load = createRequire(import.meta.url);

/** Opens a database. It fails instead of waiting if another process holds the lock. */
export function openDatabase(file: string): Database {
  const Driver = hasBuiltInSqlite() ? builtIn() : (load('better-sqlite3') as DatabaseClass);
  return new Driver(file, { timeout: 0 });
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
};

/** The name of the result code in a driver's error. */
export function getResultCode(error: unknown): string | undefined {
  const { code, errcode } = error as { readonly code?: string; readonly errcode?: number };
  // the low byte is the primary code
  return errcode === undefined ? code : RESULTS[errcode & 0xff];
}
