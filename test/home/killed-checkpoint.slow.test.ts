// @module-tag linux
// @module-tag strace
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { DATABASE_FILE, newHome } from '../../src/core/home-paths.js';
import { packageFile } from '../../src/core/package-file.js';
import { prepareWal } from '../../src/home/stale-wal.js';
import { SqliteDatabase } from '../../src/store/sqlite/sqlite-database.js';
import { sample } from '../support/sample.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const MODULE = pathToFileURL(packageFile('dist/store/sqlite/sqlite-database.js'));

/** Prints each commit's key. It makes a checkpoint at its start, on a full log, and at its end. */
const WRITER = `
  import { writeSync } from 'node:fs';
  import { SqliteDatabase } from '${MODULE.href}';
  const database = new SqliteDatabase(process.argv[1]);
  for (let count = 0; count < 8; count += 1) {
    const key = 'key ' + count;
    database.begin();
    database.commit({ compares: [], writes: [{ op: 'put', key, value: new Uint8Array(400_000) }] });
    database.end();
    writeSync(1, key + '\\n');
  }
  database.close();`;

/** The numbers of the writes to the database, of which each has one page. */
const FIRST_WRITES = [2, 3, 4, 7, 8, 9, 10];
const LATER_WRITES = [500, 1_186, 1_187, 1_188, 1_189, 1_190, 1_400];

test.each([...sample(FIRST_WRITES, 3), ...sample(LATER_WRITES, 3)])(
  'after a kill at write %d of the checkpoints, the database and its copy get the log',
  (write) => {
    const home = newHome(temporaryDirectory());
    mkdirSync(home.store);
    const inject = `--inject=pwrite64:signal=KILL:when=${write}`;
    const trace = ['-o', '/dev/null', '-P', join(home.store, DATABASE_FILE), inject];
    const writer = [process.execPath, '--input-type=module', '-e', WRITER, home.store];
    const { signal, stdout, stderr } = spawnSync('strace', [...trace, ...writer]);
    expect(signal, String(stderr)).toBe('SIGKILL');
    const acknowledged = String(stdout).split('\n').slice(0, -1);

    const copy = newHome(temporaryDirectory());
    cpSync(home.store, copy.store, { recursive: true });
    for (const each of [home, copy]) {
      expect(prepareWal(each)).toBeUndefined();
      const database = new SqliteDatabase(each.store);
      const keys = database.range('', {}).entries.map(({ key }) => key);
      database.close();
      expect(keys).toEqual(expect.arrayContaining(acknowledged));
    }
  },
);
