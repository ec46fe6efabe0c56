// @module-tag python
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { readDrillBaseline } from '../../../src/verdicts/drill/baseline.js';
import { curlKms } from '../../support/faults/curl-kms.js';
import { drill } from '../../support/faults/drill-command.js';
import { PYTHON } from '../../support/faults/python-application.js';

const RANDOM = curlKms('GenerateRandom', '{"NumberOfBytes":1}');
const LIST = curlKms('ListKeys', '{}');

test('boto3 survives a request without an answer, because it has a time limit', async () => {
  const program = `import os, boto3, botocore.config
config = botocore.config.Config(read_timeout=2)
kms = boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"], config=config)
kms.generate_random(NumberOfBytes=1)`;
  const { report } = await drill('--only kms-hangs', `${PYTHON} -c '${program}'`);
  const recovery = { recovered: true };
  expect(report.rows).toMatchObject([
    { result: 'passed', injected: { error: 'no response' }, recovery },
  ]);
});

test('a request that is still waiting when the command ends is no pass', async () => {
  // one of the two hangs, and the other ends the command
  const script = `{ { ${RANDOM} && echo; } & { ${RANDOM} && echo; } & } | head -n 1`;
  const { code, report } = await drill('--only kms-hangs', script);
  expect([code, report.rows[0]?.result]).toEqual([1, 'inconclusive']);
});

test.each([
  ['works again, and exits with 3', `sleep 2; ${RANDOM}; exit 3`, 'passed', 0],
  ['never calls KMS again, and exits with 0', 'sleep 2', 'failed', 1],
  ['only has another action succeed in a new process', `sleep 2; ${LIST}`, 'failed', 1],
])('after an outage of KMS, a command that %s', async (_, afterwards, result, exit) => {
  const script = `${RANDOM} || { ${afterwards}; }`;
  const { code, report } = await drill('--only kms-away --duration 1', script);
  expect([code, report.rows[0]?.result]).toEqual([exit, result]);
});

test('a command that ends during the outage says nothing, which only --strict fails', async () => {
  const [options, script] = ['--only kms-internal-error,kms-away', `${RANDOM} || ${RANDOM}`];
  const { code, stdout } = await drill(options, script);
  expect([code, stdout]).toEqual([0, expect.stringContaining('1 passed, 1 inconclusive.')]);
  expect((await drill(`${options} --strict`, script)).code).toBe(1);
});

const SERVER = `${PYTHON} -B ${packageFile('test/support/faults/pool-server.py')}`;
const WATCHED = `MODULE=${findModuleLibrary()} KEYSPAN_P11_PIN=1234 ${SERVER}`;
const TOOL = `pkcs11-tool --module ${findModuleLibrary()} --login --pin 1234`;
test.each([
  ["Keyspan's module", SERVER],
  ['SoftHSM2', WATCHED],
])('with %s, --must-recover fails only a server that stays broken', async (_, server) => {
  const options = '--all --must-recover --only session-lost,library-stuck';
  const { code, stdout } = await drill(options, `${server} reconnect`);
  expect(code).toBe(1);
  expect(stdout).toMatch(
    /session is lost +python.* (?:passed|UNFINISHED) .* recovered after 1 failed call\n/,
  );
  expect(stdout).toMatch(/library is stuck .* FAILED .*never recovered\n/);
  expect(stdout).toContain('call C_Finalize and C_Initialize');
  expect(stdout).not.toContain('Discard the session');
  expect(stdout).toContain('  ERROR in C_Sign\n');
  const careful = await drill(options, `${server} reinitialize`);
  expect(careful.code, careful.stdout).toBe(0);
});

const AT_SIGN = '--only session-lost --call C_Sign';

test('a pool that keeps a dead session has not recovered, although it still signs', async () => {
  const { code, stdout, report } = await drill(AT_SIGN, `${WATCHED} nothing`);
  expect(code).toBe(1);
  expect(report.rows[0]?.recovery).toMatchObject({
    recovered: false,
    failedCalls: 5,
    keepsDeadSession: true,
  });
  expect(stdout).toContain('Remove a session from the pool');
});

test('with --must-recover, a baseline does not accept a row that used to recover', async () => {
  const { file, report } = await drill(AT_SIGN, `${WATCHED} reconnect`);
  const recovery = { recovered: false, failedCalls: 9 };
  const rows = report.rows.flatMap((row) => [row, { ...row, recovery }]);
  expect(rows.map(readDrillBaseline(file).isAccepted)).toEqual([true, true]);
  expect(rows.map(readDrillBaseline(file, { mustRecover: true }).isAccepted)).toEqual([
    true,
    false,
  ]);
});

test('--program keeps the failures away from other programs', async () => {
  const script = `${TOOL} -k --key-type EC:prime256v1 && ${RANDOM} && ${WATCHED} reconnect`;
  const options = `--program ${PYTHON} --must-recover --only response-lost`;
  const { report, stdout } = await drill(options, script);
  const injected = { program: expect.stringMatching(/^python/), call: 'C_GenerateKeyPair', of: 1 };
  expect(report.rows).toMatchObject([{ result: 'passed', injected }]);
  expect(stdout).toContain('pkcs11-tool, curl, which --program left out');
  const misspelled = await drill('--program curl --program pyton', script);
  expect(misspelled.code).toBe(1);
  expect(misspelled.stdout).toContain('No program named pyton made a call.');
});

test('a drill names the failures that need --severe', async () => {
  const { stdout } = await drill('--program curl', RANDOM);
  expect(stdout).toContain('kms-hangs, kms-away, which --severe adds');
});

test('--severe fails a client without a time limit, even if it exits with 0', async () => {
  const script = `until ${RANDOM}; do sleep 0.1; done`;
  const { code, report } = await drill('--severe --duration 1', script);
  expect(code).toBe(1);
  expect(report.rows.slice(-2)).toMatchObject([
    { failure: 'kms-hangs', result: 'hung', run: { code: 0 } },
    { failure: 'kms-away', result: 'passed', recovery: { recovered: true, restarted: true } },
  ]);
});

test.each([
  ["Keyspan's module", SERVER],
  ['SoftHSM2', WATCHED],
])('with %s, an operation that began before the failure is no recovery', async (_, server) => {
  const busy = server.replace('pool-server', 'busy-server');
  const { report } = await drill('--must-recover --only login-lost --call C_Sign', busy);
  expect(report.rows).toMatchObject([{ result: 'failed', recovery: { recovered: false } }]);
});

test('a drill stops if the library of --module gets no call, although KMS does', async () => {
  const script = `${RANDOM} || true`;
  const { code, report } = await drill(`--module ${findModuleLibrary()}`, script);
  expect([code, report.stopped]).toEqual([1, expect.stringContaining('loads a file other than')]);
});
