import { execFileSync, spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { findRun, listDeclaredPrograms } from '../support/runner/declared-programs.js';
import { readFiles, withoutComments } from '../support/runner/tidy.js';

const isFound = (name: string): boolean =>
  spawnSync('sh', ['-c', 'command -v "$0"', name]).status === 0;

test("a quick test finds neither the slow run's programs nor undeclared ones", () => {
  expect(['openssl', 'ssh-keygen', 'etcd', 'tsort'].filter(isFound)).toEqual(['openssl']);
});

test('each run installs its own tools', () => {
  const list = (run: string): string[] => {
    const args = ['-c', `source scripts/lib.sh; list_test_tools ${run}`];
    return execFileSync('bash', args, { cwd: packageFile('.'), encoding: 'utf8' }).split('\n');
  };
  const found = ['quick', 'slow', 'all'].map((run) =>
    list(run).filter((tool) => ['sh', 'jq', 'ssh'].includes(tool)),
  );
  expect(found).toEqual([['jq'], ['jq', 'ssh'], ['jq', 'ssh']]);
});

test('no test reaches an undeclared program by its absolute path', () => {
  const declared = { quick: listDeclaredPrograms('quick'), slow: listDeclaredPrograms('slow') };
  const files = readFiles(packageFile('.'), ['test']).filter(({ path }) => path.endsWith('.ts'));
  const undeclared = files.flatMap(({ path, text }) => {
    const allowed = declared[path.endsWith('.test.ts') ? findRun(path) : 'slow'];
    const names = withoutComments(text).match(/(?<=\/usr\/s?bin\/)[\w+-]+/g) ?? [];
    return names.filter((name) => !allowed.includes(name)).map((name) => `${path}: ${name}`);
  });
  expect(undeclared, 'add these to scripts/test-tools.txt').toEqual([]);
});
