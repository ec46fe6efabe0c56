import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { packageFile } from '../../src/core/package-file.js';
import { findHome } from '../../src/core/system/home.js';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { Installation } from '../support/daemon/installation.js';
import { blocks, withoutNpm } from '../support/manual/manual-examples.js';
import { useDefaultPasswordCost } from '../support/runner/password-cost.js';
import { outputPattern, readSteps } from '../support/manual/walkthrough.js';

useDefaultPasswordCost();

const run = promisify(execFile);

let installation: Installation;
beforeAll(async () => {
  installation = await Installation.up();
});
afterAll(async () => {
  await installation[Symbol.asyncDispose]();
  for (const name of ['readme.enc', 'hello.txt', 'hello.enc']) {
    rmSync(packageFile(name), { force: true });
  }
});

const hsms = async (): Promise<readonly HsmStatus[]> =>
  (await callOperator(findHome(installation.home), 'Status')).cluster?.hsms ?? [];

describe('example programs', () => {
  test.each([
    ['docs/aws.md', /^cluster-\w+ is ACTIVE\n$/],
    ['docs/websocket.md', /^[A-Za-z0-9+/]{22}== from hsm-\w+\n$/],
    [
      'docs/client.md',
      /^hello\ntrue\n1000000 bytes decrypted\n\d+ keys\ntrue\n1 key is called orders\n$/,
    ],
  ])('in %s', async (page, expected) => {
    const { stdout: variables } = await installation.keyspan('env', '--json');
    const env = {
      ...process.env,
      ...(JSON.parse(variables.toString()) as object),
    };
    let said = '';
    for (const program of blocks(page, 'js')) {
      const args = ['--input-type=module', '--eval', program];
      said += (await run(process.execPath, args, { env, cwd: packageFile('.') })).stdout;
    }
    expect(said).toMatch(expected);
  });
});

test('the examples of cloudhsm-cli', async () => {
  const [script = '', keys = ''] = blocks('docs/cloudhsm-cli.md', 'sh');
  const { stdout } = await installation.shell(script, withoutNpm());
  const lines = stdout.trim().split('\n');
  const ids = (await hsms()).map(({ id }) => id);
  expect(lines.slice(0, ids.length)).toEqual(ids);
  expect(lines).toContain('admin admin full');
  expect(lines).toContain('app_user internal(APPLIANCE_USER) full');
  const signed = await installation.shell(keys, withoutNpm());
  expect(signed.stdout).toMatch(/^0x[0-9a-f]{16}\n[^]*Verified OK\n$/);
});

const until = (hsm: number, state: string): Promise<true> =>
  eventually(async () => (await hsms())[hsm]?.state === state || undefined, `HSM ${hsm} ${state}`);

describe('the README', () => {
  const [killDemo, awsDemo] = readSteps('README.md');

  test('works with the AWS CLI as described', { tags: 'aws-cli' }, async () => {
    const PATH = `${await awsCli()}:${withoutNpm().PATH}`;
    const { stdout } = await installation.shell(awsDemo?.commands ?? '', { PATH });
    expect(stdout).toMatch(outputPattern(awsDemo?.output ?? 'missing'));
  });

  test('prints the output shown when an HSM is killed', async () => {
    const lost = (await hsms()).findIndex(({ az }) => az.endsWith('a'));
    const hsm = (await hsms())[lost];
    const script = killDemo?.commands ?? '';
    try {
      const { stdout } = await installation.shell(script, withoutNpm());
      expect(stdout).toMatch(outputPattern(killDemo?.output ?? 'missing'));
      await until(lost, 'KILLED');
    } finally {
      expect((await installation.keyspan('hsm', 'start', hsm?.id ?? '')).code).toBe(0);
      await until(lost, 'ACTIVE');
    }
  });
});
