// @module-tag aws-cli
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { outputIn } from '../support/programs/installed-project.js';
import { MANY_STEPS } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const PAGE = 'docs/guides/on-call.md';

test('the page has at most 400 words', () => {
  expect(readFileSync(packageFile(PAGE), 'utf8').match(/\S+/g).length).toBeLessThanOrEqual(400);
});

test('its commands run as printed, and ask no CloudWatch about Keyspan', MANY_STEPS, async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  const { cluster } = await callOperator(daemon.home, 'Status');
  const folder = temporaryDirectory();
  const PATH = `${await awsCli()}:${withoutNpm().PATH}`;
  const env = { PATH, KEYSPAN_HOME: daemon.home.root, CLUSTER: cluster.id };
  const run = async (script: string): Promise<string> => {
    const whole = `eval "$(keyspan env)"\n${script}`;
    const printed = await outputIn(folder, ['bash', '-euo', 'pipefail', '-c', whole], env);
    expect(printed).not.toContain('DescribeAlarms');
    return printed;
  };
  await expectWalkthrough([PAGE], run);
  const { stdout } = await quickKeyspan(['cluster', 'review', join(folder, 'evidence')]);
  expect(stdout.toString()).toMatch(/^monitoring +untested/m);
});
