// @module-tag long
// @module-tag jq
import { execSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findHome } from '../../../src/home/find-home.js';
import { findRunning } from '../../../src/core/processes/process-identity.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { freePort } from '../../support/free-port.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const KEYSPAN = `"${process.execPath}" "${packageFile('dist/cli/keyspan.cjs')}"`;
const TOOL = `pkcs11-tool --module ${findModuleLibrary()} --login --pin 1234`;

async function surround(command: 'check' | 'drill', script: string, ...options: string[]) {
  using directory = new RunDirectory(command);
  const words = ['--hsms', '1', ...options, '--', 'sh', '-c', script];
  // with SOFTHSM2_CONF, a check expects PKCS #11 calls
  const env = script.includes(TOOL) ? prepareToken(temporaryDirectory()) : {};
  return await directory.run(words, { SOFTHSM2_CONF: undefined, ...env });
}

test('a check sees the calls of an inner run, which has its own seed', async () => {
  const inner = `${TOOL} -k --key-type rsa:1024 && ${KEYSPAN} call ListAliases {}`;
  const script = `echo 'keys: [{ aliases: [inner] }]' |
    ${KEYSPAN} run --softhsm --hsms 1 --seed /dev/stdin -- sh -c '${inner}'`;
  const { code, stdout, stderr } = await surround('check', script);
  expect(stdout, stderr).toContain('alias/inner');
  expect([code, stderr]).toEqual([1, expect.stringContaining('1024')]);
});

test.each([
  ['a copy', ''],
  ['the same installation, whose port is fixed', `--port ${await freePort()}`],
])("an inner run gets the script's keys, but not an earlier run's, on %s", async (_, options) => {
  const script = `${KEYSPAN} key create --alias outside >&2
    for run in 1 2; do ${KEYSPAN} run -- ${KEYSPAN} key create --alias inside >&2 || exit; done
    ${KEYSPAN} run -- ${KEYSPAN} call ListAliases {}`;
  const words = options.split(' ').filter(Boolean);
  const { code, stdout, stderr } = await surround('check', script, ...words);
  expect([code, stdout.match(/alias\/\w+side"/)?.[0]], stderr).toEqual([0, 'alias/outside"']);
  expect(stdout).not.toContain('alias/inside');
});

test('a drill hits the calls of an inner run', async () => {
  const script = `${KEYSPAN} run --softhsm -- ${TOOL} --generate-random 1 -o /dev/null`;
  const { stdout } = await surround('drill', script, '--only', 'session-lost');
  expect(stdout).toContain('C_GenerateRandom got CKR_SESSION_HANDLE_INVALID');
});

test('an inner run gets the settings that it asks for', async () => {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'keyspan.config.yaml'), 'grantDelayMs: 5');
  const inner = `${KEYSPAN} call ListKeys {} >&2; ${KEYSPAN} status --json`;
  const script = `cd ${folder}; ${KEYSPAN} run --hsms 2 --region eu-west-1 -- sh -c '${inner}'`;
  const { code, stdout, stderr } = await surround('check', script);
  expect([code, stderr]).toEqual([0, expect.stringContaining('no findings in 1 AWS request')]);
  expect(JSON.parse(stdout)).toMatchObject({
    region: 'eu-west-1',
    settings: { hsms: 2, grantDelayMs: 5 },
  });
});

test("an inner run with other settings leaves the project's port to the outer one", async () => {
  const folder = temporaryDirectory();
  const port = await freePort();
  writeFileSync(join(folder, 'keyspan.config.yaml'), `port: ${port}`);
  const script = `cd ${folder}; ${KEYSPAN} run --hsms 2 -- ${KEYSPAN} call ListKeys {}`;
  const { code, stderr } = await surround('check', script, '--port', String(port));
  expect([code, stderr]).toEqual([0, expect.stringContaining('so another is used')]);
});

test('a script may start and stop the default home', async () => {
  const script = `${KEYSPAN} up -d && ${KEYSPAN} call ListKeys {} && ${KEYSPAN} down --delete`;
  expect((await surround('check', script)).code).toBe(0);
});

test('a drill cannot run inside another', async () => {
  const { stdout } = await surround('drill', `${KEYSPAN} drill -- true`);
  expect(stdout).toContain('A drill cannot run inside another');
});

test('a check stops the installation that the script leaves running, and judges it', async () => {
  const home = temporaryDirectory();
  const script = `${KEYSPAN} up -d --port 0 --hsms 1 --home ${home} >&2
    ${KEYSPAN} call --home ${home} ListKeys {}`;
  const { code, stderr } = await surround('check', script);
  expect([code, stderr]).toEqual([0, expect.stringContaining('kms:ListKeys (1)')]);
  expect(findRunning(findHome(home).daemonRecord)).toBeUndefined();
});

test('a check fails if an inner daemon is killed with its record', async () => {
  const home = temporaryDirectory();
  const script = `${KEYSPAN} call ListKeys {}; ${KEYSPAN} up -d --port 0 --hsms 1 --home ${home}
    kill -9 $(${KEYSPAN} status --json --home ${home} | jq .pid)`;
  const { code, stderr } = await surround('check', script);
  expect([code, stderr]).toEqual([1, expect.stringContaining(home)]);
});

test('an installation that was already running is checked, but cannot be drilled', async () => {
  const home = temporaryDirectory();
  execSync(`${KEYSPAN} up -d --port 0 --hsms 1 --home ${home} 2>&1`);
  onTestFinished(() => void execSync(`${KEYSPAN} down --home ${home} 2>&1`));
  const script = `${KEYSPAN} call --home ${home} ListKeys {}; ${KEYSPAN} call ListAliases {}`;
  expect((await surround('check', script)).stderr).toContain('no findings in 2 AWS requests');
  const { code, stdout } = await surround('drill', script);
  expect([code, stdout]).toEqual([1, expect.stringContaining(home)]);
});

test('only the surrounding command explains a failure', async () => {
  const { stderr } = await surround('check', `${KEYSPAN} run -- false`);
  expect(stderr.match(/The command failed/g)).toHaveLength(1);
});

const runKit = (test: string, options = ''): string =>
  `echo '${test}' > $TMPDIR/kit; node ` +
  `${packageFile('test/support/verdicts/starter.mjs')} $TMPDIR/kit kit ${options}`;
const CLI = packageFile('dist/cli/keyspan.cjs');
const FIND_KEYSPAN = `ln -s ${CLI} $TMPDIR/keyspan; PATH=$TMPDIR:$PATH`;

test('a kit gets FIPS mode and the settings of its variables', async () => {
  const wants = (filter: string): string => `keyspan status --json | jq -e ${filter}`;
  const script = `set -e; ${FIND_KEYSPAN}; keyspan call ListKeys
    ${runKit(wants('.cluster.fips'), '--fips')}
    export KEYSPAN_GRANT_DELAY_MS=5; ${runKit(wants('.settings.grantDelayMs==5'))}`;
  const { code, stderr } = await surround('check', script, '--fips');
  expect(code, stderr).toBe(0);
});

test.each([1, 2])('only a second run of a kit is mentioned: %i', async (runs) => {
  const script = [FIND_KEYSPAN, ...Array(runs).fill(runKit('keyspan call ListKeys'))].join('\n');
  const { code, stderr } = await surround('check', script);
  expect([code, stderr.includes('2 runs of kits shared')], stderr).toEqual([0, runs === 2]);
});

test('a check fails if an inner run cannot use its folder', async () => {
  const script = `${KEYSPAN} call ListKeys; cd $KEYSPAN_OUTER_RECORDS; mv command.json hidden
    ${KEYSPAN} run --hsms 1 -- true`;
  const { code, stderr } = await surround('check', script);
  expect([code, stderr]).toEqual([1, expect.stringContaining('left no record')]);
});
