import { execFileSync, spawnSync } from 'node:child_process';
import { beforeAll, describe, expect, test } from 'vitest';
import { hasBuiltInSqlite } from '../../../src/core/system/built-in-sqlite.js';
import { packageFile } from '../../../src/core/package-file.js';
import { otherNode } from '../../support/programs/other-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const PATIENCE_MS = 600_000;
const REASON = 'nodejs.org cannot be reached';

/** The path of Node.js 22, the first version with built-in SQLite. */
let other: string | undefined;
beforeAll(() => {
  if (!hasBuiltInSqlite()) other = otherNode(22);
}, PATIENCE_MS);

/** Opens the store with a version of Node.js, reads `a`, and writes it. */
function change(node: string, directory: string, value: string): string {
  const program = `
    import { openStore } from ${JSON.stringify(packageFile('dist/store/open.js'))};
    const store = await openStore({ kind: 'sqlite', directory: ${JSON.stringify(directory)} });
    const entry = await store.get('a');
    process.stdout.write(entry ? Buffer.from(entry.value).toString() : 'nothing');
    const value = Buffer.from(${JSON.stringify(value)});
    await store.commit({ compares: [], writes: [{ op: 'put', key: 'a', value }] });
    await store[Symbol.asyncDispose]();`;
  const args = ['--input-type=module', '--eval', program];
  return execFileSync(node, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
}

// on a Node.js with built-in SQLite, the other tests already cover it
describe.skipIf(hasBuiltInSqlite())("Node's built-in SQLite", () => {
  test('reads what better-sqlite3 wrote, and the other way round', ({ skip }) => {
    skip(other === undefined, REASON);
    const directory = temporaryDirectory();
    const values = ['one', '', 'three', 'four'];
    const read = values.map((value, at) =>
      change((at % 2 === 1 && other) || process.execPath, directory, value),
    );
    expect(read).toEqual(['nothing', 'one', '', 'three']);
  });

  test(
    'passes the store conformance suite',
    ({ skip }) => {
      skip(other === undefined, REASON);
      const suite = ['run', 'test/conformance/store.test.ts', '-t', 'sqlite'];
      const args = [packageFile('node_modules/vitest/vitest.mjs'), ...suite];
      const run = spawnSync(other ?? '', args, { cwd: packageFile('.'), encoding: 'utf8' });
      expect(run.status, run.stdout + run.stderr).toBe(0);
      expect(run.stdout).toMatch(/\d\d passed/);
    },
    PATIENCE_MS,
  );
});
