// @module-tag jq
// @module-tag aws-cli
// @module-tag long
import { test } from 'vitest';
import { awsCli } from '../../support/aws/aws-cli.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';

/** The section on OpenSSL runs in test/clients/openssl/servers.slow.test.ts. */
const SECTIONS = [
  'run-a-program',
  'install-the-client-for-your-own-cluster',
  'require-mutual-tls',
].map((anchor) => `docs/guides/cloudhsm-client.md#${anchor}`);

test("a script that follows AWS's user guide signs with token=hsm1, also over mutual TLS", async () => {
  const folder = temporaryDirectory();
  const PATH = `${await awsCli()}:${withoutNpm().PATH}`;
  const env = { PATH, KEYSPAN_HOME: `${folder}/home`, AWS_EC2_METADATA_DISABLED: 'true' };
  const cleanUp = "trap 'keyspan down --delete --yes' EXIT";
  await expectWalkthrough(SECTIONS, (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', `${cleanUp}\n${script}`], env),
  );
}, 400_000);
