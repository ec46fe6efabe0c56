// @module-tag long
import { test } from 'vitest';
import { installS3Programs, writeAwsCommand } from '../../support/aws/s3-programs.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';
import { INSTALL_TIMEOUT_MS } from '../../support/programs/installed-programs.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('the migration and its rollback run as printed', { timeout: INSTALL_TIMEOUT_MS }, async () => {
  const folder = temporaryDirectory();
  // Debian's AWS CLI cannot change the type of a cluster
  writeAwsCommand(installS3Programs(), folder);
  const env = {
    PATH: `${folder}:${withoutNpm().PATH}`,
    KEYSPAN_HOME: `${folder}/home`,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const cleanUp = "trap 'keyspan down --delete --yes' EXIT";
  await expectWalkthrough(['test/manual/walkthroughs/hsm1-migration.md'], (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', `${cleanUp}\n${script}`], env),
  );
});
