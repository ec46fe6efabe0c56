// @module-tag disk
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasBuiltInSqlite } from '../../../src/core/packaging/built-in-sqlite.js';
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

/** The arguments of a program that opens the store, prints `a`, writes it, and then runs `end`. */
function changeArguments(directory: string, value: string, end: string): string[] {
  const program = `
    import { openStore } from ${JSON.stringify(packageFile('dist/store/open.js'))};
    const store = await openStore({ kind: 'sqlite', directory: ${JSON.stringify(directory)} })
      .catch(({ code }) => process.stdout.write(code) && process.exit());
    const entry = await store.get('a');
    const value = Buffer.from(${JSON.stringify(value)});
    await store.commit({ compares: [], writes: [{ op: 'put', key: 'a', value }] });
    process.stdout.write(entry ? Buffer.from(entry.value).toString() : 'nothing');
    ${end}`;
  return ['--input-type=module', '--eval', program];
}

function change(node: string, directory: string, value: string): string {
  const args = changeArguments(directory, value, 'await store[Symbol.asyncDispose]();');
  return execFileSync(node, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
}

describe("Node's built-in SQLite", { tags: 'libsql' }, () => {
  test('reads what libsql wrote, and the other way round', ({ skip }) => {
    skip(other === undefined, REASON);
    const directory = temporaryDirectory();
    const values = ['one', '', 'three', 'four'];
    const read = values.map((value, at) =>
      change((at % 2 === 1 && other) || process.execPath, directory, value),
    );
    expect(read).toEqual(['nothing', 'one', '', 'three']);
  });

  test.for(['libsql', 'the built-in SQLite'])(
    'and libsql exclude each other, and read the file after a kill -9 of %s',
    async (owner, { skip }) => {
      if (other === undefined) return skip(REASON);
      const directory = temporaryDirectory();
      const nodes = [process.execPath, other];
      const [first = '', second = ''] = owner === 'libsql' ? nodes : nodes.toReversed();
      const child = spawn(first, changeArguments(directory, 'kept', 'process.stdin.resume();'));
      onTestFinished(() => void child.kill('SIGKILL'));
      await once(child.stdout, 'data');
      expect(nodes.map((node) => change(node, directory, ''))).toEqual([
        'StoreInUse',
        'StoreInUse',
      ]);
      child.kill('SIGKILL');
      await once(child, 'exit');
      expect(readdirSync(directory).sort()).toEqual(['store.db', 'store.db-journal']);
      expect(change(second, directory, '')).toBe('kept');
    },
  );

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
