// Puts real databases beside their own and others' journals and write-ahead logs.
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { DATABASE_FILE, isKeptFile } from '../../../src/core/home-paths.js';
import { SqliteDatabase } from '../../../src/store/sqlite/sqlite-database.js';
import { openDatabase } from '../../../src/store/sqlite/sqlite-driver.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

type Files = Record<string, Buffer>;

const readFiles = (directory: string): Files =>
  Object.fromEntries(
    readdirSync(directory)
      .map((name) => [name, readFileSync(join(directory, name))] as const)
      .filter(([name, content]) => content.length > 0 && !name.endsWith('-shm')),
  );

function writeFiles(files: Files): string {
  const directory = temporaryDirectory();
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(directory, name), content);
  return directory;
}

function createStore(records: number, bytes: number): Files {
  const directory = temporaryDirectory();
  const database = new SqliteDatabase(directory);
  database.begin();
  for (let count = 0; count < records; count += 1) {
    const write = { op: 'put', key: `key ${count}`, value: new Uint8Array(bytes) } as const;
    database.commit({ compares: [], writes: [write] });
  }
  database.end();
  database.close();
  return readFiles(directory);
}

/** The files of a store of 100 records, as a kill after these statements leaves them. */
function killAfter(sql: string): Files {
  const directory = writeFiles(createStore(100, 500));
  const db = openDatabase(join(directory, DATABASE_FILE));
  db.exec(`PRAGMA locking_mode = EXCLUSIVE; ${sql}`);
  const files = readFiles(directory);
  db.close();
  return files;
}

function open(directory: string) {
  const database = new SqliteDatabase(directory);
  const records = database.range('', {}).entries.length;
  database.close();
  return { records, notice: database.applied?.notice };
}

const DELETE = 'DELETE FROM entries WHERE mod_revision % 2 = 0';
const AS_OLD_RELEASE = 'PRAGMA journal_mode = WAL; PRAGMA user_version = 2';

describe.each([
  { log: 'store.db-wal', sql: `${AS_OLD_RELEASE}; ${DELETE}`, records: 50 },
  // the small cache makes SQLite write to the database before the commit
  { log: 'store.db-journal', sql: `PRAGMA cache_size = 1; BEGIN; ${DELETE}`, records: 100 },
])('$log', ({ log, sql, records }) => {
  test('is applied once, and kept with its database as they were found', () => {
    const found = killAfter(sql);
    const directory = writeFiles(found);
    const first = open(directory);
    expect(first.records).toBe(records);
    const kept = Object.entries(readFiles(directory)).filter(([name]) => isKeptFile(name));
    expect(kept).toHaveLength(2);
    for (const [name, content] of kept) {
      expect(first.notice).toContain(join(directory, name));
      expect(content.equals(found[name.replace(/\.stale-.*/, '')]!)).toBe(true);
    }
    expect(first.notice).toMatch(/Nothing needs repair if .* together with its own log\. Only if/);
    expect(open(directory)).toEqual({ records, notice: undefined });
  });

  test.each<[string, (own: Buffer) => Buffer]>([
    ['another database', () => createStore(40, 3_000)[DATABASE_FILE]!],
    ['a database that is cut off', (own) => own.subarray(0, 16_384)],
    ['a file that is no database', (own) => Buffer.alloc(own.length, 'text')],
  ])('beside %s is refused each time, and both stay as they were', (_, replace) => {
    const killed = killAfter(sql);
    const found = { ...killed, [DATABASE_FILE]: replace(killed[DATABASE_FILE]!) };
    const directory = writeFiles(found);
    const message = expect.stringContaining(join(directory, log));
    for (let attempt = 0; attempt < 2; attempt += 1) {
      expect(() => open(directory)).toThrow(
        expect.objectContaining({ code: 'StoreCorrupt', message }),
      );
      const files = readFiles(directory);
      expect(Object.keys(files).sort()).toEqual([DATABASE_FILE, log]);
      for (const name in files) expect(files[name]!.equals(found[name]), name).toBe(true);
    }
  });

  test('beside the target of a link is copied too', () => {
    const [target, directory] = [writeFiles(killAfter(sql)), temporaryDirectory()];
    symlinkSync(join(target, DATABASE_FILE), join(directory, DATABASE_FILE));
    expect(open(directory)).toEqual({ records, notice: expect.stringContaining(target) });
    expect(readdirSync(target).filter(isKeptFile)).toHaveLength(2);
  });

  test('of an owner that is still running leaves no copies', () => {
    const directory = writeFiles(createStore(100, 500));
    const db = openDatabase(join(directory, DATABASE_FILE));
    db.exec(`PRAGMA locking_mode = EXCLUSIVE; ${sql}`);
    expect(() => open(directory)).toThrow(expect.objectContaining({ code: 'StoreInUse' }));
    expect(readdirSync(directory).sort()).toEqual([DATABASE_FILE, log]);
    db.close();
  });
});

test('half a commit without its journal is refused', () => {
  const killed = killAfter(`PRAGMA cache_size = 1; BEGIN; ${DELETE}`);
  const directory = writeFiles({ [DATABASE_FILE]: killed[DATABASE_FILE]! });
  expect(() => open(directory)).toThrow(expect.objectContaining({ code: 'StoreCorrupt' }));
});

test('a reloaded dump, which lacks the version, is refused with a remedy that works', () => {
  const setVersion = (version: number) => writeFiles(killAfter(`PRAGMA user_version = ${version}`));
  expect(() => open(setVersion(0))).toThrow('PRAGMA user_version = 1');
  expect(open(setVersion(1)).records).toBe(100);
});
