import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { GROUPS } from '../../scripts/mutants/groups.mjs';
import { formatReport } from '../../scripts/mutants/report.mjs';
import { findTier } from '../../scripts/testing/test-files.mjs';
import { packageFile } from '../../src/core/package-file.js';

test.each(GROUPS)('the group $name has its files, and tests in the default tier', (group) => {
  const paths = [...group.files, ...group.tests];
  expect(paths.filter((path) => !existsSync(packageFile(path)))).toEqual([]);
  expect(new Set(group.tests.map(findTier))).toEqual(new Set(['default']));
});

test.each([
  ['--slow', '--mutants cannot be combined with --slow'],
  ['src/core/arn.ts', 'src/core/arn.ts is not among the source files'],
])('scripts/test --mutants refuses %s', (argument, message) => {
  const options = { cwd: packageFile('.'), encoding: 'utf8' } as const;
  expect(spawnSync('scripts/test', ['--mutants', argument], options)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(message),
  });
});

test('the report counts neither uncovered mutants nor timeouts as killed', () => {
  const mutants = ['Killed', 'Survived', 'NoCoverage', 'Timeout', 'Ignored'].map(
    (status, line) => ({
      fileName: 'a.ts',
      location: { start: { line, column: 1 } },
      replacement: 'true',
      status,
    }),
  );
  const report = formatReport(mutants);
  expect(report).toContain('a.ts:2:1: not covered: true\n');
  expect(report).toContain('\n25 % of 4 mutants: 1 killed, 1 survived, 1 not covered, 1 timed out');
});
