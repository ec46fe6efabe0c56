// What `check`, `run`, `up` and `down` say about AWS requests.
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { WholeReport } from '../../../src/verdicts/check/report.js';
import { keyspan } from '../../support/daemon/command.js';
import { RunDirectory, RunningCommand } from '../../support/daemon/run-directory.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const CORRECT = 'keyspan call CreateKey {}';
const WRONG = 'keyspan key create --user arn:aws:iam::123456789012:role/team/absent';
const CLOSING_LINE = 'AWS would refuse 1 of these requests; keyspan check says why.\n';

async function run(command: 'run' | 'check', options: string[], script: string, env = {}) {
  using directory = new RunDirectory(command);
  const words = ['--hsms', '1', ...options, '--', 'sh', '-c', script];
  return await directory.run(words, { ...withoutNpm(), SOFTHSM2_CONF: undefined, ...env });
}

function writeFile(text: string): string {
  const path = join(temporaryDirectory(), 'file');
  writeFileSync(path, text);
  return path;
}

test('a finding goes away with its advice, or with a baseline', async () => {
  const [report, junit] = [writeFile(''), writeFile('')];
  expect((await run('check', ['--report', report, '--junit', junit], WRONG)).code).toBe(1);
  expect(readFileSync(junit, 'utf8')).toContain('name="key-policy-principal"');
  const [finding] = (JSON.parse(readFileSync(report, 'utf8')) as WholeReport).findings;
  const seed = writeFile(finding?.advice.split('--seed: ')[1] ?? '');
  for (const options of [
    ['--seed', seed],
    ['--baseline', report],
  ]) {
    const { code, stderr } = await run('check', options, `${WRONG}; ${CORRECT}`);
    expect(stderr).toMatch(/^AWS check: no (new )?findings.* No PKCS #11 call arrived\./);
    expect(code).toBe(0);
  }
});

test('a check of a silent command also says how AWS requests get lost', async () => {
  const { code, stderr } = await run('check', [], 'true');
  expect(stderr).toMatch(/^No AWS request reached Keyspan[^]*AWS_ENDPOINT_URL[^]*LD_AUDIT/);
  expect(code).toBe(1);
});

test('a check lists the requests that failed', async () => {
  const failing = `keyspan call DescribeKey '{"KeyId": "alias/absent"}'`;
  const { stderr } = await run('check', ['--enforce'], `${failing}; ${WRONG}; ${CORRECT}`);
  expect(stderr).toContain('Failed requests: kms:DescribeKey NotFoundException (1)');
  expect(stderr).toContain('Refused [key-policy-principal]');
});

test('a run that fails with --enforce names the missing role', async () => {
  const { stderr } = await run('run', ['--enforce'], WRONG);
  expect(stderr).toMatch(/were refused:[^]*missing role\/team\/absent[^]*--seed/);
});

test("--program also leaves out Keyspan's own commands", async () => {
  const script = `${WRONG}; pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" -O`;
  const { code, stderr } = await run('check', ['--program', 'pkcs11-tool'], script);
  expect(stderr).toContain('the calls of keyspan, which --program left out');
  expect(code).toBe(0);
});

const oldBaseline = (calls: number): string[] => [
  '--baseline',
  writeFile(JSON.stringify({ version: 1, calls, findings: [] })),
];

test('a baseline of 0.5.0 does not accept a finding about a request', async () => {
  const script = `${WRONG}; pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" -L`;
  const { code, stderr } = await run('check', oldBaseline(3), script);
  expect(stderr).toMatch(
    /calls and 1 AWS request\.[^]*Refused \[key-policy-principal\][^]*team\/absent/,
  );
  expect(code).toBe(1);
});

test.each<[string, () => string[], object?]>([
  ['--softhsm', () => ['--softhsm']],
  ['--token', () => ['--token', 'a:1234']],
  ['a baseline that had calls', () => oldBaseline(3)],
  ['SOFTHSM2_CONF', () => [], { SOFTHSM2_CONF: '/dev/null' }],
])('with %s, a check needs PKCS #11 calls', async (name, options, env = {}) => {
  const { code, stderr } = await run('check', options(), CORRECT, env);
  expect(stderr).toContain('PKCS #11 calls were expected');
  expect(stderr.includes('while SOFTHSM2_CONF is set')).toBe(name === 'SOFTHSM2_CONF');
  expect(code).toBe(1);
});

test('the closing line also counts PKCS #11 calls, and can be switched off', async () => {
  const tool = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --pin "$KEYSPAN_P11_PIN"';
  const script = `${WRONG}; ${tool} --keypairgen --key-type EC:prime256v1 2>&1; ${tool} -O 2>&1`;
  const { stderr } = await run('run', [], script);
  expect(stderr).toMatch(
    /^AWS would refuse 1 .*, and CloudHSM would refuse at least 1 of these PKCS #11 calls;.*\n$/,
  );
  const [option = 'no option'] = /--pkcs11-profile \w+/.exec(stderr) ?? [];
  expect((await run('run', option.split(' '), script)).stdout).toMatch(/C_GenerateKeyPair failed/);
  expect(await run('run', ['--no-closing-line'], script)).toMatchObject({ code: 0, stderr: '' });
});

test('up and down end with the closing line, and the audit log marks the request', async () => {
  const home = temporaryDirectory();
  const words = ['up', '--hsms', '1', '--port', '0', '--home', home];
  const up = new RunningCommand(
    spawn(process.execPath, [packageFile('dist/cli/keyspan.cjs'), ...words]),
  );
  onTestFinished(() => up.kill('SIGTERM'));
  await up.says('Ctrl-C');
  await keyspan(WRONG.split(' ').slice(1), { home });
  expect((await keyspan(['down'], { home })).stderr).toBe(CLOSING_LINE);
  const { code, stderr } = await up.ended;
  expect([code, stderr.replace(/^Finding: .*\n/, '')]).toEqual([0, CLOSING_LINE]);
  const { stdout } = await keyspan(['audit', 'tail'], { home });
  expect(String(stdout)).toContain('AWS would refuse: a key policy names the missing role/team/');
});
