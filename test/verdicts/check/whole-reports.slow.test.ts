// @module-tag python
// Whole reports of real runs, so that a change to their words is reviewed.
// @module-tag long
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { atTerminal } from '../../support/daemon/terminal-dialogue.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const TOOL = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --pin 1234';
const CORRECT = 'keyspan call CreateKey {}';
const ROLE = 'arn:aws:iam::123456789012:role';
const WRONG = `${CORRECT}; keyspan key create --user ${ROLE}/billing`;

/** Hides ids, and whatever depends on the version of pkcs11-tool. */
const mask = (report: string): string =>
  report
    .replaceAll(/key\/[\da-f-]{36}/g, 'key/ID')
    .replaceAll(/\[\d+\]/g, '[PID]')
    .replaceAll(/(C_\w+)\(.*/g, '$1(…)')
    .replaceAll(/reading CKA_.*/g, 'reading …')
    .replaceAll(/\d+(?= PKCS #11 calls)|(?<=pkcs11-tool \()\d+/g, 'N');

async function run([command, ...options]: ['run' | 'check', ...string[]], script: string) {
  using directory = new RunDirectory(command);
  const words = ['--hsms', '1', ...options, '--', 'sh', '-c', `exec >/dev/null 2>&1; ${script}`];
  return await directory.run(words, { ...withoutNpm(), SOFTHSM2_CONF: undefined });
}

test('a failing check', async () => {
  const junit = join(temporaryDirectory(), 'junit.xml');
  const { code, stderr } = await run(
    ['check', '--token', 'app:1234', '--junit', junit],
    `${TOOL} --keypairgen --key-type rsa:1024`,
  );
  expect(code).toBe(1);
  await expect(mask(stderr)).toMatchFileSnapshot('../snapshots/check-failing.txt');
  expect(readFileSync(junit, 'utf8')).toContain(
    'message="Refused: CKA_MODULUS_BITS is 1024 (1 time) [key-size]"',
  );
});

test('the log of a failed job has the fix for every finding', async () => {
  const AWS = ['123456789012', ...Array.from({ length: 20 }, (_, at) => `${ROLE}/job${at}`)];
  const Statement = [{ Effect: 'Allow', Principal: { AWS }, Action: 'kms:*', Resource: '*' }];
  const request = JSON.stringify({ Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
  const { stderr } = await run(['check'], `keyspan call CreateKey '${request}'`);
  expect(stderr.match(/is spelled correctly/g)).toHaveLength(20);
});

test('a passing check', async () => {
  const { code, stderr } = await run(['check'], CORRECT);
  expect(code).toBe(0);
  await expect(mask(stderr)).toMatchFileSnapshot('../snapshots/check-passing.txt');
});

test.for([
  [['check'], `${CORRECT}; exit 3`, 3, 'your command itself exited with 3'],
  [['check'], 'true', 1, 'Keyspan saw too little of the program to check it'],
  [['check', '--no-fail'], `${WRONG}; exit 1`, 1, 'your command itself exited with 1'],
] as const)('%s explains its exit code after `%s`', async ([words, script, expected, cause]) => {
  const { code, stderr } = await run([...words], script);
  expect(code).toBe(expected);
  expect(stderr).toContain(`\nThe exit code is ${expected} because ${cause}.\n`);
  expect(stderr).not.toContain('the check has');
});

test('a failing report, which only a terminal shortens', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  const home = daemon.home.root;
  const createKey = (AWS: string[]) => {
    const Principal = { AWS: ['123456789012', ...AWS] };
    const Statement = [{ Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*' }];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    return keyspan(['call', 'CreateKey', JSON.stringify({ Policy })], { home });
  };
  const readPipe = async () => String((await keyspan(['report'], { home })).stdout);
  const readScreen = async (...options: string[]) => {
    const { screen } = await atTerminal('dist/cli/keyspan.cjs', ['report', ...options], {
      home,
      steps: [],
    });
    return screen.replaceAll('\r', '');
  };
  await createKey([`${ROLE}/billing`, 'arn:aws:iam::444455556666:role/audit']);
  await expect(mask(await readPipe())).toMatchFileSnapshot('../snapshots/report-failing.txt');

  const longName = `${ROLE}/${'team/'.repeat(12)}job`;
  await createKey(Array.from({ length: 40 }, (_, at) => `${longName}${at}`));
  const baseline = join(temporaryDirectory(), 'baseline.json');
  expect(await readScreen('--all', '--report', baseline)).toBe(await readPipe());
  await expect(mask(await readScreen())).toMatchFileSnapshot('../snapshots/report-shortened.txt');
  const passing = await readScreen('--baseline', baseline);
  expect(passing).toContain('no new findings');
  expect(passing.split('\n').length).toBeLessThanOrEqual(24);
});
