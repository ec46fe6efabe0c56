// @module-tag python
// Whole reports of real drills. After a change, run this file with --update and read the diff.
import { expect, test } from 'vitest';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';

async function drill(options: string, body: string, more: string[] = []): Promise<string> {
  using directory = new RunDirectory('drill');
  const command = writeProgram(body);
  const { code, stdout } = await directory.run([
    '--hsms',
    '1',
    ...options.split(' '),
    ...more,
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
  await expectReport('unfinished', '--all --strict --only kms-throttles,session-lost', body);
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
  expect(report).toContain("Fix:  Look for the cause in the command's output");
  expect(report).not.toContain('AWS_MAX_ATTEMPTS');
});

test('a program whose requests were all refused is told which credentials to use', async () => {
  const body = `const credentials = { accessKeyId: 'made', secretAccessKey: 'up' };
    await new sdk.KMS({ credentials }).listKeys().catch(() => {});`;
  const report = await drill('--only kms-throttles', body);
  expect(report).toMatch(/kms:ListKeys UnrecognizedClientException[^]*--auth any/);
  expect(report).not.toContain('No call reached Keyspan');
});

const RECOVERED = 'recovered after';

test('without a kit, a later call is not taken for a recovery', async () => {
  const body = `for (let i = 0; i < 8; i++) await random().catch(() => { process.exitCode = 1; });`;
  expect(await drill('--only kms-internal-error', body)).not.toContain(RECOVERED);
});

test.each([
  ['another test is not', 'random()', false],
  ['the same test is', 'random().catch(() => random().then(() => assert.fail()))', true],
])('with a kit, a later call of %s taken for a recovery', async (_, call, isClaimed) => {
  const body = `const keyspan = await loadKit().connectKeyspan();
    for (const name of ['first', 'second', 'third']) {
      const test = await keyspan.beginTest(name);
      try { for (let i = 0; i < 4; i++) await ${call}; } catch { process.exitCode = 1; }
      await test.stop();
    }
    await keyspan.stop();`;
  const report = await drill('--only kms-internal-error', body);
  expect(report.includes(RECOVERED), report).toBe(isClaimed);
});

test('a key has one name at its creation, its first use and its other calls', async () => {
  const body = `const { KeyId } = (await kms.createKey()).KeyMetadata;
    await kms.encrypt({ KeyId, Plaintext: Buffer.of(1) });`;
  const only = '--only response-lost,not-yet-visible,kms-internal-error';
  const report = await drill(only, body);
  expect(new Set(report.match(/with [a-z ]*key \d/g))).toEqual(new Set(['with created key 1']));

  const names = ['CreateKey with key 1', 'Encrypt with new key 1', 'CreateKey with created key 1'];
  for (const name of names) {
    const place = ['--place', `${name} in node app.cjs`];
    const repeated = await drill('--only response-lost,not-yet-visible', body, place);
    expect(repeated).toMatch(/FAILED +0 of 1 /);
  }
});

test('the operator of a job that gives up with exit code 0 is told not to trust that code', async () => {
  const body = 'try { for (let i = 0; i < 8; i++) await random(); } catch {}';
  const report = await drill('--strict --only kms-internal-error', body);
  expect(report).toContain("Check a job's results instead of its exit code");
});
