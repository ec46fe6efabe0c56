// Puts real databases and write-ahead logs from different moments side by side.
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { formatIdentity } from '../../src/core/files/file-identity.js';
import { DATABASE_FILE, newHome, WAL_FILE, type Home } from '../../src/core/home-paths.js';
import { prepareWal, setAsideStaleWal } from '../../src/home/stale-wal.js';
import { SqliteDatabase } from '../../src/store/sqlite/sqlite-database.js';
import { openDatabase } from '../../src/store/sqlite/sqlite-driver.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const PAGE_BYTES = 4_096;
/** SQLite makes a checkpoint after 1,000 pages, and the history doubles each value. */
const FILLS_THE_LOG = 2_100_000;

interface Files {
  readonly database?: Buffer;
  readonly wal?: Buffer;
}

const databasePath = (home: Home): string => join(home.store, DATABASE_FILE);
const walPath = (home: Home): string => join(home.store, WAL_FILE);
const readIfPresent = (path: string) => (existsSync(path) ? readFileSync(path) : undefined);

const readFiles = (home: Home): Files => ({
  database: readIfPresent(databasePath(home)),
  wal: readIfPresent(walPath(home)),
});

function createHome({ database, wal }: Files = {}): Home {
  const home = newHome(temporaryDirectory());
  mkdirSync(home.store);
  if (database) writeFileSync(databasePath(home), database);
  if (wal) writeFileSync(walPath(home), wal);
  return home;
}

function put(database: SqliteDatabase, key: string, bytes = 10): void {
  database.begin();
  database.commit({ compares: [], writes: [{ op: 'put', key, value: new Uint8Array(bytes) }] });
  database.end();
}

/** Starts as a daemon does, and returns the keys of the records. */
function start(home: Home): string {
  prepareWal(home);
  const database = new SqliteDatabase(home.store);
  try {
    const { entries } = database.range('', {});
    return entries.map(({ key }) => key).join('');
  } finally {
    database.close();
  }
}

/** Writes these records in one opening, and returns the files as a kill would leave them. */
function writeAndKill(keys: string, from: Files = {}): Files {
  const home = createHome(from);
  const database = new SqliteDatabase(home.store);
  for (const key of keys) put(database, key);
  const files = readFiles(home);
  database.close();
  return files;
}

function stop(files: Files): Files {
  const home = createHome(files);
  start(home);
  return readFiles(home);
}

function recordFiles(home: Home, mark: string | undefined): void {
  const identify = (path: string): string => formatIdentity(statSync(path, { bigint: true }));
  const storeFiles = { database: identify(databasePath(home)), wal: identify(walPath(home)), mark };
  writeFileSync(home.daemonRecord, JSON.stringify({ storeFiles }));
}

function replaceDatabase(home: Home, content: Buffer): void {
  writeFileSync(join(home.root, 'draft'), content);
  renameSync(join(home.root, 'draft'), databasePath(home));
}

describe('a database and a log from any two moments', () => {
  /** A history with restarts of the log, a stop, a kill, a copy that goes on, and another home. */
  function recordMoments(): Map<string, Files> {
    const moments = new Map<string, Files>();
    const home = createHome();
    let database = new SqliteDatabase(home.store);
    const write = (key: string, bytes?: number): void => {
      put(database, key, bytes);
      moments.set(key, readFiles(home));
    };
    write('a');
    write('b');
    write('c', FILLS_THE_LOG);
    write('d');
    write('e');
    database.close();
    moments.set('stopped', readFiles(home));
    database = new SqliteDatabase(home.store);
    write('f');
    write('g');
    database.close();
    moments.set('stopped again', readFiles(home));
    moments.set('after a kill', writeAndKill('h', moments.get('f')));
    moments.set('a copy', writeAndKill('i', moments.get('stopped')));
    moments.set('another home', writeAndKill('j'));
    return moments;
  }

  /** For each log, the moments whose database it continues. */
  const CONTINUED: Record<string, string[]> = {
    a: ['a', 'b'],
    b: ['a', 'b'],
    c: ['a', 'b', 'c', 'd', 'e'],
    d: ['c', 'd', 'e'],
    e: ['c', 'd', 'e', 'stopped'],
    f: ['f', 'g'],
    g: ['f', 'g', 'stopped again'],
    'after a kill': ['after a kill'],
    'a copy': ['a copy'],
    'another home': ['another home'],
  };

  test('give the state of the log if it continues the database, and else of the database', () => {
    const moments = recordMoments();
    const databases = [...moments].map(([name, { database }]) => {
      return { name, database, alone: start(createHome({ database })) };
    });
    for (const [logMoment, continued] of Object.entries(CONTINUED)) {
      const { wal } = moments.get(logMoment)!;
      const withLog = start(createHome(moments.get(logMoment)));
      for (const { name, database, alone } of databases) {
        const home = createHome({ database, wal });
        const isContinued = continued.includes(name);
        const pair = `the database of "${name}" with the log of "${logMoment}"`;
        expect(start(home), pair).toBe(isContinued ? withLog : alone);
        const kept = readdirSync(home.store).filter((file) => file.includes('.stale-'));
        const isIntact = (file: string) => readFileSync(join(home.store, file)).equals(wal!);
        expect(kept.map(isIntact), pair).toEqual(isContinued ? [] : [true]);
        rmSync(home.store, { recursive: true });
      }
    }
  });
});

test('a commit that is torn in the log does not tie the log to a later database', () => {
  const killed = writeAndKill('abcd');
  const wal = Buffer.from(killed.wal!);
  wal[wal.length - 1]! ^= 1;
  expect(start(createHome({ database: killed.database, wal }))).toBe('abc');
  expect(start(createHome({ database: stop(killed).database, wal }))).toBe('abcd');
});

test.each([
  ['with its log', (killed: Files) => killed, 'ab'],
  ['without it', ({ database }: Files) => ({ database }), ''],
])('a database that was rebuilt %s does not get the log', (_, choose, keys) => {
  const killed = writeAndKill('ab');
  const home = createHome(choose(killed));
  const rebuilt = join(home.root, 'rebuilt');
  const database = openDatabase(databasePath(home));
  database.exec(`VACUUM INTO '${rebuilt}'`);
  database.close();
  const restored = createHome({ database: readFileSync(rebuilt), wal: killed.wal });
  expect(prepareWal(restored)).toContain('.stale-');
  expect(start(restored)).toBe(keys);
});

test('a database with a part of the log gets the rest, unless it has replaced another', () => {
  const running = createHome();
  const database = new SqliteDatabase(running.store);
  put(database, 'a');
  const saved = createHome(readFiles(running));
  put(database, 'b');
  const { wal } = readFiles(running);
  database.close();
  start(saved);
  const files = { database: readFiles(saved).database!, wal };
  const [kept, restored] = [createHome(files), createHome(files)];
  for (const home of [kept, restored]) recordFiles(home, undefined);
  replaceDatabase(restored, files.database);
  expect([start(kept), start(restored)]).toEqual(['ab', 'a']);
});

test('a log that was set aside is applied when its database is put back', () => {
  const killed = writeAndKill('ab');
  const home = createHome({ database: stop(writeAndKill('x')).database, wal: killed.wal });
  expect(start(home)).toBe('x');
  writeFileSync(databasePath(home), killed.database!);
  expect(start(home)).toBe('ab');
  expect(readdirSync(home.store)).toEqual([DATABASE_FILE]);
});

test('a log with a damaged header is kept', () => {
  const killed = writeAndKill('ab');
  const home = createHome({ ...killed, wal: Buffer.from(killed.wal!).fill(0, 0, 4) });
  expect(prepareWal(home)).toMatch(/is damaged.*\.stale-/);
});

test("another program's database in the store's inode does not get the log", () => {
  const home = createHome(writeAndKill('ab'));
  recordFiles(home, undefined);
  const other = openDatabase(join(home.root, 'other'));
  other.exec('CREATE TABLE other (value)');
  other.close();
  writeFileSync(databasePath(home), readFileSync(join(home.root, 'other')));
  expect(() => start(home)).toThrow(expect.objectContaining({ code: 'StoreCorrupt' }));
  expect(existsSync(walPath(home))).toBe(true);
});

test('a log still fits after starts that lacked it, and changed nothing', () => {
  const killed = writeAndKill('ab');
  const home = createHome({ database: killed.database });
  expect([start(home), start(home)]).toEqual(['', '']);
  writeFileSync(walPath(home), killed.wal!);
  expect(start(home)).toBe('ab');
});

describe('a start refuses, names the log, and changes neither file', () => {
  const tear = (database: Buffer): Buffer => Buffer.from(database).fill(0, PAGE_BYTES);

  test.each<[string, string, (database: Buffer) => Buffer | undefined]>([
    ['missing', 'KeyspanConfig', () => undefined],
    ['empty', 'KeyspanConfig', () => Buffer.alloc(0)],
    ['no database', 'StoreCorrupt', () => Buffer.alloc(2 * PAGE_BYTES, 'text')],
    ['cut off', 'StoreCorrupt', (database) => database.subarray(0, PAGE_BYTES + 1)],
    ['cut off after its ids', 'StoreCorrupt', (database) => database.subarray(0, 3 * PAGE_BYTES)],
    ['without its table of ids', 'StoreCorrupt', tear],
  ])('if the database is %s', (_, code, damage) => {
    const killed = writeAndKill('ab');
    const files = { database: damage(killed.database!), wal: killed.wal };
    const home = createHome(files);
    mkdirSync(join(home.hsms, 'hsm-aaaaaaaaaaa'), { recursive: true });
    const message = expect.stringContaining(walPath(home));
    expect(() => start(home)).toThrow(expect.objectContaining({ code, message }));
    expect(setAsideStaleWal(home)).toBeUndefined();
    expect(readFiles(home)).toEqual(files);

    writeFileSync(databasePath(home), killed.database!);
    expect(start(home)).toBe('ab');
  });
});

test('a home without a database and without tokens starts afresh, and keeps the log', () => {
  const home = createHome({ wal: writeAndKill('ab').wal });
  expect(prepareWal(home)).toContain(`${walPath(home)}.stale-`);
  expect(start(home)).toBe('');
});

test('a database that was not replaced gets its log, although its ids are torn', () => {
  const killed = writeAndKill('ab');
  const database = Buffer.from(killed.database!).fill(0, PAGE_BYTES, 2 * PAGE_BYTES);
  const home = createHome({ database, wal: killed.wal });
  recordFiles(home, undefined);
  expect(start(home)).toBe('ab');
});

describe('the log of a killed daemon of 0.14.0', () => {
  const MARK = '0123456789abcdef';

  /** Writes as that release does: a mark at the opening, and no id in any commit. */
  function killOldDaemon(keys: string): { home: Home; stopped: Buffer; opened: Buffer } {
    const stopped = stop(writeAndKill('a')).database!;
    const running = createHome({ database: stopped });
    const database = openDatabase(databasePath(running));
    database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL');
    database.exec(`REPLACE INTO meta VALUES ('opening', '${MARK}'); PRAGMA wal_checkpoint`);
    const opened = readFiles(running).database!;
    for (const key of keys) {
      const value = `zeroblob(${key === '!' ? 2 * FILLS_THE_LOG : 10})`;
      database.exec(`INSERT INTO entries VALUES (CAST('${key}' AS BLOB), ${value}, 1, 1, NULL)`);
    }
    const home = createHome(readFiles(running));
    database.close();
    recordFiles(home, MARK);
    return { home, stopped, opened };
  }

  test.each(['b', '!b'])('is applied to its own database, and in a copy (%s)', (keys) => {
    const { home } = killOldDaemon(keys);
    const copy = createHome(readFiles(home));
    writeFileSync(copy.daemonRecord, readFileSync(home.daemonRecord));
    const all = `a${keys}`.split('').sort().join('');
    expect([start(home), start(copy)]).toEqual([all, all]);
  });

  test('is applied to an identical database', () => {
    const { home, opened } = killOldDaemon('b');
    replaceDatabase(home, opened);
    expect(start(home)).toBe('ab');
  });

  test('is set aside beside a database from an earlier opening', () => {
    const { home, stopped } = killOldDaemon('b');
    replaceDatabase(home, stopped);
    expect(start(home)).toBe('a');
  });

  describe('that has restarted, beside a database from the same opening', () => {
    async function refuse(choose: (opened: Buffer, last: Buffer) => Buffer): Promise<Home> {
      const { home, opened } = killOldDaemon('!b');
      const { database, wal } = readFiles(home);
      // the file system's clock must have moved on
      await expect
        .poll(() => {
          replaceDatabase(home, choose(opened, database!));
          try {
            return prepareWal(home);
          } catch (error) {
            return (error as Error).message;
          }
        })
        .toContain(`cannot tell whether the write-ahead log ${walPath(home)}`);
      expect(readFiles(home).wal!.equals(wal!)).toBe(true);
      return home;
    }

    test('is refused, and the advice for an exact copy applies it', async () => {
      const home = await refuse((_, last) => last);
      rmSync(home.daemonRecord);
      expect(start(home)).toBe('!ab');
    });

    test('is refused, and the advice for an older copy starts that', async () => {
      const home = await refuse((opened) => opened);
      renameSync(walPath(home), join(home.root, 'log'));
      expect(start(home)).toBe('a');
    });

    test('is applied if it was restored after the database', () => {
      const { home } = killOldDaemon('!b');
      replaceDatabase(home, readFiles(home).database!);
      appendFileSync(walPath(home), Buffer.alloc(1));
      expect(start(home)).toBe('!ab');
    });
  });
});
