// @module-tag long
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { RunDirectory } from '../support/daemon/run-directory.js';

/** Runs a suite that prints its installation's settings, and is then refused a request. */
async function runSuite(flags: string, setup: string, ending: string) {
  const suite = `
    const library = ${JSON.stringify(packageFile('dist/library/testing.cjs'))};
    const command = ${JSON.stringify(packageFile('dist/cli/keyspan.cjs'))};
    const { connectKeyspan, shareKeyspan } = require(library);
    const { execFileSync } = require('node:child_process');
    shareKeyspan(${setup}).then(async (release) => {
      execFileSync(process.execPath, [command, 'status', '--json'], { stdio: 'inherit' });
      const keyspan = await connectKeyspan();
      const { kms } = await keyspan.client();
      await kms.decrypt({ CiphertextBlob: Buffer.from('word') }).catch(() => undefined);
      await keyspan.stop();
      ${ending}
    });`;
  using directory = new RunDirectory();
  const words = [...flags.split(' '), '--', process.execPath, '-e', suite];
  const { code, stdout, stderr } = await directory.run(words);
  await directory.isEmpty();
  expect(stdout, stderr).not.toBe('');
  const { settings, cluster } = JSON.parse(stdout);
  const installation = {
    hsms: cluster.hsms.length,
    fips: !!cluster.fips,
    enforce: settings.enforce,
  };
  return { code, stderr, installation };
}

const REASON = 'Reason: this is not a complete Keyspan ciphertext';

test('a suite keeps its own HSMs, but is as strict as the run, which shows its reasons', async () => {
  const flags = '--hsms 1 --fips --enforce --faults';
  const ending = 'await release(); process.exit(1);';
  const { code, stderr, installation } = await runSuite(flags, '', ending);
  expect(installation).toEqual({ hsms: 3, fips: true, enforce: true });
  expect(stderr).toContain('of the surrounding command: --hsms. Give them');
  expect([code, stderr.split(REASON).length - 1]).toEqual([1, 1]);
});

test("a suite's own options win, and its reasons are shown without a teardown too", async () => {
  const setup = '{ hsms: 1, fips: false }';
  const { stderr, installation } = await runSuite(
    '--hsms 1 --fips',
    setup,
    'process.exitCode = 1;',
  );
  expect(installation).toEqual({ hsms: 1, fips: false, enforce: undefined });
  expect(stderr).not.toContain('Warning');
  expect(stderr).toContain(REASON);
});

test("a suite inherits the run's --no-enforce", async () => {
  const { stderr, installation } = await runSuite(
    '--no-enforce',
    '{ hsms: 1 }',
    'await release();',
  );
  expect({ stderr, enforce: installation.enforce }).toEqual({ stderr: '', enforce: false });
});

test('a run that passes shows no reasons', async () => {
  const { code, stderr } = await runSuite('--hsms 1', '{ hsms: 1 }', 'await release();');
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
});

test.each([
  ['--pkcs11-profile cloudhsm', '--pkcs11-profile'],
  ['--require-waits', '--require-waits'],
  ['--region eu-west-1', '--region'],
])('a suite does not start without the option %s of the run', async (flags, name) => {
  const library = JSON.stringify(packageFile('dist/library/testing.cjs'));
  const suite = `require(${library}).shareKeyspan({ hsms: 1 }).then((release) => release())`;
  using directory = new RunDirectory();
  const words = ['--hsms', '1', ...flags.split(' '), '--', process.execPath, '-e', suite];
  const { code, stderr } = await directory.run(words);
  expect([code, stderr]).toEqual([
    1,
    expect.stringContaining(`${name}. Give them to shareKeyspan`),
  ]);
  await directory.isEmpty();
});
