import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { packageFile } from '../../src/core/package-file.js';
import { findHome } from '../../src/core/system/home.js';
import { findModuleLibrary } from '../../src/core/system/module-profile.js';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { Installation } from '../support/daemon/installation.js';
import { blocks, withoutNpm } from '../support/manual/manual-examples.js';
import { useDefaultPasswordCost } from '../support/runner/password-cost.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

useDefaultPasswordCost();

const run = promisify(execFile);
const DEBIAN_LIBRARY = '/usr/lib/softhsm/libsofthsm2.so';

let installation: Installation;
beforeAll(async () => {
  installation = await Installation.up();
});
afterAll(() => installation[Symbol.asyncDispose]());

const hsms = async (): Promise<readonly HsmStatus[]> =>
  (await callOperator(findHome(installation.home), 'Status')).cluster?.hsms ?? [];

describe('example programs', () => {
  test.each([
    ['docs/aws.md', /^cluster-\w+ is ACTIVE\n$/],
    ['docs/websocket.md', /^[A-Za-z0-9+/]{22}== from hsm-\w+\n$/],
    ['docs/client.md', /^hello\n1000000 bytes decrypted\ntrue\n$/],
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

const WITH_AWS = { tags: 'aws-cli' };

test('the README shows what a check, a drill and a lost HSM print', WITH_AWS, async () => {
  const folder = temporaryDirectory();
  const lost = (await hsms()).findIndex(({ az }) => az.endsWith('a'));
  try {
    await expectWalkthrough(['README.md'], async (printed) => {
      const script = `cd '${folder}'\n${printed.replace(DEBIAN_LIBRARY, findModuleLibrary())}`;
      return (await installation.shell(script, withoutNpm())).stdout;
    });
    await until(lost, 'KILLED');
  } finally {
    await installation.keyspan('hsm', 'start', 'a');
    await until(lost, 'ACTIVE');
  }
});
