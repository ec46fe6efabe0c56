// @module-tag aws-cli
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { awsCli } from '../../support/aws/aws-cli.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import {
  expectWalkthrough,
  normalize,
  outputPattern,
  readSteps,
} from '../../support/manual/walkthrough.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const [FIRST_DAY, SECOND_DAY] = readSteps('docs/guides/clusters-without-a-key-store.md');

/** The second day's command runs the runbook too, so its output can vouch for the first. */
function expectFirstDay(bothDays: string): void {
  const bothScripts = "sh -c 'bash runbook.sh && bash second-day.sh'";
  expect(FIRST_DAY.commands.replace('bash runbook.sh', bothScripts)).toBe(SECOND_DAY.commands);
  const withoutSecondDay = bothDays.replace(/\n# 14\. [^]*\n(?=.*AWS check: )/, '');
  expect(normalize(withoutSecondDay)).toMatch(outputPattern(FIRST_DAY.output));
}

test('the runbook and its second day pass the check and the review, as printed', async () => {
  const folder = temporaryDirectory();
  for (const name of ['runbook', 'runbook.sh', 'second-day.sh'])
    cpSync(packageFile(`docs/${name}`), join(folder, name), { recursive: true });
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: '' };
  const printed = await outputIn(folder, ['bash', '-ec', `exec 2>&1\n${SECOND_DAY.commands}`], env);
  expect(normalize(printed)).toMatch(outputPattern(SECOND_DAY.output));
  expectFirstDay(printed);
  const inTenYears = new Date(Date.now() + 3_600 * 86_400_000).toISOString();
  const { stdout } = await quickKeyspan([
    'cluster',
    'review',
    `${folder}/evidence`,
    '--at',
    inTenYears,
  ]);
  expect(stdout.toString()).toMatch(/\[mtls-lockout\]: The last trust anchor expires/);
}, 800_000);

test('a review first says how to point its fixes at Keyspan', async () => {
  await using daemon = await DaemonFixture.start({ cluster: false, port: 0 });
  const folder = temporaryDirectory();
  const home = ['--home', daemon.home.root];
  const run = async (...words: string[]) => String((await quickKeyspan(words)).stdout);
  const id = (await run('cluster', 'create', '--initialize', '--hsms=1', ...home)).trim();
  const review = await run(
    'cluster',
    'review',
    id,
    '--steps',
    '--save',
    `${folder}/evidence`,
    ...home,
  );
  const [opening] = review.split('Fix:');
  const setUp = opening.match(/^ {2}(?:export|keyspan|cp|configure-cli) .*/gm).join('\n');

  // without the set-up, the shell's AWS CLI would call a closed port
  const elsewhere = { AWS_ENDPOINT_URL: 'http://127.0.0.1:1', KEYSPAN_HOME: `${folder}/none` };
  const env = { ...elsewhere, PATH: `${await awsCli()}:${withoutNpm().PATH}` };
  const script = `${setUp}
    aws cloudhsmv2 describe-clusters --query 'Clusters[].ClusterId' --output text
    cloudhsm-cli user list --cluster-id ${id}`;
  const printed = await outputIn(folder, ['bash', '-ec', script], env);
  expect(printed).toMatch(new RegExp(`^${id}$[^]*"username": "admin"`, 'm'));

  const [openingOfFolder] = (await run('cluster', 'review', `${folder}/evidence`, '--steps')).split(
    'Fix:',
  );
  expect(openingOfFolder).toContain('eval "$(keyspan env)"; aws() { keyspan aws "$@"; }');
});

test("the guide's examples run as printed", async () => {
  await using daemon = await DaemonFixture.start({ cluster: false, port: 0 });
  const env = { ...withoutNpm(), KEYSPAN_HOME: daemon.home.root };
  await expectWalkthrough(['docs/guides/review-a-cluster.md'], (script) =>
    outputIn(temporaryDirectory(), ['bash', '-euo', 'pipefail', '-c', script], env),
  );
});
