import { randomBytes } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import type { Database } from './database.js';

type Migration = (db: Database) => void;

/**
 * Keys are blobs, which SQLite orders by their bytes. `entries` holds the current state; `history`
 * holds the changes of each revision for watches, with a NULL value for a delete.
 */
function createTables(db: Database): void {
  db.exec(`
    CREATE TABLE meta (name TEXT PRIMARY KEY, value) WITHOUT ROWID;
    CREATE TABLE entries (
      key BLOB PRIMARY KEY,
      value BLOB NOT NULL,
      create_revision INTEGER NOT NULL,
      mod_revision INTEGER NOT NULL,
      lease TEXT
    ) WITHOUT ROWID;
    CREATE INDEX entries_lease ON entries (lease) WHERE lease IS NOT NULL;
    CREATE TABLE history (
      revision INTEGER NOT NULL,
      position INTEGER NOT NULL,
      key BLOB NOT NULL,
      value BLOB,
      create_revision INTEGER,
      lease TEXT,
      PRIMARY KEY (revision, position)
    ) WITHOUT ROWID;
  `);
  const insert = db.prepare<[string, string | number], never>(
    'INSERT INTO meta (name, value) VALUES (?, ?)',
  );
  insert.run('store_id', randomBytes(16).toString('hex'));
  insert.run('forgotten', 0);
}

/**
 * Deletes the clusters' leases that a killed daemon of 0.13.0 or earlier has left. Releases with
 * schema 1 also misread the newest records on a token as damage, and now refuse the home instead.
 */
function deleteLeases(db: Database): void {
  db.exec('DELETE FROM entries WHERE lease IS NOT NULL');
}

/** Releases with schema 2 would not keep the number up to date, and now refuse the home. */
export function countEntries(db: Database): void {
  db.exec("INSERT OR REPLACE INTO meta SELECT 'entries', count(*) FROM entries");
}

/** Migration n takes schema n to n + 1. Never change a released migration; only append new ones. */
export const MIGRATIONS: readonly Migration[] = [createTables, deleteLeases, countEntries];

export const readVersion = (db: Database): number =>
  db.prepare<[], { user_version: number }>('PRAGMA user_version').get()?.user_version ?? 0;

/**
 * Migrates a database to the newest schema within the caller's transaction. SQLite's user_version
 * holds the number of applied migrations.
 * @throws StoreVersion when the schema is newer than this Keyspan supports
 */
export function migrate(db: Database, migrations: readonly Migration[] = MIGRATIONS): void {
  const version = readVersion(db);
  if (version > migrations.length) {
    throw new KeyspanError(
      'StoreVersion',
      `The store has schema ${version}; this Keyspan reads up to ${migrations.length}. ` +
        'Use the newer Keyspan that wrote it.',
    );
  }
  if (version === migrations.length) return;
  if (version === 0 && db.prepare('SELECT name FROM sqlite_schema').all().length > 0) {
    const message =
      'The database has tables, but no version, as after a dump was loaded into it. If this or ' +
      "an earlier release wrote the dump, run: sqlite3 store.db 'PRAGMA user_version = 1'";
    throw new KeyspanError('StoreVersion', message);
  }
  for (const migration of migrations.slice(version)) migration(db);
  db.exec(`PRAGMA user_version = ${migrations.length}`);
}
