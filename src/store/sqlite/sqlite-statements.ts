import { asBuffer } from '../../core/bytes.js';
import type { Database, SqlValue } from './database.js';

export interface EntryRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly create_revision: number;
  readonly mod_revision: number;
}

export interface HistoryRow {
  readonly revision: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  readonly create_revision: number | null;
}

export const toBytes = (key: string): Buffer => Buffer.from(key, 'utf8');
export const toKey = (bytes: Uint8Array): string => asBuffer(bytes).toString('utf8');

const EMPTY = Buffer.alloc(1).subarray(1);
/** Node's SQLite treats an empty buffer without an address as NULL. */
export const toBlob = (value: Uint8Array): Uint8Array => (value.length === 0 ? EMPTY : value);

export function prepare(db: Database) {
  const one = <Parameters extends SqlValue[], Row>(
    sql: string,
  ): ReturnType<typeof db.prepare<Parameters, Row>> => db.prepare<Parameters, Row>(sql);
  return {
    meta: one<[string], { value: unknown }>('SELECT value FROM meta WHERE name = ?'),
    setMeta: one<[number | string, string], never>('UPDATE meta SET value = ? WHERE name = ?'),
    putMeta: one<[string, string], never>('INSERT OR REPLACE INTO meta VALUES (?, ?)'),
    addEntries: one<[number], never>("UPDATE meta SET value = value + ? WHERE name = 'entries'"),
    newest: one<[], { revision: number | null }>('SELECT max(revision) AS revision FROM history'),
    get: one<[Buffer], EntryRow>('SELECT * FROM entries WHERE key = ?'),
    revisions: one<[Buffer], { createRevision: number; modRevision: number }>(
      `SELECT create_revision AS createRevision, mod_revision AS modRevision
       FROM entries WHERE key = ?`,
    ),
    range: one<[Buffer, Buffer, number], EntryRow>(
      'SELECT * FROM entries WHERE key >= ? AND key < ? ORDER BY key LIMIT ?',
    ),
    put: one<[Buffer, Uint8Array, number, number], never>(
      'INSERT OR REPLACE INTO entries VALUES (?, ?, ?, ?, NULL)',
    ),
    delete: one<[Uint8Array], never>('DELETE FROM entries WHERE key = ?'),
    remember: one<[number, number, Buffer, Uint8Array | null, number | null], never>(
      'INSERT INTO history VALUES (?, ?, ?, ?, ?, NULL)',
    ),
    history: one<[number, Buffer, Buffer], HistoryRow>(
      `SELECT * FROM history WHERE revision > ? AND key >= ? AND key < ?
       ORDER BY revision, position`,
    ),
    forget: one<[number], never>('DELETE FROM history WHERE revision <= ?'),
  };
}
