import { test } from 'vitest';
import { awsCli } from '../support/aws-cli.js';
import { outputIn } from '../support/installed-project.js';
import { withoutNpm } from '../support/manual-examples.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { expectWalkthrough } from '../support/walkthrough.js';

/** Each page continues in the shell of the one before it. */
const PAGES = ['docs/tutorial-cluster.md', 'docs/tutorial-key-store.md', 'docs/key-stores.md'];

test('the cluster and key store tutorials and the key store guide run as printed', async () => {
  const folder = temporaryDirectory();
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: `${folder}/home` };
  const cleanUp = "trap 'npx keyspan down --delete --yes' EXIT";
  await expectWalkthrough(PAGES, (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', `${cleanUp}\n${script}`], env),
  );
}, 400_000);
