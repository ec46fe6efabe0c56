import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { diagnose } from '../../../src/cli/pkcs11/doctor.js';
import { findHome } from '../../../src/home/find-home.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test.each([
  ['aws', 'aws-cli/2.9.19 Python/3.11.2', 1],
  ['aws', 'aws-cli/2.13.0 Python/3.11.2', 0],
  ['aws', 'aws-cli/1.28.1 Python/3.11.2 botocore/1.30.1', 1],
  ['aws', 'aws-cli/1.29.0 Python/3.11.2 botocore/1.31.0', 0],
  ['python3', 'botocore/1.29.27', 1],
  ['python3', 'botocore/1.31.0', 0],
  ['python3', '', 0],
])('when %s says "%s", doctor has %i warnings', async (program, version, count) => {
  const PATH = temporaryDirectory();
  writeFileSync(join(PATH, program), `#!/bin/sh\necho '${version}'\n`, { mode: 0o755 });
  const findings = await diagnose(findHome(temporaryDirectory()), { PATH });
  const warnings = findings.filter(({ what }) => what.includes('ignores AWS_ENDPOINT_URL'));
  // an old client is no reason for a script that runs `doctor` to fail
  expect(warnings.map(({ isFine }) => isFine)).toEqual(Array(count).fill(true));
});
