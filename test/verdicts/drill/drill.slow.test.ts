// @module-tag jdk
// @module-tag python
import { execFile, execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { formatRepetition } from '../../../src/verdicts/drill/plan.js';
import { formatReport } from '../../../src/verdicts/drill/report-text.js';
import type { DrillReport } from '../../../src/verdicts/drill/rows.js';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { RunDirectory, type RunOutcome } from '../../support/daemon/run-directory.js';
import { APPLICATION, PYTHON } from '../../support/faults/python-application.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { expectTutorial } from '../../support/manual/tutorial.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { javaOptions } from '../../support/programs/java.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SLOW_MS = 240_000;
const KEYSPAN = `"${process.execPath}" "${packageFile('dist/cli/keyspan.cjs')}"`;
const RANDOM = `${KEYSPAN} call GenerateRandom '{"NumberOfBytes":1}'`;

/** Runs a drill, which must leave nothing behind. */
async function drill(
  options: string,
  command: readonly string[],
  env?: NodeJS.ProcessEnv,
): Promise<RunOutcome & { report: DrillReport; results: string[] }> {
  using directory = new RunDirectory('drill');
  const file = join(temporaryDirectory(), 'report.json');
  const words = [...options.split(' '), '--report', file, '--', ...command];
  const outcome = await directory.run(words, env);
  expect(outcome.stderr.replaceAll(/^\[\d+\/.*\n/gm, '')).toBe('');
  const kept = /The whole output is in (.*)\/.*/.exec(outcome.stdout)?.[1];
  if (kept?.startsWith(directory.path)) rmSync(kept, { recursive: true });
  await directory.isEmpty();
  const report = JSON.parse(readFileSync(file, 'utf8')) as DrillReport;
  const results = report.rows.map(({ failure, injected, result }) =>
    [failure, injected?.call, injected?.error, result].filter(Boolean).join(' '),
  );
  return { ...outcome, report, results };
}

test(
  'the service of the tutorial fails the drill, and passes once it reconnects',
  async () => {
    const cwd = temporaryDirectory();
    symlinkSync(packageFile('node_modules'), join(cwd, 'node_modules'));
    const env = { ...process.env, ...withoutNpm() };
    await expectTutorial(
      ['docs/tutorials/survive-hsm-failures.md', 'test/manual/walkthroughs/lost-tokens.md'],
      async (script) => {
        return (await promisify(execFile)('bash', ['-eu', '-c', script], { cwd, env })).stdout;
      },
    );
    expect(readFileSync(join(cwd, 'drill.xml'), 'utf8')).toContain('tests="14" failures="0"');
  },
  SLOW_MS,
);

test(
  "the guide's job fails the drill, because it uses a new key at once",
  async () => {
    const cwd = temporaryDirectory();
    // the drill leaves the whole output of a failed run in a temporary folder
    const env = { ...process.env, ...withoutNpm(), TMPDIR: temporaryDirectory() };
    const page = 'docs/guides/drill-your-program.md#running-a-drill';
    await expectWalkthrough([page], async (script) => {
      return (await promisify(execFile)('bash', ['-eu', '-c', script], { cwd, env })).stdout;
    });
  },
  SLOW_MS,
);

test(
  'an HSM takes the session keys of a Python program with it, unless it creates them again',
  async () => {
    const naive = await drill('--hsms 2 --only=hsm-dies --call C_Sign', [
      PYTHON,
      APPLICATION,
      'naive',
    ]);
    expect(naive.results).toEqual([expect.stringMatching(/^hsm-dies C_Sign CKR_\w+ failed$/)]);
    const env = {
      ...prepareToken(temporaryDirectory()),
      MODULE: findModuleLibrary(),
    };
    const command = ['env', 'KEYSPAN_P11_PIN=1234', PYTHON, APPLICATION, 'careful'];
    const options = '--hsms 2 --softhsm --only=hsm-dies,login-lost,response-lost';
    const careful = await drill(options, command, env);
    expect(careful.results).toEqual([
      expect.stringMatching(/^hsm-dies C_\w+ .*passed$/),
      'hsm-dies C_GenerateKeyPair passed',
      'login-lost C_Sign CKR_USER_NOT_LOGGED_IN passed',
      'login-lost C_GenerateKeyPair CKR_USER_NOT_LOGGED_IN passed',
      'response-lost C_GenerateKeyPair CKR_DEVICE_ERROR passed',
    ]);
    expect(careful.code).toBe(0);
  },
  SLOW_MS,
);

const JAVA = `
import java.security.*;

public class Signer {
  public static void main(String[] args) throws Exception {
    String config = "--name=hsm\\nlibrary=" + System.getenv("KEYSPAN_PKCS11_MODULE");
    Provider provider = Security.getProvider("SunPKCS11").configure(config);
    char[] pin = System.getenv("KEYSPAN_P11_PIN").toCharArray();
    KeyStore.getInstance("PKCS11", provider).load(null, pin);
    KeyPairGenerator pairs = KeyPairGenerator.getInstance("EC", provider);
    pairs.initialize(256);
    PrivateKey key = pairs.generateKeyPair().getPrivate();
    for (int signed = 0, failures = 0; signed < 4; ) {
      try {
        Signature signature = Signature.getInstance("NONEwithECDSA", provider);
        signature.initSign(key);
        signature.update(new byte[32]);
        signature.sign();
        signed++;
      } catch (ProviderException | GeneralSecurityException e) {
        if (++failures > 3) throw e;
      }
    }
  }
}`;

test(
  'a Java program that only retries survives throttling, but not a lost login',
  async () => {
    const folder = temporaryDirectory();
    writeFileSync(join(folder, 'Signer.java'), JAVA);
    const env = { ...process.env, JAVA_TOOL_OPTIONS: javaOptions() };
    execFileSync('javac', ['Signer.java'], { cwd: folder, env, stdio: 'pipe' });
    const options = '--hsms 1 --only=cloudhsm-throttles,login-lost,hsms-away --call C_Sign';
    const { results, report } = await drill(options, ['java', '-cp', folder, 'Signer'], env);
    expect(results).toEqual([
      'cloudhsm-throttles C_Sign CKR_FUNCTION_FAILED passed',
      'login-lost C_Sign CKR_USER_NOT_LOGGED_IN failed',
      'hsms-away C_Sign CKR_DEVICE_REMOVED failed',
    ]);
    const retries = { call: 'C_SignInit', error: 'CKR_USER_NOT_LOGGED_IN', sameSession: true };
    expect(report.rows[1]?.later).toContainEqual(expect.objectContaining(retries));
  },
  SLOW_MS,
);

test(
  'boto3 fails without retries, and passes with them and a grant token',
  async () => {
    const seed = join(temporaryDirectory(), 'seed.json');
    const alice = {
      name: 'alice',
      accessKeys: [{ id: 'AKIDALICE', secret: 'alice-of-the-tests' }],
    };
    writeFileSync(seed, JSON.stringify({ accounts: { '111122223333': { users: [alice] } } }));
    const program = [PYTHON, packageFile('test/support/faults/kms-application.py')];
    const run = (words: string[], options = '') =>
      drill(`--hsms 1 --account 111122223333 --seed ${seed} ${options}`.trim(), [
        ...program,
        ...words,
      ]);
    const naive = await run(['naive']);
    expect(naive.results).toEqual(
      expect.arrayContaining([
        'kms-throttles kms:ListKeys ThrottlingException failed',
        'kms-throttles kms:Encrypt ThrottlingException failed',
        'kms-internal-error kms:Encrypt KMSInternalException failed',
        'response-lost kms:CreateKey no response failed',
        'not-yet-visible kms:Encrypt NotFoundException failed',
      ]),
    );
    expect(naive.report.notApplicable).toContain('session-lost');
    const careful = await run(['careful']);
    expect(careful.code, careful.stdout).toBe(0);
    // boto3 has repeated CreateKey, which the program cannot help
    expect(careful.stdout).not.toContain('a second key');
    const { stdout } = await run(['careful', 'without-token'], '--only=not-yet-visible');
    expect(stdout).toContain('AccessDeniedException');
  },
  SLOW_MS,
);

const KEY_STORE = packageFile('test/support/faults/key-store-application.py');

test(
  'an unavailable key store fails only its own keys, in a new installation',
  async () => {
    const options = '--hsms 1 --xks-port 0 --only=key-store-unavailable';
    const { report, stdout } = await drill(options, [PYTHON, KEY_STORE, KEYSPAN]);
    const injected = { call: 'kms:Encrypt', nth: 2, error: 'KMSInvalidStateException' };
    expect(report.rows, stdout).toMatchObject([{ result: 'failed', injected }]);
  },
  SLOW_MS,
);

test(
  'a hung command is ended with its daemons, and a failure that never fired is not a pass',
  async () => {
    const folder = temporaryDirectory();
    const [mark, junit, logs] = ['mark', 'junit.xml', 'logs'].map((name) => join(folder, name));
    const script = `echo >> ${mark}
      case $(wc -l < ${mark}) in
        1) ${RANDOM};;
        2) ${RANDOM}; printf '<hangs>\\033\\357\\277\\276'; setsid sleep 600 & sleep 600;;
      esac`;
    const failures = '--only=kms-internal-error,kms-throttles,login-lost';
    const files = `--junit ${junit} --keep-logs ${logs}`;
    const options = `--hsms 1 ${failures} --timeout 5 ${files}`;
    const { code, stdout, results } = await drill(options, ['sh', '-c', script]);
    expect(results).toEqual([
      'kms-internal-error kms:GenerateRandom KMSInternalException hung',
      'kms-throttles not reached',
      'login-lost not reached',
    ]);
    expect(code).toBe(1);
    expect(stdout).toContain('HUNG, stopped after');
    expect(readdirSync(logs as string)).toEqual(['kms-internal-error-1']);
    const read = `import sys, xml.etree.ElementTree as t
print([[part.tag for part in case] for case in t.parse(sys.argv[1]).iter("testcase")])`;
    expect(execFileSync(PYTHON, ['-c', read, junit as string], { encoding: 'utf8' })).toBe(
      "[[], ['failure'], ['skipped'], ['skipped']]\n",
    );
  },
  SLOW_MS,
);

test('a drill in which no failure strikes fails in every report', async () => {
  const [mark, junit] = ['mark', 'junit.xml'].map((name) => join(temporaryDirectory(), name));
  const options = `--hsms 1 --only=kms-throttles --junit ${junit}`;
  const script = `[ -e ${mark} ] || { touch ${mark}; ${RANDOM}; }`;
  const { code, stdout } = await drill(options, ['sh', '-c', script]);
  expect(code).toBe(1);
  expect(stdout).toContain('no run showed how the program handles a failure');
  expect(readFileSync(junit as string, 'utf8')).toContain('failures="1" skipped="1"');
});

test.each([
  ['echo oops; exit 3', /fails without any injected failure \(exit code 3\)[^]*oops/],
  ['true', /^No call reached Keyspan/],
])('the drill stops after the normal run of "%s"', async (script, message) => {
  const { code, stdout, report } = await drill('--no-cluster', ['sh', '-c', script]);
  expect({ code, passed: report.passed }).toEqual({ code: 1, passed: false });
  expect(stdout).toMatch(message);
});

test('Ctrl-C ends the command and leaves nothing behind', async () => {
  using directory = new RunDirectory('drill');
  const folder = temporaryDirectory();
  const script = `setsid sleep 600 & touch ${folder}/started; sleep 600`;
  const running = directory.start(['--hsms', '1', '--', 'sh', '-c', script]);
  await eventually(async () => readdirSync(folder)[0], 'the command has started');
  running.kill('SIGINT');
  expect(await running.ended).toMatchObject({ signal: 'SIGINT', stdout: '' });
  await directory.isEmpty();
});

test.each([
  ['--only npm test', 'The failures are'],
  ['--report /nonexistent/x -- true', '/nonexistent/x'],
])('drill %s is refused', async (words, message) => {
  using directory = new RunDirectory('drill');
  const { code, stderr } = await directory.run(words.split(' '));
  expect(stderr).toContain(message);
  expect(code).toBe(252);
});

test('the command that repeats a row keeps the other options, but overwrites no report', () => {
  const command = ['sh', '-c', "echo 'a b'"];
  const own = 'drill --softhsm --only hsm-dies,login-lost --junit x --timeout 5 --';
  const quoted = String.raw`sh -c 'echo '\''a b'\'''`;
  expect(
    formatRepetition({ name: 'login-lost' }, { argv: [...own.split(' '), ...command], command }),
  ).toBe(`keyspan drill --only login-lost --softhsm --timeout 5 -- ${quoted}`);
});

test('the report shows an exception that has a long stack trace', () => {
  const frames = Array.from({ length: 20 }, (_, i) => `\tat Service.step(Service.java:${i})`);
  const output = ['InternalException: throttled', ...frames, 'Caused by: a fault', ...frames];
  const normal = { code: 1, ms: 0, calls: {}, output: output.join('\n') };
  const report = {
    stopped: 'It failed.',
    normal,
    rows: [],
    denials: [],
    gaps: [],
  } as unknown as DrillReport;
  const trace = [...frames.slice(0, 2), '\t...'].map((one) => one.replace('\t', '      '));
  expect(formatReport(report).split('\n').slice(2)).toEqual([
    '    InternalException: throttled',
    ...trace,
    '    Caused by: a fault',
    ...trace,
    'The exit code is 1 because the drill stopped early, for the reason above.',
  ]);
});
