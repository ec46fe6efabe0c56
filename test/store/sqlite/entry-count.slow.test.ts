// @module-tag sqlite3
import { execFileSync, execSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { assert, expect, test } from 'vitest';
import { DATABASE_FILE } from '../../../src/core/home-paths.js';
import { packageFile } from '../../../src/core/package-file.js';
import { SqliteStore } from '../../../src/store/sqlite/sqlite.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('an edited database opens after the command that the error names', async () => {
  const directory = join(temporaryDirectory(), "a user's store");
  cpSync(packageFile('test/vectors/store-schema-3'), directory, { recursive: true });
  const deletion = "DELETE FROM entries WHERE key = CAST('b' AS BLOB)";
  execFileSync('sqlite3', [join(directory, DATABASE_FILE), deletion]);
  const [, command] =
    /`(sqlite3 .*)`/.exec(await SqliteStore.open(directory).then(String, String)) ?? [];
  assert(command);
  execSync(command);
  await using store = await SqliteStore.open(directory);
  expect((await store.range('')).entries.map(({ key }) => key)).toEqual(['a', 'c']);
});
