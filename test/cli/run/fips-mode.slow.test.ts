import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const KEYSPAN = `"${process.execPath}" "${packageFile('dist/cli/keyspan.cjs')}"`;
const TOOL = `pkcs11-tool --module ${findModuleLibrary()} -p 1234`;
const GENERATE = `${TOOL} --keygen --key-type GENERIC:8 --private --sensitive`;
const WARNING = 'FIPS mode does not restrict';

async function runWithFips(command: 'run' | 'check', script: string, ...options: string[]) {
  using directory = new RunDirectory(command);
  const words = ['--fips', '--hsms', '1', ...options, '--', 'sh', '-c', script];
  return await directory.run(words, prepareToken(temporaryDirectory()));
}

test.each(['--softhsm', '--token=ci:1234'])('--fips warns that %s escapes it', async (option) => {
  expect((await runWithFips('run', 'true', option)).stderr).toContain(WARNING);
});

test("the status shows FIPS mode, and AWS's client needs no warning", async () => {
  const { stdout, stderr } = await runWithFips('run', `${KEYSPAN} status`, '--cloudhsm');
  expect(stdout).toMatch(/^cluster .*, FIPS mode$/m);
  expect(stdout + stderr).not.toContain(WARNING);
});

test("the check of a FIPS cluster applies that mode's rules", async () => {
  const { stderr } = await runWithFips('check', GENERATE, '--softhsm');
  expect(stderr).toContain('fips-short-secret');
});

test('check --fips accepts an inner run with --fips', async () => {
  const { stderr } = await runWithFips('check', `${KEYSPAN} run --fips -- ${GENERATE}`);
  expect(stderr).toContain('fips-short-secret');
});
