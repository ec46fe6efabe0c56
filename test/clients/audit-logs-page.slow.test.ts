// @module-tag jq
// @module-tag aws-cli
import { test } from 'vitest';
import { awsCli } from '../support/aws/aws-cli.js';
import { outputIn } from '../support/programs/installed-project.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';

test('the AWS CLI initializes a cluster, and finds its activation, a failed login and a denial', async () => {
  const folder = temporaryDirectory();
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: `${folder}/home` };
  const cleanUp = "trap 'keyspan down --delete --yes' EXIT";
  await expectWalkthrough(
    [
      'docs/tutorials/initialize-a-cluster.md',
      'docs/guides/audit-logs.md#cloudwatch-logs-and-cloudtrail',
    ],
    (script) => outputIn(folder, ['bash', '-euo', 'pipefail', '-c', `${cleanUp}\n${script}`], env),
  );
}, 200_000);
