// Recognizes a damaged database. A copy that was made during a commit lacks its journal, so every
// opening checks.
import { dirname } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { line } from '../../core/text/printable-text.js';
import { inlineSh } from '../../core/text/shell-words.js';
import type { Database } from './database.js';
import { countEntries, MIGRATIONS, readVersion } from './sqlite-schema.js';

/** A database that is set back to this schema gets its entries counted anew. */
const LAST_UNCOUNTED_SCHEMA = MIGRATIONS.indexOf(countEntries);

/** @throws StoreCorrupt */
export function requireUndamaged(db: Database, file: string): void {
  const check = db.prepare<[], { integrity_check: string }>('PRAGMA integrity_check(1)');
  const result = check.all()[0]?.integrity_check;
  if (result !== 'ok') throw createDamageError(dirname(file), result);
  const version = readVersion(db);
  if (version > LAST_UNCOUNTED_SCHEMA && version <= MIGRATIONS.length) requireAllEntries(db, file);
}

/** SQLite's own check misses rows that were on their way from one page to another. */
function requireAllEntries(db: Database, file: string): void {
  const readNumber = (query: string): number =>
    db.prepare<[], { value: number }>(query).get()?.value ?? 0;
  const found = readNumber('SELECT count(*) AS value FROM entries');
  const expected = readNumber("SELECT value FROM meta WHERE name = 'entries'");
  if (found === expected) return;
  const recount = inlineSh`sqlite3 ${file} ${`PRAGMA user_version = ${LAST_UNCOUNTED_SCHEMA}`}`;
  const message =
    line`${file} is damaged: it has ${found} records, but should have ${expected}. ` +
    'It may have been copied during a change. Put back a saved copy of its folder. If you have ' +
    `edited it on purpose, or accept that any record may be missing, run ${recount}, ` +
    'and start again.';
  throw new KeyspanError('StoreCorrupt', message);
}

export function createDamageError(directory: string, cause: unknown): KeyspanError {
  const message = `The store in ${directory} is damaged. Put back a saved copy of that folder.`;
  return new KeyspanError('StoreCorrupt', message, { cause });
}
