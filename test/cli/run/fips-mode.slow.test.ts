// @module-tag long
// @module-tag jq
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { outputIn } from '../../support/programs/installed-project.js';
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

const setProject = (value: boolean): string => `echo 'fips: ${value}' > keyspan.config.yaml;`;
const CHECK = 'keyspan check --hsms 1';
const RECORD = 'keyspan run --hsms 1 --softhsm --record-calls';
const WRITE_BASELINE = `${CHECK} --no-fips --report old -- ${GENERATE} 2>/dev/null`;
const REPORT = `${RECORD} -- sh -c '${GENERATE}; keyspan report'`;

test.each([
  [`${CHECK} -- ${GENERATE}`, true],
  [`${CHECK} -- keyspan run --hsms 2 -- ${GENERATE}`, true],
  [`${CHECK} --no-fips -- ${GENERATE}`, false],
  [`${CHECK} --no-fips -- keyspan run --hsms 2 -- ${GENERATE}`, false],
  [`KEYSPAN_FIPS=true ${CHECK} --no-fips -- ${GENERATE}`, false],
  [`KEYSPAN_FIPS=false ${CHECK} -- ${GENERATE}`, false],
  [`${setProject(true)} ${CHECK} --no-fips -- ${GENERATE}`, false],
  [`${setProject(false)} ${CHECK} -- ${GENERATE}`, false],
  [`${setProject(false)} ${CHECK} --fips -- ${GENERATE}`, true],
  [`${WRITE_BASELINE}; ${CHECK} --baseline old -- ${GENERATE}`, true],
  [REPORT, true],
  [`${setProject(false)} ${REPORT}`, false],
])('the rules of FIPS mode apply to %s: %s', async (command, applies) => {
  const folder = temporaryDirectory();
  const env = { ...withoutNpm(), ...prepareToken(temporaryDirectory()), KEYSPAN_HOME: '' };
  const output = await outputIn(folder, ['bash', '-c', `{ ${command}; } 2>&1; true`], env);
  expect(output).toContain(applies ? 'CloudHSM check (FIPS mode):' : 'CloudHSM check:');
  expect(output.includes('[fips-short-secret]')).toBe(applies);
  expect(output.includes('--no-fips')).toBe(applies);
});

test('a cluster that was created outside FIPS mode is judged by its own mode', async () => {
  const generate = `pkcs11-tool --module "$KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so" \\
    --pin app:password1 --keygen --key-type GENERIC:8 --private --sensitive`;
  const script = `id=$(keyspan cluster create --mode non-fips --initialize --hsms 1)
    echo password1 | keyspan user create app --cluster $id
    configure-pkcs11 --cluster-id $id
    ${generate}`;
  const command = ['keyspan', 'check', '--hsms', '1', '--cloudhsm', '--', 'bash', '-ec', script];
  const env = { ...withoutNpm(), KEYSPAN_HOME: '' };
  const output = await outputIn(
    temporaryDirectory(),
    ['sh', '-c', '"$@" 2>&1; true', 'sh', ...command],
    env,
  );
  expect(output).toContain('CKM_GENERIC_SECRET_KEY_GEN (1)');
  expect(output).not.toContain('[fips-short-secret]');
});
