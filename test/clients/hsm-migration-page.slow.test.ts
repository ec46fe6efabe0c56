import { test } from 'vitest';
import { installS3Programs } from '../support/aws/s3-programs.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('the migration and its rollback run as printed', { timeout: INSTALL_TIMEOUT_MS }, async () => {
  const folder = temporaryDirectory();
  const env = {
    // these programs include a current AWS CLI; Debian's cannot change the type of a cluster
    PATH: `${installS3Programs()}/bin:${withoutNpm().PATH}`,
    KEYSPAN_HOME: `${folder}/home`,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const cleanUp = "trap 'keyspan down --delete --yes' EXIT";
  await expectWalkthrough(['docs/hsm-migration.md'], (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', `${cleanUp}\n${script}`], env),
  );
});
