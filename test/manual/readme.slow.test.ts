// @module-tag jq
import { execFile } from 'node:child_process';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { packageFile } from '../../src/core/package-file.js';
import { findHome } from '../../src/home/find-home.js';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';
import { Installation } from '../support/daemon/installation.js';
import { blocks, withoutNpm } from '../support/manual/manual-examples.js';
import { useDefaultPasswordCost } from '../support/hsm/password-cost.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { outputIn } from '../support/programs/installed-project.js';
import { isExcusedOutage } from '../support/programs/registry.js';
import { PACK_TIMEOUT_MS, packRelease } from '../support/programs/release-files.js';
import { MANY_STEPS } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

useDefaultPasswordCost();

const run = promisify(execFile);

let installation: Installation;
beforeAll(async () => {
  installation = await Installation.up();
});
afterAll(() => installation[Symbol.asyncDispose]());

const hsms = async (): Promise<readonly HsmStatus[]> =>
  (await callOperator(findHome(installation.home), 'Status')).cluster?.hsms ?? [];

/** Returns a folder in which a program imports 'keyspan' through the package's own exports. */
function imitateClone(): string {
  const folder = temporaryDirectory();
  for (const name of ['bin', 'dist', 'node_modules', 'package.json']) {
    symlinkSync(packageFile(name), join(folder, name));
  }
  return folder;
}

describe('example programs', () => {
  test.each([
    ['docs/reference/websocket.md', /^[A-Za-z0-9+/]{22}== from hsm-\w+\n$/],
    [
      'docs/guides/client-library.md',
      new RegExp(
        '^hello\nEnabled\n16 random bytes\n200 ready\n503 DisabledException\n503 closed\n' +
          '.*READY\nSales.*\n1000000 bytes decrypted\ntrue\n$',
      ),
    ],
  ])('in %s', async (page, expected) => {
    const { stdout: variables } = await installation.keyspan('env', '--json');
    const env = {
      ...process.env,
      ...(JSON.parse(variables.toString()) as object),
    };
    const cwd = imitateClone();
    let said = '';
    for (const program of blocks(page, 'js')) {
      const args = ['--input-type=module', '--eval', program];
      said += (await run(process.execPath, args, { env, cwd })).stdout;
    }
    expect(said).toMatch(expected);
  });
});

test('the examples of cloudhsm-cli', async () => {
  const [script = '', keys = ''] = blocks('docs/reference/cloudhsm-cli.md', 'sh');
  const { stdout } = await installation.shell(script, withoutNpm());
  const lines = stdout.trim().split('\n');
  const ids = (await hsms()).map(({ id }) => id);
  expect(lines.slice(0, ids.length)).toEqual(ids);
  expect(lines).toContain('admin admin full');
  expect(lines).toContain('app_user internal(APPLIANCE_USER) full');
  const signed = await installation.shell(keys, withoutNpm());
  expect(signed.stdout).toMatch(/^0x[0-9a-f]{16}\n[^]*Verified OK\n$/);
});

test("the README's commands print what it shows", MANY_STEPS, async () => {
  await using own = await Installation.up();
  const folder = imitateClone();
  const runInClone = async (script: string): Promise<string> =>
    (await own.shell(`cd '${folder}'\n${script}`, withoutNpm())).stdout;
  await expectWalkthrough(['README.md'], runInClone);

  const withoutPrivate = `cd demo; sed -i 's/ --private//' suite.sh
    keyspan check --softhsm -- sh -e suite.sh 2>&1 || echo "exit code $?"`;
  expect(await runInClone(withoutPrivate)).toMatch(
    /Key generated[^]*always-private[^]*exit code 1/,
  );
});

const USERS_TEST = `
  import { KMS } from '@aws-sdk/client-kms';
  import { expect, test } from 'vitest';

  test('creates a key', async () => {
    const { KeyMetadata } = await new KMS().createKey({});
    expect(KeyMetadata.KeyState).toBe('Enabled');
  });`;

const NPM = {
  NODE_EXTRA_CA_CERTS: inject('caCertificates'),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
};

// test/scripts/package.slow.test.ts has the other tests of the tarball, which only --release runs
test(
  'the tarball installs and serves vitest, as the README says',
  { tags: 'release', timeout: PACK_TIMEOUT_MS },
  async ({ skip }) => {
    const { folder } = await packRelease();
    const project = temporaryDirectory();
    writeFileSync(join(project, 'package.json'), '{"private": true}');
    const readme = readFileSync(packageFile('README.md'), 'utf8');
    const [install] = /npm install .+/.exec(readme);
    const command = install.replace('PATH/TO/CLONE/out', folder);
    await outputIn(project, ['sh', '-c', command], NPM).catch((error) => {
      skip(isExcusedOutage(error.message), 'the registry cannot be reached');
      throw error;
    });

    for (const name of ['vitest', '@aws-sdk']) {
      symlinkSync(packageFile(`node_modules/${name}`), join(project, 'node_modules', name));
    }
    writeFileSync(join(project, 'vitest.config.mts'), blocks('README.md', 'ts').join(''));
    writeFileSync(join(project, 'key.test.js'), USERS_TEST);
    const vitest = [process.execPath, 'node_modules/vitest/vitest.mjs', 'run'];
    expect(await outputIn(project, vitest, { KEYSPAN_HOME: '' })).toMatch(/Tests +1 passed/);
  },
);
