import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { isKeyspanError } from '../../../src/core/errors.js';
import { DATABASE_FILE } from '../../../src/core/home-paths.js';
import { packageFile } from '../../../src/core/package-file.js';
import { SqliteDatabase } from '../../../src/store/sqlite/sqlite-database.js';
import { openDatabase } from '../../../src/store/sqlite/sqlite-driver.js';
import { putOp } from '../../support/machines/store-calls.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import type { Write } from '../../../src/core/commit.js';

const PAGE_BYTES = 4_096;

function commit(db: SqliteDatabase, ...writes: Write[]): void {
  db.begin();
  db.commit({ compares: [], writes });
  db.end();
}

/** @returns the store's keys, or the message with which it is refused as damaged */
function open(directory: string): string[] | string {
  try {
    const db = new SqliteDatabase(directory);
    const keys = db.range('', {}).entries.map(({ key }) => key);
    db.close();
    return keys;
  } catch (error) {
    if (isKeyspanError(error, 'StoreCorrupt')) return error.message;
    throw error;
  }
}

function edit(directory: string, sql: string): void {
  const db = openDatabase(join(directory, DATABASE_FILE));
  db.exec(sql);
  db.close();
}

function copyVector(): string {
  const directory = join(temporaryDirectory(), "a user's store");
  cpSync(packageFile('test/vectors/store-schema-3'), directory, { recursive: true });
  return directory;
}

/** Each file that a copy can get while SQLite writes the changed pages in their order. */
function* listHalfWritten(before: Buffer, after: Buffer): Generator<Buffer> {
  for (let end = PAGE_BYTES; end < after.length; end += PAGE_BYTES) {
    const page = (file: Buffer) => file.subarray(end - PAGE_BYTES, end);
    if (page(before).equals(page(after))) continue;
    yield Buffer.concat([after.subarray(0, end), before.subarray(end)]);
  }
}

test('no file from the middle of a commit opens without an older entry', () => {
  const directory = temporaryDirectory();
  const copy = temporaryDirectory();
  const db = new SqliteDatabase(directory);
  const read = () => readFileSync(join(directory, DATABASE_FILE));
  const older: string[] = [];
  const lost: string[] = [];
  for (let count = 0; count < 120; count += 1) {
    const key = createHash('sha256').update(String(count)).digest('hex');
    const before = read();
    commit(db, putOp(key, 'x'.repeat(200)));
    for (const file of listHalfWritten(before, read())) {
      writeFileSync(join(copy, DATABASE_FILE), file);
      const keys = open(copy);
      if (Array.isArray(keys)) lost.push(...older.filter((old) => !keys.includes(old)));
    }
    older.push(key);
  }
  db.close();
  expect(lost).toEqual([]);
});

const remove = (key: string): Write => ({ op: 'delete', key });

test.each<[string, (db: SqliteDatabase) => void, string]>([
  ['a changed entry', (db) => commit(db, putOp('a', 'changed')), 'abc'],
  ['deletions', (db) => commit(db, remove('a'), remove('absent')), 'bc'],
  [
    'an entry that comes and goes in one transaction',
    (db) => {
      db.begin();
      for (const write of [putOp('d'), putOp('d'), remove('d'), putOp('d')]) {
        db.commit({ compares: [], writes: [write] });
      }
      db.end();
    },
    'abcd',
  ],
  [
    'a rollback',
    (db) => {
      db.begin();
      db.commit({ compares: [], writes: [putOp('d')] });
      db.rollback();
      commit(db, putOp('e'));
    },
    'abce',
  ],
  [
    'a replacement',
    (db) => db.replace({ id: db.id, entries: [{ key: 'x', value: Buffer.of(1) }], revision: 9 }),
    'x',
  ],
])('the number is right after %s', (_, change, keys) => {
  const directory = copyVector();
  const db = new SqliteDatabase(directory);
  change(db);
  db.close();
  expect(open(directory)).toEqual(keys.split(''));
});

test('a database of schema 2 gets its number, whatever was done to it before', () => {
  const directory = copyVector();
  edit(directory, "DELETE FROM meta WHERE name = 'entries'; PRAGMA user_version = 2");
  expect(open(directory)).toEqual(['a', 'b', 'c']);
  edit(directory, "DELETE FROM entries WHERE key = CAST('b' AS BLOB)");
  expect(open(directory)).toContain('has 2 records, but should have 3');
});
