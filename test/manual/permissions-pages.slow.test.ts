// In CI, test/verdicts/permissions covers the command.
// @module-tag long
import { execFile } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

async function follow(script: string): Promise<string> {
  const cwd = temporaryDirectory();
  symlinkSync(packageFile('node_modules'), join(cwd, 'node_modules'));
  const quiet = { NODE_NO_WARNINGS: '1', AWS_EC2_METADATA_DISABLED: 'true' };
  const env = { ...process.env, ...withoutNpm(), ...quiet };
  return (await promisify(execFile)('bash', ['-eu', '-c', script], { cwd, env })).stdout;
}

test('a policy is learned for S3, and then finds a missing permission', () =>
  expectWalkthrough(['test/manual/walkthroughs/learned-policy.md'], follow));

test("a check sees the requests of a script's runs, which do not share their keys", async () => {
  const printed = await follow(`keyspan check -- sh -ec '
    keyspan run --hsms 1 -- keyspan call CreateKey {} > /dev/null
    keyspan run --hsms 1 --region eu-west-1 -- keyspan call ListKeys {}' 2>&1`);
  expect(printed).toContain('"Keys": []');
  expect(printed).toContain('AWS check: no findings in 2 AWS requests.');
});

test('the guide works as it says', { tags: 'aws-cli' }, () =>
  expectWalkthrough(['docs/guides/permissions.md'], follow),
);
