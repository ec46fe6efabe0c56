// @module-tag aws-cli
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { outputIn } from '../support/programs/installed-project.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('the runbook passes the check and the review, as its tutorial prints', async () => {
  const folder = temporaryDirectory();
  copyFileSync(packageFile('docs/runbook.sh'), join(folder, 'runbook.sh'));
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: '' };
  await expectWalkthrough(['docs/tutorials/a-production-runbook.md'], (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', script], env),
  );
  const inTenYears = new Date(Date.now() + 3_600 * 86_400_000).toISOString();
  const { stdout } = await quickKeyspan([
    'cluster',
    'review',
    `${folder}/evidence`,
    '--at',
    inTenYears,
  ]);
  expect(stdout.toString()).toMatch(/\[mtls-lockout\]\n +The last trust anchor ends on/);
}, 400_000);

test("the guide's examples run as printed", async () => {
  await using daemon = await DaemonFixture.start({ cluster: false, port: 0 });
  const env = { ...withoutNpm(), KEYSPAN_HOME: daemon.home.root };
  await expectWalkthrough(['docs/guides/review-a-cluster.md'], (script) =>
    outputIn(temporaryDirectory(), ['bash', '-euo', 'pipefail', '-c', script], env),
  );
});
