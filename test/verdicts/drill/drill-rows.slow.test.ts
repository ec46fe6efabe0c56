// What `keyspan drill` says about each run. drill.slow.test.ts has the failures themselves.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readDrillBaseline } from '../../../src/verdicts/drill/baseline.js';
import { formatRepetition } from '../../../src/verdicts/drill/plan.js';
import { formatReport } from '../../../src/verdicts/drill/report-text.js';
import type { DrillReport } from '../../../src/verdicts/drill/rows.js';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { curlKms } from '../../support/faults/curl-kms.js';
import { drill, readReport } from '../../support/faults/drill-command.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const TOOL = `pkcs11-tool --module ${findModuleLibrary()} --login --pin 1234`;
const RANDOM = `${TOOL} --generate-random 1 -o /dev/null`;

test('a command that gives up fails, and a baseline accepts that', async () => {
  const script = `${RANDOM} || echo gave up; ${TOOL} --list-objects`;
  const options = '--only session-lost --call C_GenerateRandom';
  const { code, stdout, report, file } = await drill(options, script);
  expect(code).toBe(1);
  expect(stdout).toMatch(/never completed[^]*FAILED, unfinished[^]*gave up/);
  // the second program's calls are not a recovery
  expect(report.rows[0]?.later.map(({ call }) => call)).not.toContain('C_OpenSession');
  const accepted = await drill(`${options} --baseline ${file}`, script);
  expect(accepted).toMatchObject({ code: 0, report: { rows: [{ accepted: true }] } });
}, 120_000);

test('a baseline accepts only a row that fails in the same way', async () => {
  const before = await drill('--only session-lost', RANDOM);
  expect(before.report.rows).toMatchObject([{ run: { code: 1, signal: null } }]);
  const options = `--only session-lost --baseline ${before.file}`;
  const crashed = await drill(options, `${RANDOM} || kill -KILL $$`);
  expect(crashed).toMatchObject({ code: 1, report: { rows: [{ run: { signal: 'SIGKILL' } }] } });
  const rows = before.report.rows.flatMap((row) => [row, { ...row, result: 'hung' as const }]);
  expect(rows.map(readDrillBaseline(before.file).isAccepted)).toEqual([true, false]);
}, 120_000);

test('--strict fails the rows that were not reached', async () => {
  const script = `cd ${temporaryDirectory()}; echo >> runs
    [ $(wc -l < runs) -gt 2 ] || ${RANDOM} || ${RANDOM}`;
  const { code, stdout, file } = await drill('--only session-lost,login-lost --strict', script);
  expect(code).toBe(1);
  expect(stdout).toContain('not reached, which --strict fails');
  expect(readReport(file).rows.map(readDrillBaseline(file).isAccepted)).toEqual([false, true]);
});

test.each([
  ['keeps', 'failed'],
  ['searches', 'passed'],
])('a program that reconnects and %s its handle has %s', async (habit, result) => {
  const program = packageFile('test/support/pkcs11/p11-reconnect.cjs');
  const script = `node ${program} "$KEYSPAN_PKCS11_MODULE" "$KEYSPAN_P11_PIN" ${habit}`;
  const { report, stdout } = await drill('--only session-lost --call C_Encrypt', script);
  expect(report.rows, stdout).toMatchObject([{ result }]);
});

test('a drill without calls does not ask for --softhsm', async () => {
  const { stdout } = await drill('--only session-lost', 'true');
  expect(stdout).toContain('LD_AUDIT');
  expect(stdout).not.toContain('--softhsm');
});

test('a script that repeats its program has finished', async () => {
  const { stdout } = await drill('--only session-lost --strict', `${RANDOM} || ${RANDOM}`);
  expect(stdout).toContain('Drill: 1 passed.');
});

test('a failed row shows its own program and the output around the failure', async () => {
  const script = `seq 100; sleep 0.2; ${curlKms('GenerateRandom', '{"NumberOfBytes":1}')}; code=$?
    echo "curl said $code"; ${curlKms('ListKeys', '{}')}; seq 200 300; exit $code`;
  const { stdout, report } = await drill('--only kms-internal-error --call GenerateRandom', script);
  expect(report.rows).toMatchObject([{ result: 'failed', later: [] }]);
  expect(stdout).toMatch(
    / 100\n.*injected here.*\n +curl said 22\n[^]* 300\n +The whole output is in/,
  );
  const whole = readFileSync(report.rows[0]?.run?.outputFile ?? '', 'utf8');
  expect(whole.split('\n')).toHaveLength(203);
});

test('a plain drill hits the rare calls too', async () => {
  const script = `${RANDOM} && ${TOOL} --list-objects`;
  const { report } = await drill('--only session-lost', script);
  const calls = report.rows.map(({ injected }) => injected?.call);
  expect(calls).toEqual(['C_GenerateRandom', 'C_FindObjectsInit']);
  expect(report.rows[1]?.repeat).toMatch(
    /^keyspan drill --only session-lost --place 'C_FindObjectsInit .*' --hsms/,
  );
}, 120_000);

test('an interrupted drill writes its reports with the rows that it has', async () => {
  const folder = temporaryDirectory();
  using directory = new RunDirectory('drill');
  const script = `cd ${folder}; echo >> runs
    [ $(wc -l < runs) -lt 3 ] || { touch waiting; sleep 600; }; ${RANDOM}`;
  const files = `--report ${folder}/report.json --junit ${folder}/junit.xml`;
  const words = `--hsms 1 --only session-lost,login-lost --timeout 600 ${files} --`.split(' ');
  const running = directory.start([...words, 'sh', '-c', script], prepareToken(folder));
  await eventually(async () => existsSync(join(folder, 'waiting')) || undefined, 'the third run');
  running.kill('SIGINT');
  expect(await running.ended).toMatchObject({ signal: 'SIGINT' });
  const report = readReport(join(folder, 'report.json'));
  expect(report).toMatchObject({ interrupted: true, passed: false, rows: [{ result: 'failed' }] });
  expect(readFileSync(join(folder, 'junit.xml'), 'utf8')).toContain('tests="2" failures="2"');
});

test("a row of the JCE provider is in Java's terms", () => {
  const later = ['C_OpenSession', 'C_DeriveSecret'].map((call) => ({ call, count: 1 }));
  const injected = { call: 'C_DeriveSecret', nth: 1, of: 1, error: 'CKR_FUNCTION_FAILED' };
  const run = { code: 1, ms: 0, output: '' };
  const row = {
    failure: 'cloudhsm-throttles',
    description: '',
    result: 'failed',
    java: true,
    injected,
    run,
    later,
    advice: '',
    repeat: '',
  };
  const report = {
    rows: [row],
    notApplicable: [],
    notHit: [],
    denials: [],
    gaps: [],
    places: { tried: 1, total: 1, grouped: [] },
    untried: [],
  } as unknown as DrillReport;
  expect(formatReport(report)).toContain('The application then repeated key agreement.');
  expect(formatReport(report)).not.toMatch(/\bC_/);
});

test('the command that repeats a row drops the selection and the reports', () => {
  const argv = 'drill --exhaustive --strict --only=hsm-dies --report r --hsms 1 make'.split(' ');
  expect(
    formatRepetition({ name: 'hsm-dies', places: ['C_Sign'] }, { argv, command: ['make'] }),
  ).toBe('keyspan drill --only hsm-dies --place C_Sign --exhaustive --strict --hsms 1 -- make');
});

test('a command that falls back from C_Sign to signing in parts has finished', async () => {
  const script = `${TOOL} --keypairgen --key-type rsa:2048 --id 77 &&
    echo short | ${TOOL} --sign --id 77 -m SHA256-RSA-PKCS -o /dev/null`;
  const { code, report } = await drill('--only cloudhsm-throttles --call C_Sign --strict', script);
  expect([code, report.rows[0]?.injected?.call]).toEqual([0, 'C_Sign']);
}, 120_000);
