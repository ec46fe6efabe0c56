// @module-tag python
// Whole reports of real drills. After a change, run this file with --update and read the diff.
import { expect, test } from 'vitest';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { atTerminal } from '../../support/daemon/terminal-dialogue.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';

async function drill(options: string, body: string): Promise<string> {
  using directory = new RunDirectory('drill');
  const command = writeProgram(body);
  const { code, stdout } = await directory.run([
    '--hsms',
    '1',
    ...options.split(' '),
    '--',
    ...command,
  ]);
  expect(code).toBe(1);
  return stdout.replaceAll(/ -- .*/g, ' -- COMMAND');
}

async function expectReport(name: string, options: string, body: string): Promise<void> {
  await expect(await drill(options, body)).toMatchFileSnapshot(`../snapshots/drill-${name}.txt`);
}

test('several later calls are a table, and a row without a run says what to do', async () => {
  const body = `for (let i = 0; i < 8; i++) await random().catch(() => {});
    await kms.listKeys().catch(() => {});`;
  await expectReport('unfinished', '--strict --only kms-throttles,session-lost', body);
});

test('a command that cannot run twice is told why the drill fails', async () => {
  const body = `const fs = require('node:fs');
    if (fs.existsSync(__filename + '.lock')) process.exit(3);
    fs.writeFileSync(__filename + '.lock', '');
    await random();`;
  await expectReport('not-reached', '--only kms-throttles', body);
});

test('a program that stops creating keys is told how many it has made', async () => {
  const body = `try { for (let i = 0; i < 12; i++) await kms.createKey(); } catch {}
    await kms.listKeys();`;
  await expectReport('stopped', '--must-recover --only response-lost', body);
});

test('a program that has retried is not told to retry when its command fails', async () => {
  const body = `await random().catch(random);
    require('node:fs').mkdirSync(__filename + '.out');`;
  const report = await drill('--only kms-internal-error', body);
  expect(report).toContain('Fix:  The program made up for the failed call');
  expect(report).not.toContain('AWS_MAX_ATTEMPTS');
});

test.each([
  ['fails before its last call', 'process.exit(3)'],
  ['hangs', 'setInterval(() => {}, 1_000)'],
])('a program that may have retried, and %s, is told of other causes', async (_name, fault) => {
  const body = `let hasRetried = false;
    for (let i = 0; i < 8; i++) {
      await random().catch(() => { hasRetried = true; return random(); });
      if (i === 5 && hasRetried) ${fault};
    }`;
  const report = await drill('--only kms-internal-error --timeout 10', body);
  expect(report).toContain('Later calls succeeded, so the program may already do this.');
  // the calls do not show whether one was a retry
  expect(report).toMatch(/The application then called GenerateRandom \d times/);
});

test('a program whose requests were all refused is told which credentials to use', async () => {
  const body = `const credentials = { accessKeyId: 'made', secretAccessKey: 'up' };
    await new sdk.KMS({ credentials }).listKeys().catch(() => {});`;
  const report = await drill('--only kms-throttles', body);
  expect(report).toMatch(/kms:ListKeys UnrecognizedClientException[^]*--auth any/);
  expect(report).not.toContain('No call reached Keyspan');
});

const MAY_RETRY = 'the program may already do this';

test('a call of the next test is not taken for a retry', async () => {
  const body = `for (let i = 0; i < 8; i++) await random().catch(() => { process.exitCode = 1; });`;
  expect(await drill('--only kms-internal-error', body)).not.toContain(MAY_RETRY);
});

test.each([
  ['another test is not', 'random()', false],
  ['the same test is', 'random().catch(() => random().then(() => assert.fail()))', true],
])('with a kit, a later call of %s taken for a retry', async (_, call, isClaimed) => {
  const body = `const keyspan = await loadKit().connectKeyspan();
    for (const name of ['first', 'second', 'third']) {
      const test = await keyspan.beginTest(name);
      try { for (let i = 0; i < 4; i++) await ${call}; } catch { process.exitCode = 1; }
      await test.stop();
    }
    await keyspan.stop();`;
  const report = await drill('--only kms-internal-error', body);
  expect(report.includes(MAY_RETRY), report).toBe(isClaimed);
  expect(report).not.toContain('If the command runs several tests');
});

test('the operator of a job that gives up with exit code 0 is told not to trust that code', async () => {
  const body = 'try { for (let i = 0; i < 8; i++) await random(); } catch {}';
  const report = await drill('--strict --only kms-internal-error', body);
  expect(report).toContain("Check a job's results instead of its exit code");
});

test('a terminal gets the rows that passed only with --all', async () => {
  const command = writeProgram('await random().catch(random);');
  const show = (...options: string[]) => {
    const words = [
      'drill',
      '--hsms',
      '1',
      '--only',
      'kms-internal-error',
      ...options,
      '--',
      ...command,
    ];
    return atTerminal('dist/cli/keyspan.cjs', words, { home: temporaryDirectory(), steps: [] });
  };
  const row = /GenerateRandom in node app.cjs +passed/;
  const { screen } = await show();
  expect(screen).toContain('Drill: 1 passed.');
  expect(screen).not.toMatch(row);
  expect((await show('--all')).screen).toMatch(row);
});
