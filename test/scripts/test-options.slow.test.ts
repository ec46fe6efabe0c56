import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';

test('our own order of files gives way to a shuffle', () => {
  const vitest = packageFile('node_modules/vitest/vitest.mjs');
  const options = ['--mode=default', '--sequence.shuffle.files', '--sequence.seed=7'];
  const { stdout } = spawnSync(process.execPath, [vitest, 'run', 'no-such-file', ...options], {
    cwd: packageFile('.'),
    encoding: 'utf8',
  });
  // vitest names the seed only if it shuffles
  expect(stdout).toContain('seed "7"');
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
