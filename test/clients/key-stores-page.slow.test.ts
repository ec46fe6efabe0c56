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
  'docs/guides/key-stores.md',
];

test('the cluster and key store tutorials and the key store guide run as printed', async () => {
  const folder = temporaryDirectory();
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: `${folder}/home` };
  const cleanUp = "trap 'keyspan down --delete --yes' EXIT";
  await expectWalkthrough(PAGES, (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', `${cleanUp}\n${script}`], env),
  );
}, 400_000);
