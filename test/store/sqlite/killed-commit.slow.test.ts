// Kills a writer at every system call by which it changes the store's files.
// @module-tag linux
// @module-tag strace
import { spawnSync } from 'node:child_process';
import { copyFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { DATABASE_FILE, JOURNAL_FILE } from '../../../src/core/home-paths.js';
import { packageFile } from '../../../src/core/package-file.js';
import { SqliteDatabase } from '../../../src/store/sqlite/sqlite-database.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const MODULE = pathToFileURL(packageFile('dist/store/sqlite/sqlite-database.js'));

/** Commits two records together, and then says so. */
const WRITER = `
  import { writeSync } from 'node:fs';
  import { SqliteDatabase } from '${MODULE.href}';
  const database = new SqliteDatabase(process.argv[1]);
  const value = new Uint8Array(2_000);
  database.begin();
  database.commit({ compares: [], writes: ['a', 'b'].map((key) => ({ op: 'put', key, value })) });
  database.end();
  writeSync(1, 'acknowledged');
  process.kill(process.pid, 'SIGKILL');`;

function read(directory: string) {
  const database = new SqliteDatabase(directory);
  const keys = database.range('', {}).entries.map(({ key }) => key);
  database.close();
  return { keys: keys.join(''), notice: database.applied?.notice };
}

function killAt(call: string, count: number) {
  const directory = temporaryDirectory();
  read(directory);
  const paths = [DATABASE_FILE, JOURNAL_FILE].flatMap((name) => ['-P', join(directory, name)]);
  const trace = ['-o', '/dev/null', ...paths, `--inject=${call}:signal=KILL:when=${count}`];
  const writer = [process.execPath, '--input-type=module', '-e', WRITER, directory];
  const { signal, stdout, stderr } = spawnSync('strace', [...trace, ...writer]);
  expect(signal, String(stderr)).toBe('SIGKILL');
  return { directory, isAcknowledged: stdout.length > 0 };
}

test.each(['pwrite64', 'fsync,fdatasync', 'ftruncate'])(
  'after a kill at each %s, a commit is whole or absent',
  MANY_STEPS,
  (call) => {
    let recoveries = 0;
    for (let count = 1; ; count += 1) {
      const { directory, isAcknowledged } = killAt(call, count);
      const hasJournal = statSync(join(directory, JOURNAL_FILE)).size > 0;
      const alone = temporaryDirectory();
      copyFileSync(join(directory, DATABASE_FILE), join(alone, DATABASE_FILE));
      const { keys, notice } = read(directory);
      expect(isAcknowledged ? ['ab'] : ['', 'ab']).toContain(keys);
      expect(notice !== undefined).toBe(hasJournal);
      expect(read(directory)).toEqual({ keys, notice: undefined });
      expect(hasJournal || read(alone).keys === keys, 'whole without a journal').toBe(true);
      if (hasJournal) recoveries += 1;
      if (isAcknowledged) break;
    }
    expect(recoveries).toBeGreaterThan(1);
  },
);
