// @module-tag long
// @module-tag p11-kit
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { readVariables } from '../../../src/installation/client-variables.js';
import { formatTraceLine } from '../../../src/terminal/trace-text.js';
import { pause } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';
import { packageFile } from '../../../src/core/package-file.js';
import type { TracedCall } from '../../../src/protocol/keyspan/pkcs11-trace.js';
import { Interpreter } from '../../pkcs11/module/comparison/interpreter.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { ProfileFixture } from '../../support/pkcs11/p11-profile.js';
import { RunDirectory, RunningCommand } from '../../support/daemon/run-directory.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';

function startNode(args: readonly string[], env: NodeJS.ProcessEnv = {}): RunningCommand {
  const command = new RunningCommand(
    spawn(process.execPath, args, { env: { ...process.env, ...env } }),
  );
  onTestFinished(() => command.kill('SIGKILL'));
  return command;
}

test.each(['pkcs11', 'softhsm'] as const)(
  'in the %s profile, calls leave the direct path for a trace and return to it',
  async (profile) => {
    await using fixture = new ProfileFixture();
    await fixture.start(profile);
    const { home } = fixture.daemon;
    const { variables } = await readVariables(home);
    const env = { ...variables, KEYSPAN_P11_PIN: fixture.pin };
    const application = startNode([packageFile('test/support/pkcs11/p11-repeater.cjs')], env);
    const encrypt = async (count: number): Promise<void> => {
      application.child.stdin?.write(`${count}\n`);
      await application.says(`encrypted ${count}\n`);
    };
    // the position of the trace counts the calls that reach the daemon
    const countCalls = async (): Promise<number> => (await callOperator(home, 'Pkcs11Trace')).next;
    await encrypt(200);
    expect(await countCalls()).toBeLessThan(100);

    const words = ['pkcs11', 'trace', '--json', '--home', home.root];
    const trace = startNode([packageFile('dist/cli/keyspan.cjs'), ...words]);
    await expect.poll(() => trace.stderr, { timeout: 30_000 }).toContain('Tracing');
    await encrypt(50);
    await expect.poll(() => trace.stdout.split('\n').length, { timeout: 30_000 }).toBe(101);
    const calls = trace.stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as TracedCall);
    expect(calls[0]).toMatchObject({ program: 'node', pid: application.child.pid });
    expect(calls.filter((one) => one.function === 'C_EncryptInit')).toHaveLength(50);
    expect(calls.filter((one) => one.function === 'C_Encrypt' && one.hsm)).toHaveLength(50);

    trace.kill('SIGKILL');
    await trace.ended;
    const before = await countCalls();
    await pause(LIMITS.p11_trace_idle_ms + 500);
    // these would be 800 calls through the daemon
    await encrypt(400);
    expect((await countCalls()) - before).toBeLessThan(600);
  },
  90_000,
);

test('calls that the module answers itself are traced, and its refusals explained', async () => {
  await using fixture = new ProfileFixture();
  using programs = new ModulePrograms();
  await fixture.start('pkcs11');
  const { home } = fixture.daemon;
  const interpreter = await programs.program('interpreter', { isSanitized: false });
  const module = await programs.module();
  const words = ['pkcs11', 'trace', '--home', home.root];
  const trace = startNode([packageFile('dist/cli/keyspan.cjs'), ...words]);
  await expect.poll(() => trace.stderr).toContain('Tracing');
  await new Interpreter(interpreter, module, { KEYSPAN_PKCS11_SOCKET: home.pkcs11Socket })
    .send([
      'C_Initialize n0',
      'C_GetInfo x58',
      'C_OpenSession n1 n4 n0 n0 H2',
      'C_GetSessionInfo h2 x20',
      'C_GetTokenInfo n1 n0',
      'C_Logout n77',
      'C_EncryptInit h2 [ n1087 b00 n1 ] n1',
      'C_Finalize n0',
    ])
    .finish();
  await expect.poll(() => trace.stdout).toContain('C_Finalize');
  expect(trace.stdout.replaceAll(/^\S+ interpreter\[\d+\] /gm, '').split('\n')).toEqual([
    'C_Initialize() -> CKR_OK',
    'C_GetInfo() -> CKR_OK',
    expect.stringMatching(/^C_OpenSession.* -> CKR_OK/),
    'C_GetSessionInfo() -> CKR_OK',
    expect.stringMatching(/^C_GetTokenInfo\(\) -> CKR_ARGUMENTS_BAD: a pointer .* is NULL/),
    'C_Logout() -> CKR_SESSION_HANDLE_INVALID: no open session has this handle',
    expect.stringMatching(/^C_EncryptInit.*PARAM_INVALID: .*CKM_AES_GCM has the wrong size/),
    'C_Finalize() -> CKR_OK',
    '',
  ]);
});

test('a label stays quoted text on one line', () => {
  const line = formatTraceLine({
    time: '2026-01-02T03:04:05.678Z',
    application: 2,
    function: 'C_FindObjectsInit',
    arguments: { template: { CKA_LABEL: 'a\n\u009b1', CKA_CLASS: 'CKO_DATA' } },
    results: {},
    rv: 'CKR_OK',
  });
  expect(line).toMatch(/^03:04:05.678 #2 .*CKA_LABEL="a\\n\\u009b1", CKA_CLASS=CKO_DATA.*CKR_OK$/);
});

test("the manual's examples print what it shows", async () => {
  const folder = temporaryDirectory();
  await expectWalkthrough(['docs/guides/pkcs11.md#find-out-why-a-call-failed'], (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', script], withoutNpm()),
  );
}, 120_000);

test('a check fails a command with findings or without calls, but keeps its own exit code', async () => {
  using directory = new RunDirectory('check');
  const hash = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --hash -m MD5 -i /dev/null';
  const run = async (script: string): Promise<number | null> => {
    const options = ['--hsms', '1'];
    return (await directory.run([...options, '--', 'sh', '-c', script])).code;
  };
  expect(await run('pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --generate-random 4')).toBe(0);
  expect(await run('pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" -L')).toBe(1);
  expect(await run('true')).toBe(1);
  expect(await run(`${hash}; true`)).toBe(1);
  expect(await run(`${hash}; exit 7`)).toBe(7);
}, 120_000);

test('a suite that sets up its token passes, and with a baseline only new findings fail', async () => {
  using directory = new RunDirectory('check');
  const [report, summary] = [join(directory.path, 'report.json'), join(directory.path, 'summary')];
  const tool = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE"';
  const setUp = `${tool} --init-token --label '<b>|' --so-pin 4321 &&
    ${tool} --init-pin --login --so-pin 4321 --pin 1234 && ${tool} --pin 1234 -O`;
  const run = (script: string, ...more: string[]) => {
    const options = ['--hsms', '1', '--pkcs11-profile', 'softhsm'];
    const words = [...options, ...more, '--', 'sh', '-ec', `${setUp}; ${script}`];
    return directory.run(words, { GITHUB_STEP_SUMMARY: summary });
  };
  const hash = `${tool} --hash -m MD5 -i /dev/null >/dev/null`;
  const first = await run(hash, '--report', report);
  expect(first.stderr).toMatch(
    /: 1 finding in [^]*Refused \[mechanism\].*\n  Seen: CKM_MD5[^]*Token set-up.*\n  C_InitToken/,
  );
  expect(first.code).toBe(1);
  const weak = `${hash}; ${tool} --pin 1234 --keypairgen --key-type EC:prime256v1 --private;
    head -c 20 /dev/zero | ${tool} --pin 1234 --sign -m ECDSA >/dev/null`;
  expect((await run(hash, '--baseline', report)).code).toBe(0);
  const last = await run(weak, '--baseline', report);
  expect(last.stderr).toMatch(/ECDSA with a hash of 160 bits[^]*Accepted by.*\n  CKM_MD5/);
  expect(last.code).toBe(1);
  const written = readFileSync(summary, 'utf8');
  expect(written.match(/^### Check\n\n {4}CloudHSM check/gm)).toHaveLength(3);
  expect(written).toContain('Seen: CKM_MD5 (1 time)');
  // in an indented block, a label cannot become markup
  expect(written).toMatch(/^ {4}.*the token label "<b>\|"/m);
}, 120_000);

test.each([
  [['--baseline', 'package.json'], 'is not a report'],
  [['--baseline', '/nonexistent/old.json'], 'old.json'],
  [['--report', '/nonexistent/report.json'], 'report.json'],
])('%j is refused before the command runs', async (options, message) => {
  using directory = new RunDirectory('check');
  const { code, stdout, stderr } = await directory.run([...options, '--', 'echo', 'ran']);
  expect({ code, stdout }).toEqual({ code: 252, stdout: '' });
  expect(stderr).toContain(message);
});
