import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { changedTests } from '../support/runner/changed-tests.js';
import { LONG_TESTS } from '../support/runner/durations.js';
import { ImportGraph } from '../support/runner/import-graph.js';

const file = (path: string, text = ''): { path: string; text: string } => ({ path, text });

const graph = new ImportGraph([
  file('src/core/a.ts'),
  file('src/hsm/b.ts', "import '../core/a.js';\nimport type { C } from './c.js';"),
  file('src/hsm/c.ts', "import 'pkcs11js';"),
  file('src/hsm/main.ts', "import './b.js';"),
  file('test/core/a.test.ts', "import { a } from '../../src/core/a.js';"),
  file('test/hsm/b.test.ts', "import { b } from '../../src/hsm/b.js';"),
  file('test/hsm/c.test.ts', "import { c } from '../../src/hsm/c.js';\nread('docs/client.md');"),
  file('test/support/host.ts', "spawn(packageFile('dist/hsm/program.cjs'));"),
  file('test/faults/d.test.ts', "import '../support/host.js';"),
]);
const tests = [
  'test/core/a.test.ts',
  'test/faults/d.test.ts',
  'test/hsm/b.test.ts',
  'test/hsm/c.test.ts',
];

test('finds what a file loads, ignoring type imports', () => {
  expect([...graph.loadedWith('test/hsm/b.test.ts')].sort()).toEqual([
    'src/core/a.ts',
    'src/hsm/b.ts',
    'test/hsm/b.test.ts',
  ]);
  expect(graph.loadedWith('src/hsm/c.ts').has('pkcs11js')).toBe(true);
});

test('selects the tests that a change affects, even through a spawned program, nearest first', () => {
  const { run, left } = changedTests(graph, tests, ['src/core/a.ts']);
  expect(run).toEqual(['test/core/a.test.ts', 'test/hsm/b.test.ts', 'test/faults/d.test.ts']);
  expect(left).toEqual([]);
  expect(changedTests(graph, tests, ['src/hsm/c.ts']).run).toEqual(['test/hsm/c.test.ts']);
  expect(changedTests(graph, tests, ['docs/client.md']).run).toEqual(['test/hsm/c.test.ts']);
  expect(changedTests(graph, tests, ['docs/errors.md']).run).toEqual([]);
});

test('skips tests that take too long, unless they were changed themselves', () => {
  const getSeconds = (path: string): number => (path.startsWith('test/faults') ? 1_000 : 1);
  const reached = changedTests(graph, tests, ['src/core/a.ts'], getSeconds);
  expect(reached.left).toEqual(['test/faults/d.test.ts']);
  expect(changedTests(graph, tests, ['test/faults/d.test.ts'], getSeconds).left).toEqual([]);
});

test('the long test files that are listed exist', () => {
  expect(LONG_TESTS.length).toBeGreaterThan(0);
  expect(LONG_TESTS.filter((path) => !existsSync(packageFile(path)))).toEqual([]);
});
