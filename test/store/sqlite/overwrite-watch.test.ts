import { once } from 'node:events';
import { appendFileSync, chmodSync, copyFileSync, readFileSync, rmSync } from 'node:fs';
import { statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { DATABASE_FILE, WAL_FILE } from '../../../src/core/home-paths.js';
import { SqliteStore } from '../../../src/store/sqlite/sqlite.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const nextWorker = () => once(process, 'worker');

/** Opens a store for the second time, and keeps a copy of its database from the first. */
async function reopen() {
  const directory = temporaryDirectory();
  const [database, wal] = [join(directory, DATABASE_FILE), join(directory, WAL_FILE)];
  const earlier = join(directory, 'earlier');
  const first = await SqliteStore.open(directory);
  copyFileSync(database, earlier);
  await first[Symbol.asyncDispose]();
  const [store, [worker]] = await Promise.all([SqliteStore.open(directory), nextWorker()]);
  onTestFinished(() => store[Symbol.asyncDispose]());
  const put = (key: string, bytes: number) =>
    store.commit({ compares: [], writes: [{ op: 'put', key, value: new Uint8Array(bytes) }] });
  return { watch: store.watchFiles(directory), store, worker, put, database, wal, earlier };
}

test("the store's own commits and checkpoints are no foreign writes", async () => {
  const { watch, put, database } = await reopen();
  for (let round = 0; round < 12; round += 1) {
    const commits = Promise.all([put(`a${round}`, 200_000), put(`b${round}`, 200_000)]);
    expect(watch.isOverwritten).toBe(false);
    await commits;
    expect(watch.isOverwritten).toBe(false);
  }
  utimesSync(database, 1, 1);
  chmodSync(database, 0o640);
  expect(watch.isOverwritten).toBe(false);
});

test('a copy from an earlier opening is noticed, even without a change of records', async () => {
  const { watch, database, earlier } = await reopen();
  copyFileSync(earlier, database);
  expect([watch.isOverwritten, watch.mayMerge]).toEqual([true, false]);
});

test('such a copy is also noticed during a write', async () => {
  const { watch, database, earlier } = await reopen();
  watch.beginWrite();
  copyFileSync(earlier, database);
  watch.endWrite();
  expect(watch.isOverwritten).toBe(true);
});

test('an earlier copy of the log is noticed, although it has the same size and header', async () => {
  const { watch, put, wal } = await reopen();
  for (const key of ['fill', 'the', 'log']) await put(key, 700_000);
  await put('first', 10);
  const earlier = readFileSync(wal);
  await put('second', 10);
  expect(statSync(wal).size).toBe(earlier.length);
  utimesSync(wal, 1, 1);
  expect(watch.isOverwritten).toBe(false);
  // the file system's clock must have moved on
  const overwrite = (): boolean => {
    writeFileSync(wal, earlier);
    return watch.isOverwritten;
  };
  await expect.poll(overwrite).toBe(true);
});

type Logs = Record<'current' | 'earlier' | 'foreign', Buffer>;

test.each<[string, string | undefined, (logs: Logs) => Buffer]>([
  ['an identical', undefined, (logs) => logs.current],
  ['an empty', undefined, () => Buffer.alloc(0)],
  ['an earlier', 'restored', (logs) => logs.earlier],
  ["another store's", 'foreign', (logs) => logs.foreign],
])("%s log in place of the store's own counts as %s", async (_, kind, choose) => {
  const other = await reopen();
  await other.put('key', 10);
  const { watch, put, wal } = await reopen();
  await put('first', 10);
  const earlier = readFileSync(wal);
  await put('second', 10);
  const logs = { earlier, current: readFileSync(wal), foreign: readFileSync(other.wal) };
  rmSync(wal);
  writeFileSync(wal, choose(logs));
  expect([watch.otherWal, watch.mayMerge]).toEqual([kind, kind === undefined]);
});

test('the merge of the log after a write error is no foreign write', async () => {
  const { watch, worker, put, database } = await reopen();
  await put('key', 100_000);
  worker.emit('error', new Error('disk I/O error'));
  // SQLite may merge the log, wholly or in part, as the failed thread closes its files
  appendFileSync(database, new Uint8Array(4_096));
  expect(watch.isOverwritten).toBe(false);
});
