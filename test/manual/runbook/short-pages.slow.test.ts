// The manual's scripts read every page of a list.
// @module-tag aws-cli
// @module-tag long
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { awsCli } from '../../support/aws/aws-cli.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';

const LONGEST_MS = 1_800_000;

test.each([
  ['ceremony.sh', '--no-cluster'],
  ['runbook.sh', '--hsms 1 --cloudhsm'],
])(
  '%s passes with short pages',
  async (script, options) => {
    using directory = new RunDirectory('drill');
    const words = `--all --only short-pages --timeout 900 ${options}`.split(' ');
    const command = ['sh', '-ec', 'cd "$(mktemp -d)"; bash "$0"', packageFile(`docs/${script}`)];
    const env = { POLL: '0.2', PATH: `${await awsCli()}:${withoutNpm().PATH}` };
    const { code, stdout } = await directory.run([...words, '--', ...command], env);
    expect(stdout).toContain('cloudhsm:DescribeBackups');
    expect(code, stdout).toBe(0);
  },
  LONGEST_MS,
);
