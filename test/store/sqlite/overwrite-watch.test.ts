import { chmodSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { DATABASE_FILE } from '../../../src/core/home-paths.js';
import { SqliteStore } from '../../../src/store/sqlite/sqlite.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Opens a store for the second time, and keeps a copy of its database from the first. */
async function reopen() {
  const directory = temporaryDirectory();
  const database = join(directory, DATABASE_FILE);
  const first = await SqliteStore.open(directory);
  const earlier = readFileSync(database);
  await first[Symbol.asyncDispose]();
  const store = await SqliteStore.open(directory);
  onTestFinished(() => store[Symbol.asyncDispose]());
  const put = (key: string, bytes: number) =>
    store.commit({ compares: [], writes: [{ op: 'put', key, value: new Uint8Array(bytes) }] });
  return { watch: store.watchFile(directory), put, database, earlier };
}

test("the store's own commits are no foreign writes", async () => {
  const { watch, put, database } = await reopen();
  for (let round = 0; round < 12; round += 1) {
    const commits = Promise.all([put(`a${round}`, 200_000), put(`b${round}`, 200_000)]);
    expect(watch.isOverwritten).toBe(false);
    await commits;
    expect(watch.isOverwritten).toBe(false);
  }
  utimesSync(database, 1, 1);
  chmodSync(database, 0o640);
  writeFileSync(database, readFileSync(database));
  expect(watch.isOverwritten).toBe(false);
});

test('a copy from an earlier opening is noticed, even without a change of records', async () => {
  const { watch, database, earlier } = await reopen();
  writeFileSync(database, earlier);
  expect(watch.isOverwritten).toBe(true);
});

test('such a copy is also noticed during a write', async () => {
  const { watch, database, earlier } = await reopen();
  watch.beginWrite();
  writeFileSync(database, earlier);
  watch.endWrite();
  expect(watch.isOverwritten).toBe(true);
});

test('a copy from the same opening is noticed, although it has the same size', async () => {
  const { watch, put, database } = await reopen();
  await put('first', 10);
  const earlier = readFileSync(database);
  await put('second', 10);
  expect(readFileSync(database)).toHaveLength(earlier.length);
  writeFileSync(database, earlier);
  expect(watch.isOverwritten).toBe(true);
});
