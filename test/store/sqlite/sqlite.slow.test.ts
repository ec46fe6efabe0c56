// @module-tag disk
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { openStore } from '../../../src/store/open.js';
import { DATABASE_FILE } from '../../../src/core/home-paths.js';
import { openDatabase } from '../../../src/store/sqlite/sqlite-driver.js';
import { migrate, MIGRATIONS } from '../../../src/store/sqlite/sqlite-schema.js';
import { SqliteStore } from '../../../src/store/sqlite/sqlite.js';
import {
  brief,
  bytes,
  expectCode,
  putOp,
  readThrough,
  text,
  write,
} from '../../support/machines/store-calls.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const fileMode = (path: string): number => statSync(path).mode & 0o777;

async function open(directory: string): Promise<SqliteStore> {
  const store = await SqliteStore.open(directory);
  onTestFinished(() => store[Symbol.asyncDispose]());
  return store;
}

/** Runs `code` in a process with an open `store`; `directory` and `put(key)` are defined. */
function start(directory: string, code: string, shell = ''): ChildProcess {
  const program = `
    import { SqliteStore } from ${JSON.stringify(packageFile('dist/store/sqlite/sqlite.js'))};
    const directory = ${JSON.stringify(directory)};
    const say = (line) => new Promise((done) => process.stdout.write(line + '\\n', done));
    const store = await SqliteStore.open(directory).catch(async (error) => {
      await say(error.code + ' ' + error.message);
      process.exit(1);
    });
    const value = new Uint8Array(2_000);
    const put = (key) => store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
    ${code}`;
  const node = [process.execPath, '--input-type=module', '-e', program];
  const command = ['-c', `${shell} exec "$@"`, 'sh', ...node];
  const child = spawn('/bin/sh', command, { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  return child;
}

/** Reads the child's output until there are `enough` lines or the child has exited. */
async function readLines(child: ChildProcess, enough = Infinity): Promise<string[]> {
  const lines: string[] = [];
  if (!child.stdout) throw new Error('no output');
  for await (const line of createInterface({ input: child.stdout })) {
    lines.push(line);
    if (lines.length >= enough) break;
  }
  return lines;
}

test('a reopened store keeps its id, entries, revision and history', async () => {
  const directory = join(temporaryDirectory(), 'store');
  const before = await openStore({ kind: 'sqlite', directory });
  await write(before, putOp('a/1', 'one'));
  await write(before, putOp('a/2'));
  await before.compact(1);
  await before[Symbol.asyncDispose]();
  const store = await open(directory);
  expect(store.id).toBe(before.id);
  expect(text((await store.get('a/1'))?.value)).toBe('one');
  expect(await write(store, putOp('a/3'))).toBe(3);
  expect(brief(await readThrough(await store.watch('', 1), 3))).toEqual(['2+a/2', '3+a/3']);
  await expectCode(store.watch('', 0), 'StoreCompacted');
});

test('a revision is never used twice, even when all history was compacted', async () => {
  const directory = temporaryDirectory();
  const before = await SqliteStore.open(directory);
  for (const key of ['a', 'b', 'c']) await write(before, putOp(key));
  await before.compact(3);
  await before[Symbol.asyncDispose]();
  const store = await open(directory);
  expect((await store.range('')).revision).toBe(3);
  expect(await write(store, putOp('d'))).toBe(4);
});

test('schema 1 loses its leases, and becomes a schema that its releases refuse', async () => {
  const directory = temporaryDirectory();
  const before = await SqliteStore.open(directory);
  await write(before, putOp('lease/1'), putOp('lease/2'));
  await write(before, putOp('kept'));
  await before[Symbol.asyncDispose]();
  const db = openDatabase(join(directory, DATABASE_FILE));
  db.exec("UPDATE entries SET lease = 'of a killed daemon' WHERE mod_revision = 1");
  db.exec('PRAGMA user_version = 1');
  db.close();
  const store = await SqliteStore.open(directory);
  const range = await store.range('');
  expect(range.entries.map((entry) => entry.key)).toEqual(['kept']);
  await store[Symbol.asyncDispose]();
  const migrated = openDatabase(join(directory, DATABASE_FILE));
  expect(() => migrate(migrated, MIGRATIONS.slice(0, 1))).toThrow(
    expect.objectContaining({ code: 'StoreVersion' }),
  );
  migrated.close();
});

test('an entry that was read together with a change to it is not remembered', async () => {
  const store = await open(temporaryDirectory());
  const change = (value: string) => store.commit({ compares: [], writes: [putOp('a', value)] });
  await change('first');
  for (const value of ['second', 'third', 'fourth', 'fifth', 'sixth']) {
    // while the thread writes `b`, the other requests gather for one transaction
    const busy = store.commit({ compares: [], writes: [putOp('b', value)] });
    await Promise.all([busy, store.get('a'), change(value)]);
    expect(text((await store.get('a'))?.value)).toBe(value);
    await change('again');
  }
});

test('only the owner can read the files', async () => {
  const directory = join(temporaryDirectory(), 'deep', 'store');
  mkdirSync(directory, { recursive: true });
  chmodSync(directory, 0o755);
  const store = await open(directory);
  await write(store, putOp('a'));
  expect(fileMode(directory)).toBe(0o700);
  const files = readdirSync(directory);
  expect(files.length).toBeGreaterThan(1);
  for (const file of files) expect([file, fileMode(join(directory, file))]).toEqual([file, 0o600]);
});

test('acknowledged commits survive kill -9', async () => {
  const directory = temporaryDirectory();
  const acknowledged: string[] = [];
  for (let round = 0; round < 4; round += 1) {
    // eight writers, so that commits are grouped
    const child = start(
      directory,
      `const work = async (writer) => {
         for (let i = 0; ; i += 1) {
           const key = 'r${round}/' + writer + '/' + i;
           await put(key);
           await say(key);
         }
       };
       await Promise.all([1, 2, 3, 4, 5, 6, 7, 8].map(work));`,
    );
    const exit = once(child, 'exit');
    acknowledged.push(...(await readLines(child, 40 + round * 25)));
    child.kill('SIGKILL');
    await exit;
  }
  const store = await open(directory);
  expect(acknowledged.length).toBe(4 * 40 + 6 * 25);
  for (const key of acknowledged) expect((await store.get(key))?.value.length).toBe(2_000);
  // no commit is partial: each revision wrote one of the entries
  const { revision } = await store.range('', { limit: 1 });
  const history = await readThrough(await store.watch('', 0), revision);
  expect(history.map((batch) => batch.revision)).toEqual(
    Array.from({ length: revision }, (_, i) => i + 1),
  );
});

test('a second process gets StoreInUse with advice', async () => {
  const directory = temporaryDirectory();
  const store = await open(directory);
  await write(store, putOp('a'));
  const [line] = await readLines(start(directory, ''));
  expect(line).toContain(`StoreInUse Another program has locked ${directory}`);
  expect(await write(store, putOp('b'))).toBe(2);
});

test('the store can be opened after its owner was killed', async () => {
  const directory = temporaryDirectory();
  const child = start(directory, `await put('a'); await say('put'); setInterval(() => {}, 1e6);`);
  expect(await readLines(child, 1)).toEqual(['put']);
  await expectCode(SqliteStore.open(directory), 'StoreInUse');
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  await exit;
  const store = await open(directory);
  expect(await store.get('a')).toBeDefined();
});

test('a file that cannot grow fails the change, but reads go on and nothing is lost', async () => {
  const directory = temporaryDirectory();
  const child = start(
    directory,
    `let count = 0;
     for (;;) {
       try {
         await put('k/' + count);
         count += 1;
       } catch (error) {
         await say(error.code);
         break;
       }
     }
     await store.range('k/').then(() => say('read'), (error) => say(error.code));
     await store[Symbol.asyncDispose]();
     await say(String(count));`,
    'trap "" XFSZ; ulimit -f 1500;',
  );
  const [first, second, count] = await readLines(child);
  expect([first, second]).toEqual(['StoreFailed', 'read']);
  const store = await open(directory);
  for (let i = 0; i < Number(count); i += 1) expect(await store.get(`k/${i}`)).toBeDefined();
  expect(Number(count)).toBeGreaterThan(0);
});

test('a store whose thread ends says so, and a closed one does not', async () => {
  const closed = await open(temporaryDirectory());
  await closed[Symbol.asyncDispose]();
  expect(closed.failed.aborted).toBe(false);
  const started = once(process, 'worker');
  const store = await open(temporaryDirectory());
  const [thread] = await started;
  await thread.terminate();
  expect(store.failed.reason.message).toBe('The store stopped: its thread has ended.');
  await expectCode(write(store, putOp('a')), 'StoreFailed');
});

test('a store of a newer Keyspan is refused unchanged', async () => {
  const directory = temporaryDirectory();
  const store = await SqliteStore.open(directory);
  await store[Symbol.asyncDispose]();
  const db = openDatabase(join(directory, DATABASE_FILE));
  db.exec('PRAGMA user_version = 999');
  db.close();
  await expectCode(SqliteStore.open(directory), 'StoreVersion');
});

test('a file that is not a database is refused unchanged', async () => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, DATABASE_FILE), bytes('not a database. '.repeat(100)));
  await expectCode(SqliteStore.open(directory), 'StoreCorrupt');
});

test('a directory that cannot be created gives an error code', async () => {
  const file = join(temporaryDirectory(), 'file');
  writeFileSync(file, '');
  await expectCode(SqliteStore.open(join(file, 'store')), 'StoreFailed');
});
