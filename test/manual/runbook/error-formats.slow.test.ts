// Version 2 of the AWS CLI prints its errors in six formats.
// In CI, runbook-waits.test.ts has a line of each.
// @module-tag long
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { condaPackages } from '../../support/programs/installed-programs.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const CLASSIFY = `source "$RUNBOOK"
  status=0
  errors=$("$BIN/python" "$BIN/aws" "$@" --endpoint-url "$AWS_ENDPOINT_URL" 2>&1) || status=$?
  runbook_classify "$status" "$errors"`;

const LIST_KEYS = 'kms:ListKeys';
const DESCRIBE_SUBNETS = 'ec2:DescribeSubnets';
const COMMANDS = { [LIST_KEYS]: 'kms list-keys', [DESCRIBE_SUBNETS]: 'ec2 describe-subnets' };

const FAULTS = [
  [{ action: LIST_KEYS, error: 'ThrottlingException' }, 'unknown ThrottlingException'],
  [{ action: LIST_KEYS, error: 'AccessDeniedException' }, 'refused AccessDeniedException'],
  [{ action: LIST_KEYS, drop: true }, 'unknown'],
  [{ action: DESCRIBE_SUBNETS, error: 'RequestLimitExceeded' }, 'unknown RequestLimitExceeded'],
  [{ action: DESCRIBE_SUBNETS, error: 'UnauthorizedOperation' }, 'refused UnauthorizedOperation'],
] as const;

let keyspan: Keyspan;
beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 1 });
});
afterAll(() => keyspan.stop());

test.each([
  ...['enhanced', 'legacy', 'json', 'yaml', 'text', 'table'].map((format) => [format, 'off']),
  ['table', 'on'],
])('errors as %s, with colour %s, are classified', MANY_STEPS, async (format, colour) => {
  const env = {
    ...keyspan.env,
    BIN: join(condaPackages('awscli=2.36'), 'bin'),
    RUNBOOK: packageFile('docs/runbook.sh'),
    AWS_CLI_ERROR_FORMAT: format,
    AWS_MAX_ATTEMPTS: '1',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const results = [];
  for (const [fault] of FAULTS) {
    await keyspan.fault(fault);
    const words = [...COMMANDS[fault.action].split(' '), '--color', colour];
    const result = await outputIn(
      temporaryDirectory(),
      ['bash', '-c', CLASSIFY, '-', ...words],
      env,
    );
    results.push(result.trim());
  }
  expect(results).toEqual(FAULTS.map(([, result]) => result));
});
