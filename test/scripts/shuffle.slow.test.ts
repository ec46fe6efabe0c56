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
