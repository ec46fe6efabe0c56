// @module-tag long
import { spawnSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';

const VITEST = packageFile('node_modules/vitest/vitest.mjs');

test('our own order of files gives way to a shuffle', () => {
  const options = ['--mode=default', '--sequence.shuffle.files', '--sequence.seed=7'];
  const { stdout } = spawnSync(process.execPath, [VITEST, 'run', 'no-such-file', ...options], {
    cwd: packageFile('.'),
    encoding: 'utf8',
  });
  // vitest names the seed only if it shuffles
  expect(stdout).toContain('seed "7"');
});

describe('--slow and --release', () => {
  function list(mode: string): string[] {
    const words = [VITEST, 'list', '--filesOnly', `--mode=${mode}`];
    const options = { cwd: packageFile('.'), encoding: 'utf8' } as const;
    return spawnSync(process.execPath, words, options).stdout.trim().split('\n');
  }

  test('share no file, and with the default tier they run all that --all runs', () => {
    const [slow, release] = [list('slow'), list('release')];
    expect([...list('default'), ...slow, ...release].toSorted()).toEqual(list('all').toSorted());
    expect(slow).toContain('[main] test/kits/projects.slow.test.ts');
    expect(slow).toContain('[main] test/examples/examples.slow.test.ts');
    expect(slow).toContain('[main] test/manual/readme.slow.test.ts');
    expect(release).toContain('[main] test/scripts/archive.slow.test.ts');
    expect(release).toContain('[main] test/clients/terraform.slow.test.ts');
    const listProjects = (files: string[]) => new Set(files.map((file) => file.split(' ')[0]));
    expect(listProjects(slow)).not.toContain('[with-archive]');
    expect(listProjects(slow)).not.toContain('[through-follower]');
    expect(listProjects(release)).toEqual(
      new Set(['[main]', '[mocks]', '[with-archive]', '[through-follower]']),
    );
  });
});

test.each([
  ['test/core/arn.test.ts test/core/arnn.test.ts', 'no test file matches test/core/arnn.test.ts'],
  ['--slow core/arn.test', 'no test file that --slow runs matches core/arn.test'],
  ['core/arn.test --slwo', 'Unknown option `--slwo`'],
  ['--slow --all', '--slow and --all cannot be combined'],
])('scripts/test %s fails, and says why', (words, reason) => {
  const run = spawnSync(packageFile('scripts/test'), words.split(' '), { encoding: 'utf8' });
  expect([run.status, run.stderr]).toEqual([1, expect.stringContaining(reason)]);
});
