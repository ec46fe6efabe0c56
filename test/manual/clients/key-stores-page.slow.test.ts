// In CI, test/faults/key-stores.slow.test.ts covers the failures of a store.
// @module-tag long
// @module-tag jq
// @module-tag aws-cli
import { test } from 'vitest';
import { awsCli } from '../../support/aws/aws-cli.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { expectTutorial } from '../../support/manual/tutorial.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';

/** Each page continues in the shell of the one before it. */
const PAGES = [
  'docs/tutorials/initialize-a-cluster.md',
  'docs/tutorials/prototype-a-key-store.md',
  'test/manual/clients/key-store-failures.md',
];

async function runScript(script: string): Promise<string> {
  const folder = temporaryDirectory();
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: `${folder}/home` };
  const stop = "trap 'keyspan down > /dev/null' EXIT";
  return await outputIn(folder, ['bash', '-euo', 'pipefail', '-c', `${stop}\n${script}`], env);
}

test('the tutorials run as printed, and each failure of the store can be repaired', async () => {
  await expectTutorial(PAGES, runScript);
}, 400_000);

test('the guide runs as printed', async () => {
  await expectWalkthrough(['docs/guides/key-stores.md'], (script) =>
    runScript(`keyspan up --detach --port 0 > /dev/null\n${script}`),
  );
}, 120_000);
