import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import {
  chooseTests,
  listNeededLines,
  listNeededTools,
  TOOL_LINES,
} from '../../scripts/test-tools.mjs';
import { packageFile } from '../../src/core/package-file.js';
import { resetEnvironment } from '../support/runner/environment.js';
import { readFiles, withoutComments } from '../support/runner/tidy.js';

const isFound = (name: string): boolean =>
  spawnSync('sh', ['-c', 'command -v "$0"', name]).status === 0;

test('a test finds only the programs of its run that it names', () => {
  const unnamed = ['p11', 'tool'].join('');
  const names = ['openssl', 'curl', unnamed, 'ssh-keygen', 'etcd', 'tsort'];
  expect(names.filter(isFound)).toEqual(['openssl', 'curl']);
});

test.each([
  ['quick', 'test/core/arn test/store', []],
  ['quick', 'test/jce', ['jdk']],
  ['quick', '-t jce ./test/console/pages/', ['chromium']],
  ['quick', '', ['chromium', 'jdk']],
  ['slow', '', ['chromium', 'jdk', 'nginx']],
])('the %s run with "%s" installs, of the large tools, %j', (run, words, expected) => {
  const tools = listNeededTools(chooseTests(run, words.match(/\S+/g) ?? []));
  expect(['chromium', 'jdk', 'nginx'].filter((tool) => tools.includes(tool))).toEqual(expected);
  expect(tools).toContain('softhsm2-util');
});

test('each tool is needed by some test', () => {
  const needed = listNeededTools(chooseTests('all', []));
  const listed = TOOL_LINES.flatMap(({ tools }) => tools);
  expect(listed.filter((tool) => !needed.includes(tool))).toEqual([]);
});

test('no test reaches an undeclared program by its absolute path', () => {
  const files = readFiles(packageFile('.'), ['test']).filter(({ path }) => path.endsWith('.ts'));
  const undeclared = files.flatMap(({ path, text }) => {
    const names = withoutComments(text).match(/(?<=\/usr\/s?bin\/)[\w+-]+/g) ?? [];
    if (names.length === 0) return [];
    const lines = path.endsWith('.test.ts') ? listNeededLines(path) : TOOL_LINES;
    const allowed = lines.flatMap(({ programs }) => programs);
    return names.filter((name) => !allowed.includes(name)).map((name) => `${path}: ${name}`);
  });
  expect(undeclared, 'add these to scripts/test-tools.txt').toEqual([]);
});

test("the user's variables do not reach the tests, except those for package registries", () => {
  const kept = { PATH: '/bin', https_proxy: 'http://proxy.test', FUZZ_SEED: '1' };
  const env = { ...kept, AWS_PROFILE: 'live', AWS_EC2_METADATA_DISABLED: 'false', LANG: 'de_DE' };
  resetEnvironment(env);
  expect(env).toMatchObject({ ...kept, AWS_EC2_METADATA_DISABLED: 'true', LANG: 'C.UTF-8' });
  expect(env).not.toHaveProperty('AWS_PROFILE');
});
