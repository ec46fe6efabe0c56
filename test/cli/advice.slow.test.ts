// Advice must work when it is followed.
// @module-tag long
import { afterAll, beforeAll, expect, test } from 'vitest';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';

const daemon = DaemonFixture.prepare();
const { root } = daemon.home;
/** KEYSPAN_HOME names another home, so advice that forgets --home fails. */
const run = (line: string) =>
  // the AWS CLI would write to the standard output of this process
  (line.split(' ').includes('aws') ? keyspan : quickKeyspan)(line.split(' '), {
    home: '/nonexistent/home',
  });

async function succeed(line: string): Promise<void> {
  const { code, stderr } = await run(line);
  expect(code, `${line}: ${stderr}`).toBe(0);
}

const { isTTY } = process.stderr;
beforeAll(async () => {
  // hints are only for terminals
  process.stderr.isTTY = true;
  await succeed(`up -d --hsms 1 --port 0 --home ${root}`);
});
afterAll(async () => {
  process.stderr.isTTY = isTTY;
  await run(`down --home ${root}`);
  await daemon[Symbol.asyncDispose]();
});

interface Mistake {
  readonly before?: readonly string[];
  readonly line: string;
  /** what stands for KEY */
  readonly key?: string;
  /** whether the advice makes the command work, or only shows what is needed */
  readonly isCured?: true;
}

async function follow({ before = [], line, key = '', isCured }: Mistake): Promise<void> {
  for (const step of before) await succeed(`${step} --home ${root}`);
  const { code, stderr } = await run(`${line} --home ${root}`);
  const advice = [...stderr.matchAll(/`keyspan ([^`]+)`/g)].map(([, words = '']) => words);
  expect([code === 0, advice.length > 0], stderr).toEqual([false, true]);
  for (const words of advice) await succeed(words.replace(' KEY', ` ${key}`));
  if (isCured) await succeed(`${line} --home ${root}`);
}

const encrypt = (key: string): string => `call Encrypt {"KeyId":"alias/${key}","Plaintext":"YQ=="}`;

test.each<Mistake>([
  { line: 'key show absent' },
  { line: 'hsm kill hsm-absent' },
  { line: 'backup create --cluster cluster-aaaaaaaaaaa' },
  { line: 'cluster create --from-backup backup-aaaaaaaaaaa' },
  { line: 'key-store show absent' },
  { line: 'token show absent' },
  { line: 'call Encrypt {}' },
  { before: ['key create --alias taken'], line: 'key create --alias taken' },
  { before: ['key create --alias plain'], line: 'key public-key plain' },
  { before: ['key create --alias pair --usage sign'], line: encrypt('pair'), key: 'pair' },
  {
    before: ['key create --alias off', 'key disable off'],
    line: encrypt('off'),
    key: 'off',
    isCured: true,
  },
  {
    before: ['key create --alias old', 'key delete old'],
    line: 'key enable old',
    key: 'old',
    isCured: true,
  },
])('after `$line`', follow);

test('after naming a user who does not exist', { tags: 'aws-cli' }, () =>
  follow({ line: 'key create --user alice', isCured: true }),
);

test('after `token create` in another profile', () =>
  follow({ line: 'token create first --pin 1234', isCured: true }));

test('after a command for an installation that is stopped', () =>
  follow({ before: ['down'], line: 'key list', isCured: true }));

test('a role that does not exist is not mistaken for a slip of the pen', async () => {
  const { stderr } = await run(`policy explain --as role/reader --action CreateKey --home ${root}`);
  expect(stderr).toContain('There is no role reader in the account 123456789012.');
});
