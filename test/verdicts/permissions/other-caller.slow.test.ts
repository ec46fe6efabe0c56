import { expect, test } from 'vitest';
import { allow, LIST_KEYS, runScript, seedRole } from '../../support/aws/role-project.js';

test('a suite that takes its role itself is told to name it with --as, which works', async () => {
  const seed = seedRole(allow('kms:ListKeys'));
  const suite = `eval "$(keyspan env --as role/app)"; ${LIST_KEYS}`;
  const learning = await runScript('permissions', seed, suite);
  expect(learning.stderr).toContain('To test that caller, give --as role/app.');
  expect(learning.stderr).not.toContain('did not pass');
  expect(learning.code).toBe(1);
  const advised = await runScript('permissions --as role/app', seed, suite);
  expect(advised.code, advised.stderr).toBe(0);
});
