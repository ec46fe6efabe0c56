// The remedies' command that finds the newest backup, as the snapshot of all findings shows it.
// @module-tag aws-cli
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { awsCli } from '../../support/aws/aws-cli.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';

const findings = readFileSync(packageFile('test/verdicts/snapshots/review-findings.txt'), 'utf8');
const [printed = ''] = /BEFORE=\$\(.*/.exec(findings);
const findNewest = printed.replace('r-1', 'us-east-1').replace(/cluster-a+/, '$CLUSTER');

test('it prints one id, reads short pages, and fails if its request does', async () => {
  const script = `
    CLUSTER=$(keyspan cluster list --json | grep -om1 'cluster-[a-z0-9]*')
    keyspan backup create
    NEWEST=$(keyspan backup create)
    ${findNewest}
    [ "$BEFORE" = "$NEWEST" ]
    CLUSTER=,
    if ${findNewest}; then exit 1; fi`;
  using directory = new RunDirectory('drill');
  const words = ['--all', '--only', 'short-pages', '--hsms', '1', '--', 'sh', '-exc', script];
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}` };
  const { code, stdout, stderr } = await directory.run(words, env);
  expect(code, `${stdout}${stderr}`).toBe(0);
  expect(stdout).toContain('cloudhsm:DescribeBackups');
});
