import { loadOptionalPackage } from '../../core/packaging/optional-package.js';
import type { Database, SqlValue, Statement } from './database.js';

type RawRow = Record<string, unknown>;

/** libsql's own declarations are a copy of better-sqlite3's, from which it differs. */
interface Connection {
  readonly inTransaction: boolean;
  exec(sql: string): void;
  prepare(sql: string): {
    get(parameters: SqlValue[]): RawRow | undefined;
    all(parameters: SqlValue[]): RawRow[];
    run(parameters: SqlValue[]): unknown;
  };
  close(): void;
}
type ConnectionClass = new (file: string, options: { readonly timeout: number }) => Connection;

/** SQLite for the versions of Node.js that do not have it built in. */
export class LibsqlDatabase implements Database {
  readonly #connection: Connection;

  constructor(file: string) {
    const Driver = loadOptionalPackage('libsql') as ConnectionClass;
    this.#connection = new Driver(file, { timeout: 0 });
  }

  exec(sql: string): void {
    this.#connection.exec(sql);
  }

  /** Parameters go in an array, because libsql takes a single buffer for named parameters. */
  prepare<Parameters extends SqlValue[], Row>(sql: string): Statement<Parameters, Row> {
    const statement = this.#connection.prepare(sql);
    return {
      get(...parameters) {
        const row = statement.get(parameters);
        // libsql adds the query's duration
        delete row?.['_metadata'];
        return row as Row | undefined;
      },
      all: (...parameters) => statement.all(parameters).map(wrapBlobs) as Row[],
      run: (...parameters) => statement.run(parameters),
    };
  }

  /**
   * libsql keeps the file open until its statements have been garbage collected. With normal
   * locking, the next read releases the lock.
   */
  close(): void {
    try {
      if (this.#connection.inTransaction) this.exec('ROLLBACK');
      this.exec('PRAGMA locking_mode = NORMAL; PRAGMA user_version');
    } catch {
      // the file is in use or damaged
    }
    this.#connection.close();
  }
}

/** `all` returns blobs as ArrayBuffers, unlike `get`. */
function wrapBlobs(row: RawRow): RawRow {
  for (const column in row) {
    const value = row[column];
    if (value instanceof ArrayBuffer) row[column] = new Uint8Array(value);
  }
  return row;
}
