// @module-tag jq
// @module-tag aws-cli
import { test } from 'vitest';
import { awsCli } from '../support/aws/aws-cli.js';
import { outputIn } from '../support/programs/installed-project.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';

/** Each page continues in the shell of the one before it. */
const PAGES = [
  'docs/tutorials/initialize-a-cluster.md',
  'docs/tutorials/prototype-a-key-store.md',
  'test/clients/key-store-failures.md',
];

async function expectPages(pages: readonly string[], setUp = ''): Promise<void> {
  const folder = temporaryDirectory();
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: `${folder}/home` };
  const cleanUp = "trap 'keyspan down --delete --yes' EXIT";
  await expectWalkthrough(pages, (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', `${cleanUp}\n${setUp}\n${script}`], env),
  );
}

test('the tutorials run as printed, and each failure of the store can be repaired', async () => {
  await expectPages(PAGES);
}, 400_000);

test('the guide runs as printed', async () => {
  await expectPages(['docs/guides/key-stores.md'], 'keyspan up --detach --port 0 > /dev/null');
}, 120_000);
