import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DATABASE_FILE, SPARE_COPIES_FILE } from '../../../src/core/home-paths.js';
import { packageFile } from '../../../src/core/package-file.js';
import { pruneKeptCopies } from '../../../src/store/sqlite/kept-copies.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const toSuffix = (digit: string): string => `.stale-${digit.repeat(12)}`;
const nameCopies = (digits: string): string[] =>
  digits
    .split('')
    .flatMap((digit) => ['store.db', 'store.db-journal'].map((name) => name + toSuffix(digit)));

const USERS_FILE = 'store.db.saved';
const writeList = (content: unknown) => (folder: string) =>
  writeFileSync(join(folder, SPARE_COPIES_FILE), JSON.stringify(content));
const STORED = ['1', '2', '3'].map(toSuffix);

// the stored list has the copies 1, 2 and 3, and the start has made copy 4
test.each<[string, (folder: string) => void, string]>([
  ['the oldest listed copy goes', () => undefined, '0234'],
  [
    'a copy that the user has deleted does not count',
    (folder) => nameCopies('3').forEach((name) => rmSync(join(folder, name))),
    '0124',
  ],
  ['a damaged list removes nothing', writeList(null), '01234'],
  ['a newer list removes nothing', writeList({ version: 2, suffixes: STORED }), '01234'],
  [
    'a list can name only copies',
    writeList({ version: 1, suffixes: ['', '.saved', ...STORED] }),
    '0234',
  ],
])('%s', (_, prepare, kept) => {
  const folder = temporaryDirectory();
  cpSync(packageFile('test/vectors/store-schema-3'), folder, { recursive: true });
  for (const name of [...nameCopies('01234'), USERS_FILE])
    writeFileSync(join(folder, name), 'data');
  prepare(folder);
  const applied = { database: join(folder, DATABASE_FILE), suffix: toSuffix('4') };
  pruneKeptCopies(applied, { warn: () => expect.unreachable() });
  const expected = [DATABASE_FILE, SPARE_COPIES_FILE, USERS_FILE, ...nameCopies(kept)];
  expect(readdirSync(folder).sort()).toEqual(expected.sort());
});
